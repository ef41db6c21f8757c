package histories_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/histories"
)

// Each example line of the package doc can be read, and is written again with the same bytes.
func TestDocumentedLines(t *testing.T) {
	lines := documentedLines(t)
	if len(lines) != 72 {
		t.Errorf("the package doc has %d example lines", len(lines))
	}
	for _, line := range lines {
		// ParseLine does not check the order of events. So it can read an example line without the
		// events before it.
		e, err := histories.ParseLine([]byte(line))
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		var out bytes.Buffer
		w := histories.NewWriter(&out)
		if err := w.Write(e); err != nil {
			t.Fatal(err)
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSuffix(out.String(), "\n"); got != line {
			t.Errorf("documented: %s\nwritten:    %s", line, got)
		}
	}
}
