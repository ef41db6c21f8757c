package testbed

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/plan"
)

// The configs of topics that a run changes.
const (
	RetentionTime  = "retention.ms"
	RetentionBytes = "retention.bytes"
	SegmentBytes   = "segment.bytes"
	MessageBytes   = "max.message.bytes"
)

// Partition returns the metadata of a fault's target partition, or nil for an unknown partition.
func (r *Run) Partition(t plan.Target) *meta.Partition {
	m := r.Oracle.Meta()
	if m == nil {
		return nil
	}
	p, err := m.Resolve(&api.TopicRef{Name: t.Topic}, t.Partition)
	if err != nil {
		return nil
	}
	return p
}

// SharedTopic is the id of the topic that all clients use, 0 if it does not exist.
func (r *Run) SharedTopic() api.TopicID {
	if m := r.Oracle.Meta(); m != nil {
		if t := m.TopicByName(r.Plan.Workload.Topic); t != nil {
			return t.ID
		}
	}
	return 0
}

// RecordedTopic returns the history's name for the nth topic that was created under a name. The
// shared topic is never recreated, so it keeps its plain name.
func (r *Run) RecordedTopic(name string, nth int) string {
	if name == r.Plan.Workload.Topic {
		return name
	}
	return fmt.Sprintf("%s.%d", name, nth)
}
