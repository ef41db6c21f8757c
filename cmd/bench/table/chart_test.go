package table

import (
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestChart(t *testing.T) {
	table := New("<a&>", "b", "absent")
	table.Add("one", "<a&>", Figure{"rate", 200}, Figure{"read", 0}, Figure{"µs", 1})
	table.Add("one", "b", Figure{"rate", 100}, Figure{"read", 5}, Figure{"µs", 90})
	for base, want := range map[string]struct {
		x     int
		texts []string
	}{
		"b":      {plotLeft + plotWidth, []string{"0.5×", "1×", "2×", "one", "one, read", "<a&>"}},
		"absent": {plotLeft, []string{"0.5×", "1×", "2×", "one", "b"}},
	} {
		svg := table.Chart(base, map[string]string{"rate": "", "read": ", read"})
		var got struct {
			Texts []string `xml:"text"`
		}
		err := xml.Unmarshal([]byte(svg), &got)
		if err != nil || !slices.Equal(got.Texts[1:], want.texts) || !strings.Contains(svg, fmt.Sprintf("M%d %d%s", want.x, plotTop, shapes[0])) {
			t.Errorf("relative to %s, want %v: %v\n%s", base, want, err, svg)
		}
	}
}
