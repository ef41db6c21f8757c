package security

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// ReadPassword reads a password from the first line of a file. Its errors name the flag.
func ReadPassword(flag, file string) (string, error) {
	password, _, err := ReadPasswordLines(flag, file)
	return password, err
}

// ReadPasswordLines is ReadPassword that also returns the second line.
func ReadPasswordLines(flag, file string) (first, second string, err error) {
	f, err := os.Open(file)
	if err != nil {
		return "", "", cli.Usagef("%s: %v", flag, err)
	}
	defer func() { _ = f.Close() }()
	lines := bufio.NewReader(textfile.NewReader(f))
	first, err = nextLine(lines)
	// A terminal or a pipe may never send a second line.
	if info, unknown := f.Stat(); err == nil && (lines.Buffered() > 0 || unknown == nil && info.Mode().IsRegular()) {
		second, err = nextLine(lines)
	}
	switch {
	case err != nil:
		return "", "", cli.Usagef("%s: %v", flag, err)
	case first == "":
		return "", "", cli.Usagef("%s: the first line of %s is empty; write the password there", flag, file)
	}
	return first, second, nil
}

// FirstLine reads the first line, without its line terminator.
func FirstLine(from io.Reader) (string, error) {
	return nextLine(bufio.NewReader(textfile.NewReader(from)))
}

func nextLine(from *bufio.Reader) (string, error) {
	line, err := from.ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return strings.TrimRight(line, "\r\n"), err
}
