package meta

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestNamesOfTheLastDeletedTopicsAreKept(t *testing.T) {
	for level, want := range map[api.Level]string{api.ShareLevel - 1: "", api.ShareLevel: "t"} {
		l, create := newSettingsLab(t, level), &api.CreateTopicRequest{Name: "t", Partitions: 1}
		for range maxDeletedTopics + 1 {
			l.createTopic(create, nil)
			l.deleteTopic(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "t"}})
		}
		if l.do(create); l.TopicName(1) != "" || l.TopicName(2) != want {
			t.Errorf("at level %d, the oldest topics are %q and %q", level, l.TopicName(1), l.TopicName(2))
		}
	}
}
