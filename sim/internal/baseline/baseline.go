// Package baseline learns what a program writes to a topic from a few runs without faults, and compares another
// run with that. It sees only keys and values. It never says why they differ.
package baseline

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// Result is a record that a program has written.
type Result struct{ Key, Value []byte }

// Fields splits the result.
func (r Result) Fields() []Field { return Fields(r.Key, r.Value) }

// Hints tell which fields matter.
type Hints struct {
	// Ignored has paths that are left out in any case.
	Ignored []string
	// Given has the texts of the input's fields, and Processes the names of the program's processes.
	Given, Processes map[string]bool
}

// Baseline is what the runs have in common.
type Baseline struct {
	// Results are those of the first run.
	Results []Result
	// Compared and LeftOut are the names of their fields, sorted. Neither has the ignored ones.
	Compared, LeftOut []string
	ignored           []string
	// contents has the Content of each result, and counts says how many results have it.
	contents []Content
	counts   map[Content]int
}

// Content is a hash of the fields of a result that are compared.
type Content uint64

// New compares runs without regard to the order of their results. The error says how they are too irregular.
//
// It takes one field after the other, and keeps it if the runs still agree in all kept fields together. So it also
// leaves out a serial number, which has the same values in each run, but in other records.
func New(runs [][]Result, hints Hints) (*Baseline, error) {
	b := &Baseline{Results: runs[0], ignored: hints.Ignored, counts: map[Content]int{}}
	var tables []*table
	for _, results := range runs {
		if len(results) != len(b.Results) {
			return nil, fmt.Errorf("one had %d results, and another %d", len(b.Results), len(results))
		}
		if tables = append(tables, b.tabulate(results)); !slices.Equal(tables[0].names(), tables[len(tables)-1].names()) {
			return nil, errors.New("their results have different fields")
		}
	}
	for _, name := range tables[0].ranked(hints) {
		if !hints.isIncidental(tables[0].columns[name]) && keepIfEqual(tables, name) {
			b.Compared = append(b.Compared, name)
		} else {
			b.LeftOut = append(b.LeftOut, name)
		}
	}
	if len(b.Compared) == 0 && len(b.Results) > 0 {
		return nil, errors.New("no part of their results is the same")
	}
	slices.Sort(b.Compared)
	slices.Sort(b.LeftOut)
	for i, r := range b.Results {
		b.contents = append(b.contents, b.Content(r))
		b.counts[b.contents[i]]++
	}
	// Each field may agree although the results do not, as with [{"a":1},{"b":1}] and its reverse.
	if slices.ContainsFunc(runs[1:], func(results []Result) bool { return len(b.Compare(results).Missing) > 0 }) {
		return nil, errors.New("their results have lists in different orders")
	}
	return b, nil
}

// Kept returns the fields of a result that are neither ignored nor left out. A field that the runs did not have is kept.
func (b *Baseline) Kept(r Result) []Field {
	return slices.DeleteFunc(r.Fields(), func(f Field) bool {
		_, leftOut := slices.BinarySearch(b.LeftOut, f.Name)
		return leftOut || slices.ContainsFunc(b.ignored, func(path string) bool { return isWithin(f.Name, path) })
	})
}

// Content is equal for results that count as the same.
func (b *Baseline) Content(r Result) Content {
	var h uint64
	for _, f := range b.Kept(r) {
		h = prng.Hash(h, prng.HashString(f.Name), prng.HashString(f.Text))
	}
	return Content(h)
}

// Alike returns the number of results that equal an earlier one.
func (b *Baseline) Alike() int { return len(b.Results) - len(b.counts) }

// Difference is how a run differs from a baseline.
type Difference struct {
	// Missing has indexes into Baseline.Results.
	Missing []int
	// Repeated and Foreign have indexes into the run's results. The baseline has fewer of the first kind, and none
	// of the second.
	Repeated, Foreign []int
}

// Compare returns how the results of a run differ.
func (b *Baseline) Compare(results []Result) (d Difference) {
	seen := map[Content]int{}
	for i, r := range results {
		c := b.Content(r)
		if seen[c]++; b.counts[c] == 0 {
			d.Foreign = append(d.Foreign, i)
		} else if seen[c] > b.counts[c] {
			d.Repeated = append(d.Repeated, i)
		}
	}
	for i, c := range b.contents {
		if seen[c]--; seen[c] < 0 {
			d.Missing = append(d.Missing, i)
		}
	}
	return d
}

// table has the results of one run by field.
type table struct {
	columns map[string][]cell
	// rows has a hash of each result's kept fields.
	rows []uint64
}

type cell struct {
	row  int
	text string
}

func (b *Baseline) tabulate(results []Result) *table {
	t := &table{columns: map[string][]cell{}, rows: make([]uint64, len(results))}
	for row, r := range results {
		for _, f := range b.Kept(r) {
			t.columns[f.Name] = append(t.columns[f.Name], cell{row, f.Text})
		}
	}
	return t
}

func (t *table) names() []string { return slices.Sorted(maps.Keys(t.columns)) }

// ranked returns the names of the fields, those first that most likely identify a result: the ones that come
// from the input, and then the key.
func (t *table) ranked(hints Hints) []string {
	names, given := t.names(), map[string]int{}
	for _, name := range names {
		if !slices.ContainsFunc(t.columns[name], func(c cell) bool { return !hints.Given[c.text] }) {
			given[name] = 1
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(given[b], given[a]) })
	return names
}

// keepIfEqual adds a field to the rows of all tables, if they then still have the same rows in some order.
func keepIfEqual(tables []*table, name string) bool {
	changed, sums := make([]map[int]uint64, len(tables)), make([]uint64, len(tables))
	for i, t := range tables {
		changed[i] = map[int]uint64{}
		for _, c := range t.columns[name] {
			changed[i][c.row] = prng.Hash(cmp.Or(changed[i][c.row], t.rows[c.row]), prng.HashString(name), prng.HashString(c.text))
			sums[i] += changed[i][c.row]
		}
	}
	if slices.Min(sums) != slices.Max(sums) {
		return false
	}
	for i, t := range tables {
		for _, c := range t.columns[name] {
			t.rows[c.row] = changed[i][c.row]
		}
	}
	return true
}

var dateOrTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d|\d\d:\d\d)`)

// isIncidental reports whether a field may change although the runs agree in it: the name of the process that
// has done the work, or the current date or minute.
func (h Hints) isIncidental(column []cell) bool {
	return !slices.ContainsFunc(column, func(c cell) bool {
		return h.Given[c.text] || !h.Processes[c.text] && (c.text != column[0].text || !dateOrTime.MatchString(c.text))
	})
}
