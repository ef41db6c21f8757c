package share

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/sim/statediff"
)

const modelOffsets = 16

// model has the state of each offset.
type model [modelOffsets]record

type record struct {
	settled    bool
	deliveries int32
	member     string
}

func modelOf(s Share) (m model) {
	for o := range s.Next {
		m[o].settled = true
	}
	for _, r := range s.Runs {
		for o := r.From; o < r.To; o++ {
			m[o] = record{false, r.Deliveries, r.Member}
		}
	}
	return m
}

func (r *record) act(a Action, c *Change) (ok bool) {
	ok = a == Skip || r.member != "" && (c.Member == r.member || c.Member == "")
	switch {
	case a == Deliver:
		ok = !r.settled && r.member == "" && c.Member != ""
		*r = record{false, r.deliveries + 1, c.Member}
	case a == Undo:
		*r = record{deliveries: r.deliveries - 1}
	case (a == Release || a == Expire) && r.deliveries < c.Limit:
		r.member = ""
	case a != Renew:
		*r = record{settled: true}
	}
	return ok
}

// drawUpdate returns a change and the model after it. Most changes are valid.
func drawUpdate(t *rapid.T, m model, limit int32) (_ Change, _ model, valid bool) {
	c := Change{Kind: Update, Group: "g", Member: rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "member"), Limit: limit}
	actions := rapid.SampledFrom([]Action{Deliver, Release, Deliver, Expire, Undo, Renew, Accept, Skip, Reject, Gap, Deliver})
	careless, valid := rapid.IntRange(0, 4).Draw(t, "care") == 4, true
	for s := (Step{}); ; {
		s.From = s.To + api.Offset(rapid.IntRange(0, 6).Draw(t, "gap"))
		s.To, s.Action = s.From+api.Offset(rapid.IntRange(1, 5).Draw(t, "count")), actions.Draw(t, "action")
		if s.To > modelOffsets {
			return c, m, valid
		}
		after, ok := m, true
		for o := s.From; o < s.To; o++ {
			ok = after[o].act(s.Action, &c) && ok
		}
		if ok || careless {
			c.Steps, m, valid = append(c.Steps, s), after, valid && ok
		}
	}
}

func TestTableFollowsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table, want, limit := &Table{}, model{}, rapid.Int32Range(1, 3).Draw(t, "limit")
		apply := func(c Change) bool {
			clone, saved := table.Clone(), table.Append(nil)
			_, e := table.Apply(&ReadChanges(c.Append(nil))[0])
			if !bytes.Equal(clone.Append(nil), saved) {
				t.Fatalf("%+v has changed a clone", c)
			}
			return e == nil
		}
		update := func(t *rapid.T) {
			if c, after, valid := drawUpdate(t, want, limit); apply(c) != valid {
				t.Fatalf("%+v on %v: valid is %v", c, want, valid)
			} else if valid {
				want = after
			}
		}
		apply(Change{Kind: Reset, Group: "g"})
		t.Repeat(map[string]func(*rapid.T){
			"update": update, "another update": update,
			"revoke": func(*rapid.T) {
				apply(Change{Kind: Revoke})
				for o, r := range want {
					want[o] = record{r.settled, min(r.deliveries, limit-1), ""}
				}
			},
			"": func(t *rapid.T) {
				s, _ := table.Get("g")
				start, lag := rapid.IntRange(0, modelOffsets).Draw(t, "log start"), int64(0)
				for _, r := range want[start:] {
					if !r.settled {
						lag++
					}
				}
				if info := table.Describe(s, api.Offset(start), modelOffsets, true); modelOf(s) != want || info.Lag != lag {
					t.Fatalf("%+v is described as %v; want %v with a lag of %d", s, info, want, lag)
				}
				checkSaving(t, table)
			},
		})
	})
}

func checkSaving(t rapid.TB, table *Table) {
	back, ok := ReadTable(codec.NewReader(table.Append(nil)))
	if table.UsesLetters() {
		ok = ok && back.ReadLetters(codec.NewReader(table.AppendLetters(nil)))
	}
	if !ok || statediff.Compare(table, &back) != nil {
		t.Fatalf("%+v is restored as %+v (valid: %v)", table, back, ok)
	}
}

func TestTableIsBounded(t *testing.T) {
	table := &Table{}
	for i := range MaxGroups + 1 {
		if _, e := table.Apply(&Change{Kind: Reset, Group: fmt.Sprint(i), Epoch: 1}); (e.GetCode() == api.Code_GROUPS_FULL) != (i == MaxGroups) {
			t.Fatalf("group %d: %v", i, e)
		}
	}
	checkSaving(t, table)
}

func example() (data []byte, table Table) {
	for _, c := range []Change{
		{Kind: Revoke},
		{Kind: Delete, Group: "f", Epoch: 7},
		{Kind: Reset, Group: "g", Position: Position{Next: 5, Runs: []Run{{From: 1, To: 3, Deliveries: 2}}}},
		{Kind: Update, Group: "g", Member: "m", Limit: 5, Steps: []Step{{2, 3, Deliver}, {5, 9, Skip}}},
	} {
		data = c.Append(data)
		table.Apply(&c)
	}
	return data, table
}

// Logs hold these bytes, so they must never change.
func TestFormat(t *testing.T) {
	const changes = "0400" + "03016607" + "02016700050101020200" + "010167016d0502020107020408"
	const saved = "010167050902" + "01010200" + "000103016d" + "01016607"
	if data, table := example(); fmt.Sprintf("%x %x", data, table.Append(nil)) != changes+" "+saved {
		t.Errorf("the changes are %x, and the table is %x", data, table.Append(nil))
	}
}

func FuzzTableAndChanges(f *testing.F) {
	data, table := example()
	f.Add(table.Append(nil), data)
	data, _ = letterExample()
	f.Add([]byte{}, data)
	f.Fuzz(func(t *testing.T, saved, data []byte) {
		table, ok := ReadTable(codec.NewReader(saved))
		if !ok {
			table = Table{}
		} else if !bytes.HasPrefix(saved, table.Append(nil)) {
			t.Fatalf("%x is saved again as %x", saved, table.Append(nil))
		}
		var again []byte
		for _, c := range ReadChanges(data) {
			again = c.Append(again)
			table.Apply(&c)
			checkSaving(t, &table)
		}
		if again != nil && !bytes.Equal(again, data) {
			t.Fatalf("%x is encoded again as %x", data, again)
		}
	})
}
