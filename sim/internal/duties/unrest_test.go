package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestLeaderThatKeepsChanging(t *testing.T) {
	s := newScene(t)
	r := s.readReplicas()[1]
	elect := func() {
		r.Term++
		s.checkUnrest(r)
	}
	s.look(1+maxChanges, elect)
	s.ask(&api.ElectLeaderRequest{})
	s.look(1+maxChanges, elect)
	s.expect("with a command in between", "")

	// A node's own command is no cause.
	s.noteCause("n2:1", api.NewRequest(&api.ElectLeaderRequest{}))
	s.look(1, elect)
	s.expect("after one more election", Restless)
}

func TestLeaderThatKeepsWriting(t *testing.T) {
	s := newScene(t)
	r := s.readReplicas()[1]
	r.earlier = r.committed - 1
	s.look(maxOwnWrites, func() { s.checkUnrest(r) })
	s.ask(&api.ProduceRequest{Topic: &api.TopicRef{Name: "t"}})
	s.look(maxOwnWrites, func() { s.checkUnrest(r) })
	s.expect("with a produce in between", "")
	s.ask(&api.FetchRequest{Topic: &api.TopicRef{Name: "t"}})
	s.look(1, func() { s.checkUnrest(r) })
	s.expect("after one more entry", Restless)
}
