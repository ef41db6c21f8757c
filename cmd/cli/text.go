package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// ReadText returns a file unpacked, in UTF-8, and with "\n" at the ends of its lines.
func ReadText(name string, limit int) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(textfile.Unpack(file)), int64(limit)+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(text) > limit {
		return nil, fmt.Errorf("%s has more than %d MiB", name, limit>>20)
	}
	end := "\r\n"
	if !bytes.Contains(text, []byte("\n")) {
		end = "\r"
	}
	text = bytes.ReplaceAll(text, []byte(end), []byte("\n"))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if err := textfile.Check(line); err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, number, err)
		}
	}
	return text, nil
}

// plainWord has no = at its start, because zsh expands that.
var plainWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+:,./=-]*$`)

// ShellWord quotes a text if a shell would split or expand it.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
