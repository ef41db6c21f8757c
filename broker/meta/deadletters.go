package meta

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// DeadLetterTopic returns the topic with a name, if it takes dead letters. The error is
// UNKNOWN_TOPIC_OR_PARTITION if the topic only has to be created.
func (s *State) DeadLetterTopic(name string) (*Topic, *api.Error) {
	prefix := deadLetterPrefix.kind().format(0)
	if v, set := s.settings[deadLetterPrefix]; set {
		prefix = v.text
	}
	if !strings.HasPrefix(name, prefix) {
		return nil, api.Errorf(api.Code_INVALID_CONFIG,
			"the name of topic %s does not begin with %q; name another topic, or change the cluster's setting %s",
			name, prefix, deadLetterPrefix)
	}

	t := s.TopicByName(name)
	if t == nil {
		return nil, api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION,
			"topic %s does not exist; create it with the config %s=true", name, TakesDeadLetters)
	}
	if enabled, _ := s.Config(t, TakesDeadLetters); enabled == 0 {
		return nil, api.Errorf(api.Code_INVALID_CONFIG,
			"topic %s does not take dead letters; set its config %s=true", name, TakesDeadLetters)
	}
	return t, nil
}

// NewDeadLetterTopic returns the request that creates a dead-letter topic, or nil if the settings forbid that.
func (s *State) NewDeadLetterTopic(name string) *api.CreateTopicRequest {
	if allowed, _ := s.Setting(AutoCreateDeadLetters); allowed == 0 {
		return nil
	}
	partitions, _ := s.Setting(DefaultPartitions)
	q := &api.CreateTopicRequest{
		Name:       name,
		Partitions: int32(partitions),
		Spare:      true,
		Configs: []*api.TopicConfig{
			{Name: TakesDeadLetters.String(), Value: "true"},
			{Name: timestampType.String(), Value: "CreateTime"}, // as in Kafka
		},
	}
	// By the cluster's default, the topic would refuse letters without a key, and keep one letter of each key.
	if s.Compacted(&Topic{Name: name}) {
		q.Configs = append(q.Configs, &api.TopicConfig{Name: cleanupPolicy.String(), Value: "delete"})
	}
	return q
}

func isDeadLetterName(name string) bool {
	return name == "" || ValidName(name) && !strings.HasPrefix(name, "__")
}

func isNamePrefix(prefix string) bool { return ValidName(prefix + "x") }

// deadLettersLevel is the levelRule of TakesDeadLetters.
func deadLettersLevel(value, standard int64) api.Level {
	if value != standard {
		return api.ProductionLevel
	}
	return api.KafkaLevel
}

// checkDeadLetterLevel refuses the values of group configs that nodes without dead letters refuse.
func checkDeadLetterLevel(level api.Level, r *api.AlterGroupConfigsRequest) *api.Error {
	for _, one := range r.GetSet() {
		c := groupKindNamed(one.GetName())
		if level >= api.ProductionLevel || c != deadLetterTopic && c != copyRecord {
			continue
		}
		v, ok := parseGroupValue(c, one.GetValue())
		if ok && v.text != groupKinds[c].format(0) {
			return belowLevel(api.Code_INVALID_CONFIG, "config "+one.GetName(), api.ProductionLevel, level)
		}
	}
	return nil
}
