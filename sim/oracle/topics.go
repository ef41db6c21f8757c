package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Topic is a topic that was created. A topic that is deleted and created again has two Topics.
type Topic struct {
	ID   api.TopicID
	Name string
	// Nth is 1 for the first topic that was created under this name, 2 for the second, and so on.
	Nth    int
	Groups []api.GroupID // by partition
	// lost: the recovered cluster does not have the topic.
	lost bool
}

// Topics are all topics that were ever created, in the order of their creation.
func (l *logs) Topics() []Topic { return l.topics }

// noteTopics is called after each entry of the meta group. It notes new topics and partitions.
func (l *logs) noteTopics() {
	for _, t := range l.Meta().Topics() {
		if known := l.topic(t.ID); known != nil {
			known.Groups = groupsOf(t)
			continue
		}
		made := Topic{ID: t.ID, Name: t.Name, Nth: 1}
		for _, before := range l.topics {
			if before.Name == t.Name {
				made.Nth++
			}
		}
		made.Groups = groupsOf(t)
		l.topics = append(l.topics, made)
	}
}

// groupsOf returns the raft groups of a topic's current partitions.
func groupsOf(t *meta.Topic) []api.GroupID {
	var groups []api.GroupID
	for _, p := range t.Partitions {
		groups = append(groups, p.Group)
	}
	return groups
}

func (l *logs) topic(id api.TopicID) *Topic {
	for i := range l.topics {
		if l.topics[i].ID == id {
			return &l.topics[i]
		}
	}
	return nil
}

// topicOf returns the topic and the partition of a group. The topic is nil if the group has none.
func (l *logs) topicOf(id api.GroupID) (*Topic, int) {
	for i := range l.topics {
		if p := slices.Index(l.topics[i].Groups, id); p >= 0 && !l.topics[i].lost {
			return &l.topics[i], p
		}
	}
	return nil, 0
}
