package broker

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// A proposal is answered when its own entry is applied. An entry from another node, or from this
// node before a restart, may have the same proposal number (Tag.Number). Such an entry does not
// answer the proposal.
func TestAnswerGoesByOriginAndNumber(t *testing.T) {
	answered := 0
	g := &group{waiting: map[command.Tag]func(*api.Response){{Origin: 1, Number: 7}: func(*api.Response) { answered++ }}}
	response := func() *api.Response { return &api.Response{} }
	g.finish(command.Tag{Origin: 2, Number: 7}, response)
	g.finish(command.Tag{Origin: 1, Number: 8}, response)
	if answered != 0 {
		t.Fatal("a proposal is answered by an entry that is not its own")
	}
	g.finish(command.Tag{Origin: 1, Number: 7}, response)
	g.finish(command.Tag{Origin: 1, Number: 7}, response)
	if answered != 1 {
		t.Fatalf("a proposal is answered %d times", answered)
	}
}

// Within one burst of events, a replica is elected, takes a proposal and loses the leadership. Its
// node never notices that it led, but must still answer the proposal.
func TestProposalOfUnseenLeadership(t *testing.T) {
	var answer *api.Response
	h := assemble(&self{clock: &nodeClock{}}, World{Random: prng.New(1), Trace: trace.Discard}).host
	g := &group{host: h, machine: h.meta, replica: &replica.Replica{}, waiting: map[command.Tag]func(*api.Response){{Number: 1}: func(r *api.Response) { answer = r }}}
	h.local.groups[api.MetaGroup] = g
	h.Changed(g.replica)
	if answer.GetError().GetCode() != api.Code_LEADERSHIP_LOST {
		t.Errorf("it is answered %v", answer)
	}
}
