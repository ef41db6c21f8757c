package keeper

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/registry"
)

// lookUp asks for the topic as it is now. done gets neither a topic nor an error if there is no such topic.
func lookUp(client *core.Client, timeout env.Time, done func(*api.TopicInfo, *api.Error)) {
	request := &api.MetadataRequest{Topics: []*api.TopicRef{{Name: registry.Topic}}, Linearizable: true}
	client.Metadata(request, timeout, func(r core.Result) {
		switch {
		case r.Err == nil:
			done(r.Response.GetMetadata().GetTopics()[0], nil)
		case r.Err.GetCode() == api.Code_UNKNOWN_TOPIC_OR_PARTITION:
			done(nil, nil)
		default:
			done(nil, r.Err)
		}
	})
}

// create makes sure that the topic exists.
func create(client *core.Client, timeout env.Time, done func(*api.Error)) {
	request := &api.CreateTopicRequest{
		Name:       registry.Topic,
		Partitions: 1,
		Configs:    []*api.TopicConfig{{Name: "cleanup.policy", Value: "compact"}},
	}
	client.CreateTopic(request, timeout, func(r core.Result) {
		if r.Err.GetCode() == api.Code_TOPIC_ALREADY_EXISTS {
			r.Err = nil
		}
		done(r.Err)
	})
}

// checkSuits returns an error for a topic in which schemas would not be safe.
func checkSuits(t *api.TopicInfo) error {
	if n := len(t.GetPartitions()); n != 1 {
		return fmt.Errorf("%w: it has %d partitions, and needs exactly one; "+
			"save its records, and create it again with one partition and cleanup.policy=compact", ErrTopic, n)
	}

	// Metadata always has the limits of retention, but the policy only if it is set.
	configs := map[string]string{"cleanup.policy": "delete"}
	for _, c := range t.GetConfigs() {
		configs[c.GetName()] = c.GetValue()
	}
	policy := configs["cleanup.policy"]
	limited := configs["retention.ms"] != "-1" || configs["retention.bytes"] != "-1"
	if strings.Contains(policy, "delete") && limited {
		return fmt.Errorf("%w: with cleanup.policy=%s, retention would delete schemas; set cleanup.policy=compact",
			ErrTopic, policy)
	}
	return nil
}
