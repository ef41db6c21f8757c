package effects

import (
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// Synonym is a setting that is the default of a topic config. Scale converts it to the config's unit.
type Synonym struct {
	Name  string
	Scale int64
}

// Synonyms has Kafka's synonyms of the topic configs that have an effect, the strongest first.
var Synonyms = map[string][]Synonym{
	"retention.ms":                    {{"log.retention.ms", 1}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3_600_000}},
	"retention.bytes":                 {{"log.retention.bytes", 1}},
	"segment.bytes":                   {{"log.segment.bytes", 1}},
	"segment.ms":                      {{"log.roll.ms", 1}, {"log.roll.hours", 3_600_000}},
	"max.message.bytes":               {{"message.max.bytes", 1}},
	"min.insync.replicas":             {{"min.insync.replicas", 1}},
	"cleanup.policy":                  {{"log.cleanup.policy", 1}},
	"delete.retention.ms":             {{"log.cleaner.delete.retention.ms", 1}},
	"min.compaction.lag.ms":           {{"log.cleaner.min.compaction.lag.ms", 1}},
	"max.compaction.lag.ms":           {{"log.cleaner.max.compaction.lag.ms", 1}},
	"min.cleanable.dirty.ratio":       {{"log.cleaner.min.cleanable.ratio", 1}},
	"compression.type":                {{"compression.type", 1}},
	"message.timestamp.type":          {{"log.message.timestamp.type", 1}},
	"message.timestamp.before.max.ms": {{"log.message.timestamp.before.max.ms", 1}},
	"message.timestamp.after.max.ms":  {{"log.message.timestamp.after.max.ms", 1}},

	"message.timestamp.difference.max.ms": {{"log.message.timestamp.difference.max.ms", 1}},
	"max.decompressed.message.bytes":      {{"max.decompressed.message.bytes", 1}},
	"compression.gzip.level":              {{"compression.gzip.level", 1}},
	"compression.lz4.level":               {{"compression.lz4.level", 1}},
	"compression.zstd.level":              {{"compression.zstd.level", 1}},
}

var inheritable = slices.Sorted(maps.Keys(Synonyms))

const factorSetting = "default.replication.factor"

// settingsOf returns the settings of a node, or with 0 of the cluster, in the spelling of newTopic.
func settingsOf(s *meta.State, id api.NodeID) map[string]string {
	var list []*api.TopicConfig
	for _, one := range s.Settings(id) {
		list = append(list, &api.TopicConfig{Name: one.Name, Value: one.Value})
	}
	return newTopic(0, list).configs
}

// checkSettings checks that the settings have changed as asked, and in no other way. r may be nil.
func (s *metaStep) checkSettings(r *api.AlterSettingsRequest) {
	if r == nil && s.after.SettingsVersion() == 0 && len(s.before.Settings(0)) == 0 {
		return
	}
	for _, id := range append(slices.Sorted(maps.Keys(s.got.nodes)), 0) {
		want := settingsOf(s.before, id)
		if len(want) == 0 && id != 0 && api.NodeID(s.drained.GetReplacedBy()) == id {
			want = settingsOf(s.before, api.NodeID(s.drained.GetNode()))
		}
		if api.NodeID(r.GetNode()) == id {
			for _, name := range r.GetUnset() {
				delete(want, name)
			}
			maps.Copy(want, newTopic(0, r.GetSet()).configs)
		}
		s.expect("the settings", statediff.Compare(settingsOf(s.after, id), want))
	}
	settings := settingsOf(s.after, 0)
	for _, t := range s.after.Topics() {
		got := inheritedBy(s.after, t)
		s.expect("the configs that "+t.Name+" inherits", statediff.Compare(got, s.dueTo(t.Name, settings)))
		if old := s.before.TopicByID(t.ID); old != nil && t.ConfigVersion <= old.ConfigVersion && !maps.Equal(got, inheritedBy(s.before, old)) {
			s.fail("%s inherits other configs but they keep their version, so no partition learns of them", t.Name)
		}
	}
}

func inheritedBy(s *meta.State, t *meta.Topic) map[string]string {
	var list []*api.TopicConfig
	for _, c := range s.Configs(t) {
		if c.FromCluster && Synonyms[c.Name] != nil {
			list = append(list, &api.TopicConfig{Name: c.Name, Value: c.Value})
		}
	}
	return newTopic(0, list).configs
}

// dueTo returns the configs that a topic must inherit.
func (s *metaStep) dueTo(topic string, settings map[string]string) map[string]string {
	due := make(map[string]string)
	for _, config := range inheritable {
		if _, own := s.got.topics[topic].configs[config]; own || topic == api.GroupsTopic {
			continue
		}
		for _, synonym := range slices.Backward(Synonyms[config]) {
			value, set := settings[synonym.Name]
			if n, _ := strconv.ParseInt(value, 10, 64); n > 0 {
				value = strconv.FormatInt(n*synonym.Scale, 10)
			}
			if set {
				due[config] = value
			}
		}
	}
	return due
}

// defaultFactorOf returns the number of replicas of a new topic whose creator names none.
func (s *metaStep) defaultFactorOf(topic string) int {
	if n, _ := strconv.Atoi(settingsOf(s.before, 0)[factorSetting]); n > 0 && topic != api.GroupsTopic {
		return n
	}
	return min(defaultFactor, len(s.want.takers()))
}

// drawSettings draws a few commands about the defaults of one config, and creates a topic with them. A rehearsal
// has no clients, so it may also draw the values that would stop theirs.
func drawSettings(topic *api.TopicRef, random *prng.Stream) []api.RequestBody {
	config := oneOf(random, oneOf(random, inheritable...), "retention.ms")
	values := map[string][]string{
		"cleanup.policy": {"compact", "compact,delete"}, "compression.type": {"zstd", "producer"}, "min.insync.replicas": {"1", "2"},
		"message.timestamp.type": {"LogAppendTime", "CreateTime"}, "min.cleanable.dirty.ratio": {"0.25", "1"},
	}[config]
	if values == nil {
		values = []string{"-1", "9", "5000", "70000"}
	}
	name := func() string { return oneOf(random, Synonyms[config]...).Name }
	set := func(name string) []*api.TopicConfig {
		return []*api.TopicConfig{{Name: name, Value: oneOf(random, values...)}}
	}
	return []api.RequestBody{
		&api.AlterSettingsRequest{Set: append(set(name()), &api.TopicConfig{Name: factorSetting, Value: oneOf(random, "1", "2", "4")})},
		&api.AlterTopicRequest{Topic: topic, Set: set(config)},
		&api.CreateTopicRequest{Name: oneOf(random, "rehearsed", api.GroupsTopic), Partitions: 1},
		&api.AlterSettingsRequest{Set: set(name())},
		&api.AlterSettingsRequest{Unset: []string{name()}},
	}
}
