package duties

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
)

// A member gets the first offsets, and answers each. A rejected record waits as a dead letter, and a released one for
// a member. Unless the result is -1, a fetch that goes on waiting is judged as wrong.
func TestDeadLettersAreNotAvailable(t *testing.T) {
	const (
		deliver = 7 // the log's number for that step
		accept  = int(api.Acknowledgement_ACCEPT)
		release = int(api.Acknowledgement_RELEASE)
		reject  = int(api.Acknowledgement_REJECT)
	)
	for _, c := range []struct {
		answers []int
		locks   int64
		want    api.Offset
	}{
		{[]int{release}, 1, 0},
		{[]int{accept}, 1, 1},
		{[]int{reject}, 2, 1},
		{[]int{reject}, 1, -1},
		// A letter excuses no wait for a released record beside it, nor for a new one while a lock is left.
		{[]int{reject, release}, 2, 1},
		{[]int{release, reject}, 2, 0},
		{[]int{reject, accept, reject}, 3, 3},
		{[]int{reject, accept, reject}, 2, -1},
	} {
		log := partition.New(api.ProductionLevel, 1<<20)
		log.Shares().Apply(&partition.ShareChange{Kind: partition.ShareReset, Group: "g", KeepsLetters: true})
		step := func(offset, action int) {
			change := partition.ShareChange{Kind: partition.ShareUpdate, Group: "g", Member: "m", Limit: 5}
			change.Steps = slices.Grow(change.Steps, 1)[:1] // their type is internal to the broker
			change.Steps[0].From = api.Offset(offset)
			change.Steps[0].To = api.Offset(offset + 1)
			for range action {
				change.Steps[0].Action++
			}
			if _, e := log.Shares().Apply(&change); e != nil {
				t.Fatal(e)
			}
		}
		for offset := range c.answers {
			step(offset, deliver)
		}
		for offset, answer := range c.answers {
			step(offset, answer)
		}
		if got := firstAvailableIn(log, "g", c.locks); got != c.want {
			t.Errorf("%+v: got offset %d", c, got)
		}
	}
}
