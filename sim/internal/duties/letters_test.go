package duties

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
)

// A member has got offset 0, and answers it. A rejected record waits as a dead letter, and a released one for a member.
func TestDeadLettersAreNotAvailable(t *testing.T) {
	const deliver = 7 // the log's number for that step
	for _, c := range []struct {
		answer api.Acknowledgement_Type
		locks  int64
		want   api.Offset
	}{
		{api.Acknowledgement_RELEASE, 1, 0},
		{api.Acknowledgement_ACCEPT, 1, 1},
		{api.Acknowledgement_REJECT, 2, 1},
		{api.Acknowledgement_REJECT, 1, -1},
	} {
		log := partition.New(api.ProductionLevel, 1<<20)
		log.Shares().Apply(&partition.ShareChange{Kind: partition.ShareReset, Group: "g", KeepsLetters: true})
		for _, action := range []int{deliver, int(c.answer)} {
			change := partition.ShareChange{Kind: partition.ShareUpdate, Group: "g", Member: "m", Limit: 5}
			change.Steps = slices.Grow(change.Steps, 1)[:1] // their type is internal to the broker
			change.Steps[0].To = 1
			for range action {
				change.Steps[0].Action++
			}
			if _, e := log.Shares().Apply(&change); e != nil {
				t.Fatal(e)
			}
		}
		if got := firstAvailableIn(log, "g", c.locks); got != c.want {
			t.Errorf("%+v: got offset %d", c, got)
		}
	}
}
