package shares

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

func removal(offset api.Offset, written bool) partition.ShareChange {
	c := partition.ShareChange{Kind: partition.ShareWritten, Group: "g", KeepsLetters: written}
	c.Letters = slices.Grow(c.Letters, 1)[:1] // their type is internal to the broker
	c.Letters[0].From, c.Letters[0].To = offset, offset+1
	return c
}

// Each case begins with member a holding offset 0 in the last of two deliveries.
func TestLettersThatWait(t *testing.T) {
	type changes = []partition.ShareChange
	rejected, exhausted := []letter{{0, 2, true}}, []letter{{0, 2, false}}
	deletion := partition.ShareChange{Kind: partition.ShareDelete, Group: "g", Epoch: 1}
	for name, c := range map[string]struct {
		changes
		state []letter
		want  oracle.Name
	}{
		"a reject waits":               {changes{step("a", reject, 0)}, rejected, ""},
		"a reject vanishes":            {changes{step("a", reject, 0)}, nil, LostLetter},
		"a last release waits":         {changes{step("a", release, 0)}, exhausted, ""},
		"a last expiry vanishes":       {changes{step("", expire, 0)}, nil, LostLetter},
		"the reason is wrong":          {changes{step("a", reject, 0)}, exhausted, LostLetter},
		"an accept waits":              {changes{step("a", accept, 0)}, exhausted, WrongLetter},
		"a new leader exhausts":        {changes{{Kind: partition.ShareRevoke}}, exhausted, WrongLetter},
		"a letter outlives its share":  {changes{step("a", reject, 0), deletion}, rejected, ""},
		"a letter goes with its share": {changes{step("a", reject, 0), deletion}, nil, LostLetter},
		"a letter is written":          {changes{step("a", reject, 0), removal(0, true)}, nil, ""},
		"a letter is dropped":          {changes{step("a", reject, 0), removal(0, false)}, nil, LostLetter},
		"a letter goes with another":   {changes{step("a", reject, 0), removal(1, true)}, nil, LostLetter},
		"a written letter goes on":     {changes{step("a", reject, 0), removal(0, true)}, rejected, WrongLetter},
	} {
		m := newModel("g", plan.ShareConfigs{Deliveries: 2, InFlight: 2, Start: plan.FromEarliest})
		m.required = true
		m.log = log{end: 1}
		m.ordered[None]++
		for _, d := range []deed{{"a", 0, accept, 0}, {"a", 0, release, 0}, {"a", 0, reject, 0}, {"a", 0, deliver, 2}} {
			m.tally(d).sent++
		}
		begin := changes{{Kind: partition.ShareReset, Group: "g"}, step("a", deliver, 0), {Kind: partition.ShareRevoke}, step("a", deliver, 0)}
		for _, change := range append(begin, c.changes...) {
			if err := m.change(&change); err != nil && nameOf(err) != c.want {
				t.Errorf("%s: %v", name, err)
			} else if err != nil {
				c.state, c.want = rejected, ""
			}
		}
		if err := m.compareLetters(c.state); (err == nil) != (c.want == "") || err != nil && nameOf(err) != c.want {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestGroupWithoutATopicOwesNothing(t *testing.T) {
	o := newOutbox()
	o.noteTopic(&partition.ShareChange{})
	o.giveUp(letter{offset: 1})
	o.noteTopic(&partition.ShareChange{KeepsLetters: true})
	o.noteTopic(&partition.ShareChange{}) // from a new leader that has not heard of the topic
	o.giveUp(letter{offset: 2})
	if got := o.waitingLetters(); !slices.Equal(got, []letter{{offset: 2}}) {
		t.Errorf("the letters are %v", got)
	}
}

func TestHeadersOfALetter(t *testing.T) {
	for text, want := range map[string]string{
		"t,2,70,g,3," + rejectedMessage:   "t/2: offset 70, rejected in delivery 3",
		"t,0,0,g,5," + exhaustedMessage:   "t/0: offset 0, out of deliveries after delivery 5",
		"t,2,70,h,3," + rejectedMessage:   "its headers say",
		"t,2,-1,g,3," + rejectedMessage:   "its headers say",
		"t,2,70,g,3,Offset was rejected.": "its headers say",
		"t,2,70,g,3":                      "it has the headers",
	} {
		var r batch.Record
		for i, value := range strings.Split(text, ",") {
			r.Headers = append(r.Headers, batch.Header{Key: letterHeaders[i], Value: []byte(value)})
		}
		from, l, err := readLetter(r, "g")
		got := fmt.Sprintf("%s/%d: %v", from.Topic, from.Number, l)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestContentOfALetter(t *testing.T) {
	source := batch.Record{Key: []byte{}, Value: []byte("job")}
	for _, c := range []struct {
		letter                  batch.Record
		copies, copyable, right bool
	}{
		{source, true, true, true},
		{source, true, false, true},
		{source, false, true, false},
		{batch.Record{}, false, true, true},
		{batch.Record{}, true, false, true},
		{batch.Record{}, true, true, false},
		{batch.Record{Value: source.Value}, true, true, false},
		{batch.Record{Key: source.Key, Value: []byte("next job")}, true, false, false},
	} {
		if why := compareContent(c.letter, source, c.copies, c.copyable); (why == "") != c.right {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
