package offsets

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/proptest"
)

func offsetsAreUnique(run *proptest.Run) error {
	taken := make(map[string]bool)
	for _, write := range run.Operations(histories.Produce) {
		if write.Outcome != histories.Ok || write.Answer.Offset == histories.NoOffset {
			continue // the client was told no offset
		}
		place := fmt.Sprintf("offset %d of %s/%d", write.Answer.Offset, write.Call.Topic, write.Call.Partition)
		if taken[place] {
			return proptest.Blame(write, "a second write was acknowledged at %s", place)
		}
		taken[place] = true
	}
	return nil
}

func TestOffsets(t *testing.T) {
	faults := rapid.SliceOfN(proptest.Faults(plan.Crash, plan.Isolate), 1, 3)
	plans := proptest.Plans(proptest.Workloads(), faults)

	proptest.Check(t, plans, offsetsAreUnique, proptest.LeaderChangeDuringWrite)
}
