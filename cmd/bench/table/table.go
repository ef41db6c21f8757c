// Package table collects the figures of all rounds, and prints their medians and ratios.
//
// This package is not a stable API.
package table

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Figure is one result of one measurement. Its name includes the unit.
type Figure struct {
	Name  string
	Value float64
}

// Line formats the results of one benchmark run as a log line.
func Line(figures []Figure) string {
	var texts []string
	for _, f := range figures {
		texts = append(texts, f.Name+" "+format(f.Value))
	}
	return strings.Join(texts, "; ")
}

// Table has a column for each system. A "row" is one benchmark, such as stream-1, and takes one
// printed line for each figure that it reports.
type Table struct {
	columns []string
	pairs   [][2]string // see Compare
	lines   []line      // in the order in which they were first added
	samples map[cell][]float64
	notes   map[cell]string // why results are missing or unsound, by row and column; see Note
}

type line struct{ row, figure string }

type cell struct {
	line
	column string
}

// New returns an empty table. Ratios compare the first column with each of the others.
func New(columns ...string) *Table {
	return &Table{columns: columns, samples: make(map[cell][]float64), notes: make(map[cell]string)}
}

// Compare adds a last column with a divided by b, if the table has both and would not show that
// ratio otherwise.
func (t *Table) Compare(a, b string) {
	if slices.Index(t.columns, a) > 0 && slices.Contains(t.columns, b) {
		t.pairs = append(t.pairs, [2]string{a, b})
	}
}

// Add records the results of one run of a benchmark (row) on a system (column).
func (t *Table) Add(row, column string, figures ...Figure) {
	for _, f := range figures {
		c := cell{line{row, f.Name}, column}
		t.addLine(c.line)
		t.samples[c] = append(t.samples[c], f.Value)
	}
}

// Note records why a system (column) lacks sound results for a row, such as "failed" or "not steady".
// Any figures that it has there are still printed, but are part of no ratio.
func (t *Table) Note(row, column, note string) {
	c := cell{line{row: row}, column}
	t.notes[c] = note
	if !slices.ContainsFunc(t.lines, func(l line) bool { return l.row == row }) {
		t.addLine(c.line)
	}
}

// Median returns the median of a metric (figure) over all runs of a benchmark (row) on a system
// (column). It returns false if there are no samples.
func (t *Table) Median(row, figure, column string) (float64, bool) {
	sorted := slices.Sorted(slices.Values(t.samples[cell{line{row, figure}, column}]))
	if n := len(sorted); n > 0 {
		return (sorted[(n-1)/2] + sorted[n/2]) / 2, true
	}
	return 0, false
}

// Print writes the table as Markdown, aligned so that it can be read as it is.
func (t *Table) Print(out io.Writer) error {
	grid := [][]string{append([]string{"row", "figure"}, t.columns...)}
	for _, pair := range t.pairs {
		grid[0] = append(grid[0], pair[0]+" / "+pair[1])
	}
	for i, l := range t.lines {
		grid = append(grid, t.texts(l, i == 0 || t.lines[i-1].row != l.row))
	}
	_, err := io.WriteString(out, markdown(grid))
	return err
}

// addLine adds l unless the table already has it. If Note has added a placeholder line without a
// figure for the same row, l replaces the placeholder.
func (t *Table) addLine(l line) {
	if i := slices.Index(t.lines, line{row: l.row}); i >= 0 {
		t.lines[i] = l
	} else if !slices.Contains(t.lines, l) {
		t.lines = append(t.lines, l)
	}
}

// texts returns the cells of one printed line. A benchmark's first line also shows the benchmark's
// name, and any notes on missing results.
func (t *Table) texts(l line, first bool) []string {
	texts := []string{"", l.figure}
	if first {
		texts[0] = l.row
	}
	for _, column := range t.columns {
		text := t.medianAndRatio(l, column)
		if first {
			text = strings.TrimSpace(text + " " + t.notes[cell{line{row: l.row}, column}])
		}
		texts = append(texts, text)
	}
	for _, pair := range t.pairs {
		texts = append(texts, t.ratio(l, pair[0], pair[1]))
	}
	return texts
}

func (t *Table) medianAndRatio(l line, column string) string {
	median, ok := t.Median(l.row, l.figure, column)
	if !ok {
		return ""
	}
	if ratio := t.ratio(l, t.columns[0], column); ratio != "" {
		return fmt.Sprintf("%s (%s)", format(median), ratio)
	}
	return format(median)
}

// ratio returns the median of column a divided by that of b, or "" if that says nothing.
func (t *Table) ratio(l line, a, b string) string {
	above, ok := t.soundMedian(l, a)
	below, _ := t.soundMedian(l, b)
	if !ok || a == b || below == 0 {
		return ""
	}
	return fmt.Sprintf("%.2fx", above/below)
}

// soundMedian is like Median, but returns 0 and false for results that have a note.
func (t *Table) soundMedian(l line, column string) (float64, bool) {
	if t.notes[cell{line{row: l.row}, column}] != "" {
		return 0, false
	}
	return t.Median(l.row, l.figure, column)
}

// format writes small numbers with decimals, and large ones with commas.
func format(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	default:
		return withCommas(int64(math.Round(v)))
	}
}

func withCommas(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

// markdown lays out a grid whose first line is the heading.
func markdown(grid [][]string) string {
	rule := make([]string, len(grid[0]))
	for _, texts := range grid {
		for i, text := range texts {
			rule[i] = strings.Repeat("-", max(len(rule[i]), utf8.RuneCountInString(text)))
		}
	}
	var b strings.Builder
	for _, texts := range slices.Insert(grid, 1, rule) {
		for i, text := range texts {
			fmt.Fprintf(&b, "| %-*s ", len(rule[i]), text)
		}
		b.WriteString("|\n")
	}
	return b.String()
}
