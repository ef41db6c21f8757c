package coordinator

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// around is a fake Cluster whose metadata never changes.
type around struct{ state *meta.State }

func (a around) Uptime() api.Milliseconds          { return 0 }
func (a around) Meta() *meta.State                 { return a.state }
func (a around) MetaIndex() api.Index              { return 1 }
func (a around) ConfirmMeta(done func(*api.Error)) { done(nil) }

// A consumer group has offsets in a live topic, a deleted topic, and a topic whose id this node has
// not seen yet. Only the deleted one may be reported as gone, because the unknown one may be new.
func TestWhatIsNotKnownIsNotGone(t *testing.T) {
	state, e := meta.Found(0, "c", "n1:1", []byte("0123456789abcdef"), 1<<20)
	if e != nil {
		t.Fatal(e)
	}
	for _, q := range []*api.Request{
		{Body: &api.Request_CreateTopic{CreateTopic: &api.CreateTopicRequest{Name: "t", Partitions: 1}}},
		{Body: &api.Request_CreateTopic{CreateTopic: &api.CreateTopicRequest{Name: "u", Partitions: 1}}},
		{Body: &api.Request_DeleteTopic{DeleteTopic: &api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "u"}}}},
	} {
		data, e := meta.Encode(0, command.Tag{}, 0, q)
		if e != nil {
			t.Fatal(e)
		}
		if e := state.Apply(data).Response.GetError(); e != nil {
			t.Fatal(e)
		}
	}
	gone, unknown := state.LastTopic(), state.LastTopic()+1
	s := New(consumergroup.New(0, 1<<20), Config{Cluster: around{state}})
	s.state.Apply(consumergroup.EncodeCommit(command.Tag{}, 0, "g", consumergroup.Commit{Offsets: []consumergroup.Offset{
		{Partition: consumergroup.Partition{Topic: gone - 1}, Offset: 3},
		{Partition: consumergroup.Partition{Topic: gone}, Offset: 3},
		{Partition: consumergroup.Partition{Topic: unknown}, Offset: 3},
	}}))
	if says := s.catalogue("g"); len(says.Gone) != 1 || says.Gone[0] != gone {
		t.Errorf("topics %v are said to be gone, want %d alone", says.Gone, gone)
	}
}

// countingLog counts proposals, and applies none.
type countingLog struct {
	Log
	proposals int
}

func (l *countingLog) Propose(func(command.Tag, api.Milliseconds) ([]byte, *api.Error), func(*api.Response)) {
	l.proposals++
}

// Each command with topics is followed by another check. One for a deleted group would thus repeat for ever.
func TestDeletedGroupGetsNoTopics(t *testing.T) {
	state, e := meta.Found(0, "c", "n1:1", []byte("0123456789abcdef"), 1<<20)
	if e != nil {
		t.Fatal(e)
	}
	data, e := meta.Encode(0, command.Tag{}, 0, &api.Request{Body: &api.Request_CreateTopic{CreateTopic: &api.CreateTopicRequest{Name: "t", Partitions: 1}}})
	if e != nil {
		t.Fatal(e)
	}
	state.Apply(data)
	log := &countingLog{}
	s := New(consumergroup.New(api.HighestLevel, 1<<20), Config{Cluster: around{state}, Log: log})
	s.topics.forget()
	offsets := []consumergroup.Offset{{Partition: consumergroup.Partition{Topic: state.LastTopic()}}}
	for _, name := range []string{"kept", "deleted"} {
		s.state.Apply(consumergroup.EncodeCommit(command.Tag{}, 0, name, consumergroup.Commit{Offsets: offsets}))
		s.topics.noteChange(name, false)
	}
	s.state.Apply(consumergroup.EncodeDelete(command.Tag{}, 0, "deleted"))
	if s.refreshTopics(); log.proposals != 1 {
		t.Errorf("%d proposals, want one for the group that is kept", log.proposals)
	}
}
