package coordinator

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// topicNews tracks the consumer groups whose stored topic list may lag behind the cluster's
// metadata.
type topicNews struct {
	// seen: this node has compared all groups with the cluster's topics since it became the leader.
	seen bool
	// changes is the value of meta's TopicChanges at the last comparison.
	changes uint64
	// level is the cluster level that the shard had adopted at the last comparison. When it rises,
	// all groups are checked again.
	level api.Level
	// stale is the set of groups to check again.
	stale map[string]bool
	// urgent: these groups are checked before the next tick, because a member may be waiting.
	urgent bool
	// proposed is the set of groups whose new topic list is proposed but not applied yet.
	proposed map[string]bool
	// refused maps each group whose update failed with GROUPS_FULL to the state's size in bytes at
	// that time. The update is retried once the state is smaller.
	refused map[string]int
}

// forget clears what was tracked in this node's previous term as leader, so that refreshTopics
// checks every consumer group again. The flag urgent is left as it is.
func (t *topicNews) forget() {
	t.seen = false
	t.stale, t.proposed, t.refused = make(map[string]bool), make(map[string]bool), make(map[string]int)
}

// noteChange marks a consumer group's topic list for checking. due means that the group is waiting
// for a new assignment, so the check must not wait for the next tick.
func (t *topicNews) noteChange(name string, due bool) {
	t.stale[name] = true
	t.urgent = t.urgent || due
}

// refreshTopics tells the consumer groups which of their topics were created, extended or deleted.
func (s *Shard) refreshTopics() {
	t := &s.topics
	state := s.cluster.Meta()
	if changes, level := state.TopicChanges(), s.state.Level(); !t.seen || t.changes != changes || t.level != level {
		t.seen, t.changes, t.level = true, changes, level
		for _, g := range s.state.Groups() {
			t.stale[g.Name] = true
		}
	}
	names := slices.Sorted(maps.Keys(t.stale))
	clear(t.stale)
	for _, name := range names {
		s.proposeTopics(name)
	}
}

// proposeTopics proposes the command that tells a consumer group which of its topics exist. It
// proposes nothing if the topics have not changed and no new generation must begin.
func (s *Shard) proposeTopics(name string) {
	t := &s.topics
	if t.proposed[name] {
		t.stale[name] = true
		return
	}
	if s.state.Mode(name) == nil {
		return // the group is gone, so no command would ever bring it up to date
	}
	known, says, due := s.state.Known(name), s.catalogue(name), s.state.Due(name)
	if says.Version < known.Version {
		// The consumer group's topic list came from a previous leader whose metadata was newer than
		// this node's. Keep that list, and check again later.
		t.stale[name] = true
		says = known
	}
	if !due && len(says.Gone) == 0 && says.Began == known.Began && slices.Equal(says.Topics, known.Topics) {
		return
	}
	t.proposed[name] = true
	s.log.Propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return consumergroup.EncodeTopics(tag, now, name, says), nil
	}, func(r *api.Response) {
		t := &s.topics // the maps may be new, because the node may have lost leadership and won it again
		delete(t.proposed, name)
		if r.GetError().GetCode() == api.Code_GROUPS_FULL {
			t.refused[name] = s.state.Bytes()
			return
		}
		t.stale[name] = true
	})
}

// retryTopics schedules another attempt for each topic update that was refused with GROUPS_FULL, if
// the state has shrunk since the refusal.
func (s *Shard) retryTopics() {
	t := &s.topics
	//detvet:allow maporder each is looked at by itself
	for name, bytes := range t.refused {
		if s.state.Bytes() < bytes {
			delete(t.refused, name)
			t.stale[name] = true
		}
	}
}

// catalogue returns what this node's metadata says of the topics that a consumer group reads.
func (s *Shard) catalogue(name string) consumergroup.Catalogue {
	state := s.cluster.Meta()
	says := consumergroup.Catalogue{Version: s.cluster.MetaIndex(), Began: s.state.Known(name).Began}
	if says.Began == 0 && s.state.Level() > 0 && !s.state.IsShare(name) {
		says.Began = state.LastGroup() // later partitions get higher raft group ids
	}
	for _, wanted := range s.state.Wanted(name) {
		// Kafka's clients see the topic of the groups as an internal topic, which they may subscribe to.
		if t := state.TopicByName(wanted); t != nil && (wanted != api.GroupsTopic || s.state.KafkaWants(name, wanted)) {
			says.Topics = append(says.Topics, consumergroup.Topic{
				Name: wanted, ID: t.ID, Partitions: int32(len(t.Partitions)), Added: addedSince(says.Began, t),
			})
		}
	}
	slices.SortFunc(says.Topics, func(a, b consumergroup.Topic) int { return cmp.Compare(a.ID, b.ID) })
	for _, id := range s.state.Used(name) {
		if id <= state.LastTopic() && state.TopicByID(id) == nil {
			says.Gone = append(says.Gone, id)
		}
	}
	return says
}

// addedSince counts the partitions of t that were created after a consumer group. Raft group ids
// only grow, so it compares each partition's id with began, the highest id in use when the consumer
// group was created. If began is 0 (unknown), the result is 0.
func addedSince(began api.GroupID, t *meta.Topic) (n int32) {
	for _, p := range t.Partitions {
		if began != 0 && p.Group > began {
			n++
		}
	}
	return n
}
