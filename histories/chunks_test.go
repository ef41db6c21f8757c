package histories

import (
	"fmt"
	"strings"
	"testing"
)

func backwards(n int, do func(int)) { InOrder(n, func(i int) { do(n - 1 - i) }) }

// ReadWith returns all events in order, and reports the first bad line, even if the chunks are
// parsed in reverse. The lines are padded to about 4000 bytes on average, so that the history fills
// twice as many chunks as are read at a time.
func TestChunksInAnyOrder(t *testing.T) {
	lines := make([]string, 2*chunksPerRound*chunkBytes/4000)
	for i := range lines {
		lines[i] = fmt.Sprintf(`{"index":%d,"time":0,"process":%[1]d,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":%[1]d}`, i)
		lines[i] += strings.Repeat(" ", i%2*8000)
	}
	h, err := ReadWith(strings.NewReader(strings.Join(lines, "\n")), backwards)
	if err != nil || len(h.Events) != len(lines) {
		t.Fatalf("not all lines are read: %v", err)
	}
	for i, e := range h.Events {
		if int(e.Call.Offset) != i {
			t.Fatalf("event %d has the offset %d", i, e.Call.Offset)
		}
	}
	lines[3000], lines[3500] = strings.Replace(lines[3000], `"invoke"`, "[invoke]", 1), "{"
	if _, err := ReadWith(strings.NewReader(strings.Join(lines, "\n")), backwards); err == nil || !strings.Contains(err.Error(), "line 3001:") {
		t.Errorf("the error is %v", err)
	}
}
