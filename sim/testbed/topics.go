package testbed

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// The configs of topics that a run changes.
const (
	RetentionTime  = "retention.ms"
	RetentionBytes = "retention.bytes"
	SegmentBytes   = "segment.bytes"
	MessageBytes   = "max.message.bytes"
)

// TopicConfig returns the config that a kind of fault changes, with the value that a strength stands for.
func TopicConfig(kind plan.Kind, strength int64) *api.TopicConfig {
	return &api.TopicConfig{Name: faultkind.Of(kind).Config, Value: kind.ConfigValue(strength)}
}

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

// AboutPartition returns the subject of a failure in a partition. If several topics have had the
// name, it takes the latest. The subject has no group if the partition does not exist.
func (r *Run) AboutPartition(topic string, p api.Partition, aspects ...oracle.Aspect) oracle.Subject {
	about := oracle.About(aspects...)
	for _, t := range slices.Backward(r.Oracle.Topics()) {
		if (t.Name == topic || r.RecordedTopic(t.Name, t.Nth) == topic) && p >= 0 && int(p) < len(t.Groups) {
			return about.In(t.Groups[p])
		}
	}
	return about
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
// shared topic and those of a pipeline are never recreated, so they keep their plain names.
func (r *Run) RecordedTopic(name string, nth int) string {
	switch {
	case isPermanent(r.Plan, name), r.Former != nil && isPermanent(r.Former, name), r.Program != nil && nth == 1:
		return name
	case r.Program != nil:
		return fmt.Sprintf("%s.(%d)", name, nth) // a program may have a topic such as orders.2
	}
	return fmt.Sprintf("%s.%d", name, nth)
}

// TakesLetters reports whether a name is that of a dead-letter topic. A recovered cluster still writes the former
// one's letters, and may create their topic again for that.
func (r *Run) TakesLetters(topic string) bool {
	ofFormer := r.Former != nil && slices.Contains(r.Former.DeadLetterTopics(), topic)
	return ofFormer || slices.Contains(r.Plan.DeadLetterTopics(), topic)
}

func isPermanent(p *plan.Plan, topic string) bool {
	return topic == p.Workload.Topic || topic == plan.SchemasTopic || slices.Contains(p.Topics(), topic) ||
		slices.Contains(p.DeadLetterTopics(), topic)
}

// GroupNames returns the names of all raft groups of the run. A partition has the same name as in
// the history.
func (r *Run) GroupNames() map[api.GroupID]string {
	names := map[api.GroupID]string{api.MetaGroup: "meta"}
	for _, t := range r.Oracle.Topics() {
		for i, group := range t.Groups {
			names[group] = fmt.Sprintf("%s/%d", r.RecordedTopic(t.Name, t.Nth), i)
		}
	}
	return names
}
