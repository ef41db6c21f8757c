package core

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// subscription is the list of topics that a consumer reads. With a Pattern the list changes when
// matching topics are created or deleted.
type subscription struct {
	*consumerBase
	// topics are sorted.
	topics []string
	// complete is set once topics is filled in: from the start without a Pattern, and otherwise
	// after the first listing of the cluster's topics.
	complete bool
	// inFlight: a request for the cluster's topics has no answer yet. refreshAt is when to send the
	// next one.
	inFlight  bool
	refreshAt env.Time
	failures  int
	// changed is called after each change of topics.
	changed func()
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// refresh regularly looks for topics that match the pattern. The request is linearizable, because a
// node's own metadata may be stale and lack topics.
func (s *subscription) refresh(now env.Time) {
	if s.options.Pattern == nil || s.inFlight || s.closing || now < s.refreshAt {
		return
	}
	s.inFlight = true
	s.client.Metadata(&api.MetadataRequest{Linearizable: true}, s.options.Session, func(r Result) {
		s.inFlight = false
		s.matchPattern(r)
		s.resume()
	})
}

func (s *subscription) matchPattern(r Result) {
	if r.Err != nil {
		s.failures++
		s.refreshAt = s.retryTime(s.failures)
		s.reportError(r.Err)
		return
	}
	s.failures = 0
	s.refreshAt = s.now() + s.options.Refresh
	names := slices.Clone(s.options.Topics)
	for _, t := range r.Response.GetMetadata().GetTopics() {
		if s.options.Pattern.MatchString(t.GetName()) && !strings.HasPrefix(t.GetName(), "__") {
			names = append(names, t.Name)
		}
	}
	names = sortedSet(names)
	if !s.complete || !slices.Equal(names, s.topics) {
		s.topics, s.complete = names, true
		s.changed()
	}
}

// topicName returns the name of the subscribed topic with the given id. If the metadata cache lacks
// that id, it returns "", and looks up the subscribed topics that have no cached id. The callback
// runs after each look-up.
func (s *subscription) topicName(id api.TopicID, lookedUp func()) string {
	for _, name := range s.topics {
		t := s.client.metadata.topic(name)
		if t != nil && t.id == id {
			return name
		}
		if t != nil && t.id == 0 && !t.refreshing {
			s.client.metadata.awaitLookUp(t, func(bool) { lookedUp() })
		}
	}
	return ""
}
