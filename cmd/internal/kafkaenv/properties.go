package kafkaenv

import (
	"regexp"
	"strconv"
	"strings"
)

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// A name ends at the first space, colon or equals sign that has no backslash before it.
	property = regexp.MustCompile(`^((?:\\.|[^\\\s:=])*)\s*[:=]?(.*)$`)
	escape   = regexp.MustCompile(`\\(u[0-9a-fA-F]{4}|.)`)
)

// parseProperties reads the format of java.util.Properties. Of two values for a name, the later one counts.
func parseProperties(text string) map[string]string {
	properties := map[string]string{}
	var whole strings.Builder
	for line := range strings.SplitSeq(lineEnds.Replace(text)+"\n", "\n") {
		line = strings.TrimLeft(line, " \t\f")
		isComment := strings.HasPrefix(line, "#") || strings.HasPrefix(line, "!")
		if isComment && whole.Len() == 0 {
			continue
		}
		backslashes := len(line) - len(strings.TrimRight(line, `\`))
		if backslashes%2 == 1 {
			whole.WriteString(line[:len(line)-1]) // the next line continues this one
			continue
		}
		whole.WriteString(line)
		if match := property.FindStringSubmatch(whole.String()); match != nil && match[1] != "" {
			properties[unescape(match[1])] = strings.TrimSpace(unescape(match[2]))
		}
		whole.Reset()
	}
	return properties
}

func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(sequence string) string {
		if !strings.Contains("tnrfu", sequence[1:2]) {
			return sequence[1:]
		}
		// These sequences mean the same in Go.
		character, _, _, err := strconv.UnquoteChar(sequence, 0)
		if err != nil {
			return sequence[1:]
		}
		return string(character)
	})
}
