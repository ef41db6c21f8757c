package oracle_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// A leader with a faulty disk acknowledges a batch. Its topic is deleted before the batch is in any segment.
func TestBatchOfADeletedTopicInNoSegment(t *testing.T) {
	l := newLab(t, 1)
	l.produce(3)
	leader, _, _ := l.oracle.Leader(l.group())
	l.hidden = oracle.FolderOf(l.group())
	l.refuseWrites(leader, 1)
	l.client.Do(func(p env.Process) { p.(*core.Client).DeleteTopic("t", 0, func(core.Result) {}) })
	l.run(env.Second)
	l.oracle.Ended()
	l.want("")
	var offsets []api.Offset
	l.oracle.Unwritten(l.group(), func(base api.Offset, _ []byte) { offsets = append(offsets, base) })
	if !slices.Equal(offsets, []api.Offset{3}) {
		t.Errorf("the batches in no segment are at %v, want one at 3", offsets)
	}
}
