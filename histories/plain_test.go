package histories_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/histories"
)

// The fast parser, ParsePlain, accepts the example lines of the package doc, also with extra white
// space, and agrees with the general parser. It may refuse a line with a corrupt record.
func TestPlainLines(t *testing.T) {
	for _, line := range documentedLines(t) {
		spaced := strings.NewReplacer(",", ", ", ":", ": ").Replace(line)
		for _, text := range []string{line, spaced, "\t" + spaced + "\r\n"} {
			if _, ok := histories.ParsePlain([]byte(text)); !ok && !strings.Contains(line, `"corrupt"`) {
				t.Errorf("not plain: %s", text)
			}
			samePlain(t, []byte(text))
		}
	}
}

// The fast parser for plain lines returns the same event as the one that uses encoding/json.
func FuzzPlainLine(f *testing.F) {
	for _, line := range documentedLines(f) {
		f.Add([]byte(line))
	}
	f.Add([]byte(sendLine))
	f.Add([]byte(strings.Replace(sendLine, "[1]", "[ -0, 01, 1e3, 9223372036854775808 ]", 1)))
	f.Fuzz(func(t *testing.T, line []byte) { samePlain(t, line) })
}

func samePlain(t *testing.T, line []byte) {
	plain, ok := histories.ParsePlain(line)
	if !ok {
		return
	}
	if e, err := histories.ParseLine(line); err != nil || !reflect.DeepEqual(e, plain) {
		t.Errorf("%q\nplain: %+v\nother: %+v, %v", line, plain, e, err)
	}
}
