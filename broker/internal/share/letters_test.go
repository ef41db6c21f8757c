package share

import (
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// letterSet has the letter of each offset, without its range.
type letterSet map[api.Offset]Letter

func setOf(letters []Letter) letterSet {
	set := letterSet{}
	for _, l := range letters {
		for offset := l.From; offset < l.To; offset++ {
			set[offset] = Letter{Deliveries: l.Deliveries, Rejected: l.Rejected}
		}
	}
	return set
}

func drawLetters(t *rapid.T) (letters []Letter) {
	var l Letter
	for range rapid.IntRange(1, 5).Draw(t, "letters") {
		l.From = l.To + api.Offset(rapid.IntRange(0, 4).Draw(t, "gap"))
		l.To = l.From + api.Offset(rapid.IntRange(1, 8).Draw(t, "offsets"))
		l.Deliveries = rapid.Int32Range(1, 2).Draw(t, "deliveries")
		l.Rejected = rapid.Bool().Draw(t, "rejected")
		letters = append(letters, l)
	}
	return letters
}

func TestOutboxIsASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table := &Table{}
		want := letterSet{}
		apply := func(c Change) { table.Apply(&ReadChanges(c.Append(nil))[0]) }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				letters := drawLetters(t)
				apply(Change{Kind: Owed, Group: "g", Letters: letters})
				added := setOf(letters)
				maps.Copy(added, want)
				want = added
			},
			"write": func(t *rapid.T) {
				letters := drawLetters(t)
				apply(Change{Kind: Written, Group: "g", Letters: letters, KeepsLetters: true})
				for offset := range setOf(letters) {
					delete(want, offset)
				}
			},
			"reset":  func(*rapid.T) { apply(Change{Kind: Reset, Group: "g", KeepsLetters: true}) },
			"delete": func(*rapid.T) { apply(Change{Kind: Delete, Group: "g"}) },
			"": func(t *rapid.T) {
				if got := table.Letters("g"); !maps.Equal(setOf(got), want) || int(CountLetters(got)) != len(want) {
					t.Fatalf("the letters are %v, want %v", got, want)
				}
				checkSaving(t, table)
			},
		})
	})
}

// letterExample has a leader that rejects offset 0 and exhausts offset 1 without knowing of the dead-letter topic.
func letterExample() (data []byte, table Table) {
	for _, c := range []Change{
		{Kind: Reset, Group: "g", KeepsLetters: true},
		{Kind: Update, Group: "g", Member: "m", Limit: 1, Steps: []Step{{0, 4, Deliver}}},
		{Kind: Update, Group: "g", Member: "m", Limit: 1, Steps: []Step{{0, 1, Reject}, {1, 3, Release}}},
		{Kind: Written, Group: "g", KeepsLetters: true, Letters: []Letter{{From: 2, To: 3}}},
	} {
		data = c.Append(data)
		table.Apply(&c)
	}
	return data, table
}

func TestLettersAreDescribedAsUnsettled(t *testing.T) {
	_, table := letterExample()
	s, _ := table.Get("g")
	if info := table.Describe(s, 0, 10, true); info.Start != 0 || info.InFlight != 3 || info.Lag != 9 || len(info.Ranges) != 3 {
		t.Errorf("the share is described as %v", info)
	}

	// After a reset, an offset must not count twice.
	table.Apply(&Change{Kind: Reset, Group: "g", Position: Position{Next: 1, Runs: []Run{{From: 0, To: 1}}}})
	s, _ = table.Get("g")
	if info := table.Describe(s, 0, 10, true); info.Lag != 10 || len(info.Ranges) != 1 {
		t.Errorf("after a reset, the share is described as %v", info)
	}
}

// Logs hold these bytes, so they must never change.
func TestFormatOfLetters(t *testing.T) {
	const changes = "820167000000" + "010167016d0101000407" + "010167016d0102000103000202" + "8501670102010000"
	const saved = "01" + "01016702" + "00010101" + "00010100"
	if data, table := letterExample(); fmt.Sprintf("%x %x", data, table.AppendLetters(nil)) != changes+" "+saved {
		t.Errorf("the changes are %x, and the letters are %x", data, table.AppendLetters(nil))
	}
}
