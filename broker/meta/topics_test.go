package meta

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// TopicChanges grows when a topic is created, deleted or given partitions, and when the state is
// restored. It grows at no other time.
func TestTopicChanges(t *testing.T) {
	s := cluster(t, 3)
	last := s.TopicChanges()
	ref := &api.TopicRef{Name: "t"}
	for _, step := range []struct {
		what    string
		do      func()
		changes bool
	}{
		{"a producer", func() { do(t, s, initProducer(0, 0)) }, false},
		{"a topic comes", func() { do(t, s, createTopic("t", 2, 3)) }, true},
		{"a node joins", func() { do(t, s, join("token9", "host9:9092")) }, false},
		{"a topic is altered", func() { do(t, s, alter(ref, []*api.TopicConfig{config("retention.ms", "7000")})) }, false},
		{"a topic grows", func() { do(t, s, addPartitions(ref, 5)) }, true},
		{"a topic goes", func() {
			do(t, s, api.NewRequest(&api.DeleteTopicRequest{Topic: ref}))
		}, true},
		{"another state", func() {
			if err := s.Restore(cluster(t, 1).Save()); err != nil {
				t.Fatal(err)
			}
		}, true},
	} {
		step.do()
		now := s.TopicChanges()
		if (now > last) != step.changes || now < last {
			t.Errorf("%s: %d changes, then %d", step.what, last, now)
		}
		last = now
	}
}

func TestValidationOfANewTopic(t *testing.T) {
	s := cluster(t, 3)
	validate := func(factor int32) *api.Response {
		return s.Validate(api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: factor, ValidateOnly: true}))
	}
	if r := validate(0); r.GetCreateTopic().GetReplicationFactor() != 3 {
		t.Errorf("by default: %v, want 3 replicas", r)
	}
	if r := validate(4); r.GetError() == nil {
		t.Errorf("4 replicas on 3 nodes: %v, want a refusal", r)
	}
}
