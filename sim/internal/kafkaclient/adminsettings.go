package kafkaclient

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/plan"
)

// adminSettings are the cluster's settings that an Admin changes. A value is "" while it is not set.
type adminSettings struct{ partitions, autoCreate string }

const (
	numPartitions = "num.partitions"
	autoCreate    = "auto.create.topics.enable"
)

func (s *adminSettings) set(name, value string) {
	switch name {
	case numPartitions:
		s.partitions = value
	case autoCreate:
		s.autoCreate = value
	}
}

// defaultPartitions is what a new topic must get.
func (s adminSettings) defaultPartitions() int32 {
	n, _ := strconv.Atoi(s.partitions)
	return int32(max(n, 1))
}

// ownsSettings reports whether the cluster has settings, and no other Admin depends on them.
func (a *Admin) ownsSettings() bool {
	admins := slices.DeleteFunc(slices.Clone(a.Run.Plan.Faults), func(f plan.Fault) bool { return f.Kind != plan.KafkaAdmin })
	return len(admins) == 1 && a.Run.Program == nil && a.Run.Oracle.Meta().Level() >= api.SettingsLevel
}

func (a *Admin) changeSettings(s *adminSettings) kmsg.Request {
	edit := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: numPartitions, Value: new(pick(a.random, []string{"", "1", "2"}))}
	if a.random.Chance(1, 4) && !a.Run.Plan.SpeaksKafka() { // other clients would bring deleted topics back
		edit.Name, edit.Value = autoCreate, new(pick(a.random, []string{"", "false", "true"}))
	}
	if s.set(edit.Name, *edit.Value); *edit.Value == "" {
		edit.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{edit},
	}}}
}

// withConfigs replaces the part of a state that the configs of the topic or of the cluster show.
func (s adminState) withConfigs(r kmsg.DescribeConfigsResponseResource) adminState {
	if r.ResourceType == kmsg.ConfigResourceTypeBroker {
		s.settings = adminSettings{}
		for _, c := range r.Configs {
			s.settings.set(c.Name, text(c.Value))
		}
		return s
	}
	s.configs = adminConfigs{retention: "missing"}
	for _, c := range r.Configs {
		s.configs.set(c.Name, text(c.Value), c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	}
	return s
}
