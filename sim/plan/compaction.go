package plan

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Compaction makes the topic of a pipeline's last step a compacted one. Its records get keys.
type Compaction struct {
	// Keys is the number of hot keys. With 0, the topic is an ordinary one.
	Keys int64 `json:"keys"`
	// Cold is the percentage of records whose key is seldom written, and Tombstones of those that delete their key.
	Cold       int64 `json:"cold,omitempty"`
	Tombstones int64 `json:"tombstones,omitempty"`
	// Policy is the topic's first cleanup.policy, one of Policies.
	Policy string `json:"policy"`
	// DeleteRetention, MinLag and MaxLag are its first delete.retention.ms, min.compaction.lag.ms and
	// max.compaction.lag.ms. A MaxLag of 0 sets no limit.
	DeleteRetention Milliseconds `json:"delete_retention_ms,omitempty"`
	MinLag          Milliseconds `json:"min_lag_ms,omitempty"`
	MaxLag          Milliseconds `json:"max_lag_ms,omitempty"`
	// DirtyRatio is its first min.cleanable.dirty.ratio, in percent.
	DirtyRatio int64 `json:"dirty_ratio,omitempty"`
}

// Kinds of faults that set a topic's config to Strength, in the unit of Compaction's field of the same
// name. 0 sets the broker's default.
const (
	DeleteRetention Kind = "delete-retention"
	MinLag          Kind = "min-lag"
	MaxLag          Kind = "max-lag"
	DirtyRatio      Kind = "dirty-ratio"
)

// Policies has the values of cleanup.policy, by the Strength of a CleanupPolicy.
var Policies = []string{"delete", "compact", "compact,delete"}

// Compacts reports whether the pipeline has a compacted topic.
func (p *Pipeline) Compacts() bool { return p.Compaction.Keys > 0 }

// IsCompacted reports whether a topic is the pipeline's compacted one.
func (p *Pipeline) IsCompacted(topic string) bool { return p.Compacts() && topic == p.LastTopic() }

// NeedsKeys reports whether a fault may turn compaction on in the workload's main topic. Each record then
// gets a key of its own, so that passes rewrite the log, and must keep all of it.
func (p *Plan) NeedsKeys() bool {
	return p.hits(p.Workload.Topic, CleanupPolicy) || p.ChangesSetting(DefaultPolicy)
}

// RetainingTopics returns the topics from which retention may delete records.
func (p *Plan) RetainingTopics() (names []string) {
	if p.Workload.Retains() {
		names = append(names, p.Workload.Topic)
	}
	if last := p.Pipeline.LastTopic(); p.hits(last, RetainTime, RetainBytes) {
		names = append(names, last)
	}
	return names
}

func (p *Plan) hits(topic string, kinds ...Kind) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Target.Topic == topic && slices.Contains(kinds, f.Alias()) })
}

func (p *Plan) checkCompaction() error {
	switch c := p.Pipeline.Compaction; {
	case c == Compaction{}:
	case c.Keys < 1 || c.Keys > maxCount:
		return fmt.Errorf("compaction with %d keys; from 1 to %d are possible", c.Keys, maxCount)
	case !slices.Contains(Policies, c.Policy):
		return fmt.Errorf("there is no policy %q; the policies are %q", c.Policy, Policies)
	case min(c.Cold, c.Tombstones, c.DirtyRatio) < 0 || max(c.Cold, c.Tombstones, c.DirtyRatio) > 100:
		return fmt.Errorf("cold %d, tombstones %d, dirty_ratio %d; each is a percentage from 0 to 100", c.Cold, c.Tombstones, c.DirtyRatio)
	case min(c.DeleteRetention, c.MinLag, c.MaxLag) < 0 || max(c.DeleteRetention, c.MinLag, c.MaxLag) > maxTime:
		return fmt.Errorf("the times of compaction are from 0 to %d ms", maxTime)
	case c.MaxLag > 0 && c.MaxLag < c.MinLag:
		return fmt.Errorf("a max_lag of %d ms is below the min_lag of %d ms", c.MaxLag, c.MinLag)
	case p.Config.Older && p.Config.OlderLevel < int(api.TransactionLevel):
		return fmt.Errorf("compaction needs an older_level of at least %d", api.TransactionLevel)
	}
	return nil
}
