package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/disk"
)

// The raft groups of smallCluster.
const (
	firstShard api.GroupID = iota + 1
	secondShard
	firstPartition
	secondPartition
)

// smallCluster returns an oracle whose metadata has one node, two shards and the two partitions of topic t.
func smallCluster(t *testing.T) *Oracle {
	o := New(stoppedWorld{})
	state, _ := meta.Found(api.HighestLevel, "c", "a:1", []byte("1"), 0)
	o.group(api.MetaGroup).machine.reference = metaReference{state}
	o.applyToMeta(t, &api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 2})
	o.applyToMeta(t, &api.CreateTopicRequest{Name: "t", Partitions: 2})
	return o
}

func (o *Oracle) applyToMeta(t *testing.T, body api.RequestBody) {
	t.Helper()
	data, refusal := meta.Encode(api.HighestLevel, meta.Tag{}, 0, api.NewRequest(body))
	if refusal == nil {
		refusal = o.Meta().Apply(data).Response.GetError()
	}
	if refusal != nil {
		t.Fatal(refusal)
	}
}

func TestCommitDuringAPause(t *testing.T) {
	id := &api.CommitPause{Term: 2, Number: 1}
	granted := api.NewResponse(&api.PauseCommitsResponse{Pause: id})
	commit := transaction.Status{
		Marker: transaction.Producer{ID: 7}, Number: 1, Phase: transaction.PrepareCommit, Participants: []api.GroupID{firstPartition, secondPartition},
	}
	ask := func(o *Oracle, resume *api.CommitPause) {
		o.Sent("backup", "node", &api.Message{Body: &api.Message_Request{Request: api.NewRequest(&api.PauseCommitsRequest{
			Shard: &api.TopicRef{Name: api.GroupsTopic}, Resume: resume,
		})}})
	}
	answer := func(o *Oracle, r *api.Response) {
		o.Sent("node", "backup", &api.Message{Body: &api.Message_Response{Response: r}})
		o.Returned()
	}
	mark := func(o *Oracle, shard api.GroupID, index api.Index) {
		o.noteDecision(o.group(shard), commit)
		o.checkTransactions(o.group(firstPartition), &segment.Frame{Index: index, Count: 1}, effect{transaction: transactionID{7, 1}, marker: true, commit: true})
	}
	steps := map[rune]func(*Oracle){
		'P': func(o *Oracle) { ask(o, nil); answer(o, granted) },
		'R': func(o *Oracle) { ask(o, id) },
		'C': func(o *Oracle) { answer(o, granted) },
		'X': func(o *Oracle) { answer(o, &api.Response{Error: &api.Error{Code: api.Code_INVALID_TRANSACTION_STATE}}) },
		'm': func(o *Oracle) { mark(o, firstShard, 3) },
		'o': func(o *Oracle) { mark(o, secondShard, 3) },
		'u': func(o *Oracle) { mark(o, firstShard, 2) },
		'a': func(o *Oracle) { o.noteTornCommits(o.pauses.unbroken[0], []transaction.Status{commit}) },
	}
	for _, c := range []struct {
		what, steps string
		broken      bool
	}{
		{"a marker between the grant and the resume", "PmRC", true},
		{"a commit that has only one of its markers at the grant", "mPaRC", true},
		{"a commit that has no marker at the grant", "PaRC", false},
		{"a marker after the resume was sent", "PRmC", false},
		{"a pause that is not confirmed", "PmRX", false},
		{"a marker of another shard", "PoRC", false},
		{"a marker that a faulty disk may have hidden at the grant", "PuRC", false},
	} {
		o := smallCluster(t)
		o.group(firstPartition)
		o.hosts.order = []*host{{disk: &disk.Disk{}, unseen: map[api.GroupID]api.Index{firstPartition: 2}}}
		for _, step := range c.steps {
			steps[step](o)
		}
		if v := o.Violation(); c.broken != (v != nil) || c.broken && v.Name != BrokenPause {
			t.Errorf("%s: the violation is %+v", c.what, v)
		}
	}
}
