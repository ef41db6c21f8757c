//go:build linux

package tutorials

import (
	"fmt"
	"regexp"
	"strings"
)

// ellipsis is the line that stands for any lines.
const ellipsis = "..."

// edit is a line of the page that is kept or removed, or a line of the real output that is added.
type edit struct {
	sign byte
	line string
}

const kept, removed, added = ' ', '-', '+'

func (e edit) differs() bool { return e.sign != kept }

// align returns the cheapest edits that make the lines that a page shows match the real ones. It keeps
// all lines if they match already.
func align(shown, printed []string, varies []*regexp.Regexp) (edits []edit) {
	a, b := mask(shown, varies), mask(printed, varies)
	// best[i][j] is the first move of the cheapest way from shown[i:] to printed[j:], with the whole way's cost.
	best := make([][]move, len(a)+1)
	for i := len(a); i >= 0; i-- {
		best[i] = make([]move, len(b)+1)
		for j := len(b); j >= 0; j-- {
			for n, m := range moves(a[i:], b[j:]) {
				m.cost += best[i+m.shown][j+m.printed].cost
				if n == 0 || m.cost < best[i][j].cost {
					best[i][j] = m
				}
			}
		}
	}
	for i, j := 0, 0; i < len(a) || j < len(b); {
		m := best[i][j]
		switch {
		case m.shown == 1 && m.matches && m.printed == 0:
			edits = append(edits, edit{kept, ellipsis})
		case m.shown == 1 && m.matches:
			// The lines may differ under a mask. A rewritten block must show one run, and not a mix of two.
			edits = append(edits, edit{kept, printed[j]})
		case m.shown == 1:
			edits = append(edits, edit{removed, shown[i]})
		}
		if m.printed == 1 && !m.matches {
			edits = append(edits, edit{added, printed[j]})
		}
		i += m.shown
		j += m.printed
	}
	return edits
}

// move passes over at most one line on each side.
type move struct {
	shown, printed int
	matches        bool
	cost           int
}

// moves returns the ways to deal with the first lines of both sides.
func moves(shown, printed []string) (list []move) {
	// This is more than any replacement costs. Otherwise a changed line would vanish into an ellipsis beside it.
	const gap = 200
	if len(shown) > 0 && shown[0] == ellipsis {
		list = append(list, move{shown: 1, matches: true})
		if len(printed) > 0 {
			list = append(list, move{printed: 1, matches: true})
		}
		return list
	}
	if len(shown) > 0 && len(printed) > 0 {
		cost := distance(shown[0], printed[0])
		list = append(list, move{shown: 1, printed: 1, matches: cost == 0, cost: cost})
	}
	if len(shown) > 0 {
		list = append(list, move{shown: 1, cost: gap})
	}
	if len(printed) > 0 {
		list = append(list, move{printed: 1, cost: gap})
	}
	return list
}

// distance is 0 for equal lines. Otherwise it is 1 plus the percentage of a's words that b lacks.
func distance(a, b string) int {
	if a == b {
		return 0
	}
	words := strings.Fields(a)
	missing := 0
	for _, word := range words {
		if !strings.Contains(b, word) {
			missing++
		}
	}
	return 1 + 100*missing/max(1, len(words))
}

func mask(lines []string, varies []*regexp.Regexp) (masked []string) {
	for _, line := range lines {
		line = strings.TrimRight(line, " \t")
		if line != ellipsis {
			for _, pattern := range varies {
				line = pattern.ReplaceAllLiteralString(line, "\x00")
			}
		}
		masked = append(masked, line)
	}
	return masked
}

func splitOutput(output string) (lines []string) {
	for line := range strings.Lines(output) {
		lines = append(lines, strings.TrimRight(line, " \t\n"))
	}
	return lines
}

// apply returns the lines that the page has after the edits.
func apply(edits []edit) (lines []string) {
	for _, e := range edits {
		if e.sign != removed {
			lines = append(lines, e.line)
		}
	}
	return lines
}

func describe(edits []edit) string {
	var text strings.Builder
	for _, e := range edits {
		fmt.Fprintf(&text, "%c %s\n", e.sign, e.line)
	}
	return text.String()
}
