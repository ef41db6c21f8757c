package kafkaclient

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/plan"
)

// adminSettings are the cluster's settings that an Admin changes. A value is "" while it is not set.
type adminSettings struct{ partitions, autoCreate, factor, spare string }

const (
	numPartitions = "num.partitions"
	autoCreate    = "auto.create.topics.enable"
	defaultFactor = "default.replication.factor"
	spareReplica  = "spare.replica.enable"
)

func (s *adminSettings) set(name, value string) {
	switch name {
	case numPartitions:
		s.partitions = value
	case autoCreate:
		s.autoCreate = value
	case defaultFactor:
		s.factor = value
	case spareReplica:
		s.spare = value
	}
}

// defaultPartitions is what a new topic must get.
func (s adminSettings) defaultPartitions() int32 {
	n, _ := strconv.Atoi(s.partitions)
	return int32(max(n, 1))
}

// allowsFewReplicas reports whether the plan's faults are fair to a topic with one or two replicas.
func (a *Admin) allowsFewReplicas() bool { return a.Run.Plan.ReplicationFactor() < plan.SturdyVoters }

// drawFactor draws the replication factor of a new topic. Package effects judges what the settings make of it.
func (a *Admin) drawFactor() int16 {
	if a.allowsFewReplicas() {
		return pick(a.random, []int16{-1, int16(min(2, a.Run.Plan.Nodes))})
	}
	return int16(a.Run.Plan.ReplicationFactor())
}

// ownsSettings reports whether the cluster has settings, and no other Admin depends on them.
func (a *Admin) ownsSettings() bool {
	admins := slices.DeleteFunc(slices.Clone(a.Run.Plan.Faults), func(f plan.Fault) bool { return f.Kind != plan.KafkaAdmin })
	return len(admins) == 1 && a.Run.Program == nil && a.Run.Oracle.Meta().Level() >= api.SettingsLevel
}

func (a *Admin) changeSettings(s *adminSettings) kmsg.Request {
	edit := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: numPartitions, Value: new(pick(a.random, []string{"", "1", "2"}))}
	switch draw := a.random.Below(4); {
	case draw == 0 && a.allowsFewReplicas(): // a higher default could refuse the topics of other clients
		edit.Name, edit.Value = defaultFactor, new(pick(a.random, []string{"", "1", "1"}))
	case draw == 1 && a.allowsFewReplicas():
		edit.Name, edit.Value = spareReplica, new(pick(a.random, []string{"", "false", "false", "true"}))
	case draw == 2 && !a.Run.Plan.SpeaksKafka(): // other clients would bring deleted topics back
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
