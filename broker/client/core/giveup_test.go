package core_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// changes returns, by name, functions that each start one kind of write operation on the client.
func (s *scene) changes() map[string]func(func(core.Result)) {
	c := s.client
	rule := []*api.Acl{{
		Principal: "User:a", Operation: api.Acl_READ, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW,
	}}
	user := &api.PutUserRequest{Name: "a", Create: true, Credential: &api.ScramCredential{}}
	at := []*api.GroupOffset{{Partition: &api.GroupPartition{TopicId: 1}, Offset: 1}}
	return map[string]func(func(core.Result)){
		"produce":        func(done func(core.Result)) { s.send(core.Idempotent, "a", done) },
		"plain":          func(done func(core.Result)) { s.send(core.Plain, "a", done) },
		"unacknowledged": func(done func(core.Result)) { s.send(core.Unacknowledged, "a", done) },
		"create": func(done func(core.Result)) {
			c.CreateTopic(&api.CreateTopicRequest{Name: "new", Partitions: 1}, 0, done)
		},
		"delete": func(done func(core.Result)) { c.DeleteTopic("t", 0, done) },
		"alter": func(done func(core.Result)) {
			c.AlterTopic("t", &api.AlterTopicRequest{Unset: []string{"retention.ms"}}, 0, done)
		},
		"add partitions": func(done func(core.Result)) { c.AddPartitions("t", 9, 0, done) },
		"delete records": func(done func(core.Result)) { c.DeleteRecords("t", 0, -1, 0, done) },
		"init producer":  func(done func(core.Result)) { c.InitProducer(0, 0, 0, done) },
		"move":           func(done func(core.Result)) { c.MoveReplica("t", 0, 1, 2, 0, done) },
		"elect":          func(done func(core.Result)) { c.ElectLeader("t", 0, 2, 0, done) },
		"remove node":    func(done func(core.Result)) { c.RemoveNode(2, 0, done) },
		"put user":       func(done func(core.Result)) { c.PutUser(user, 0, done) },
		"delete user":    func(done func(core.Result)) { c.DeleteUser("a", 0, done) },
		"create acls":    func(done func(core.Result)) { c.CreateAcls(rule, 0, done) },
		"delete acls":    func(done func(core.Result)) { c.DeleteAcls(rule, 0, done) },
		"commit": func(done func(core.Result)) {
			c.CommitOffsets(&api.CommitOffsetsRequest{Group: "g", Offsets: at}, 0, done)
		},
		"reset":        func(done func(core.Result)) { c.ResetOffsets("g", at, 0, done) },
		"delete group": func(done func(core.Result)) { c.DeleteGroup("g", 0, done) },
	}
}

// lookUpLeaders makes the client look up the topics and their leaders.
func (s *scene) lookUpLeaders() {
	s.world.createGroupsTopic()
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.expect(s.await(func(done func(core.Result)) { s.client.ListGroups(0, done) }), api.Code_OK, true)
}

// The caller cancels an operation with GiveUp while all nodes are down. The error must say that the
// operation had no effect (Definite), and the request must not be sent when the nodes are back. The
// test runs with and without cached leaders.
func TestGivenUpBeforeItWasSent(t *testing.T) {
	for _, known := range []bool{false, true} {
		for name := range newScene(t, core.Config{}).changes() {
			s := newScene(t, core.Config{})
			if known {
				s.lookUpLeaders()
			}
			s.world.setAllUp(false)
			s.run(env.Second)
			var results []core.Result
			s.changes()[name](func(r core.Result) { results = append(results, r) })
			o := s.client.Latest()
			s.run(env.Second)
			if known && name == "unacknowledged" {
				continue // with a cached leader, this produce has already been sent
			}
			o.GiveUp()
			s.run(0)
			if len(results) != 1 || results[0].Err == nil || !results[0].Definite {
				t.Errorf("%s, known %v: %+v", name, known, results)
			}
			s.requests = nil
			s.world.setAllUp(true)
			s.run(60 * env.Second)
			for _, q := range s.requests {
				if q.GetMetadata() == nil && q.GetInitProducer() == nil {
					t.Errorf("%s, known %v: sent later: %v", name, known, q)
				}
			}
		}
	}
}

// The caller cancels a sent operation with GiveUp. The client reports an unknown outcome, and does
// not retry.
func TestGivenUpUnderWay(t *testing.T) {
	for name := range newScene(t, core.Config{}).changes() {
		if name == "unacknowledged" {
			continue
		}
		s := newScene(t, core.Config{})
		s.lookUpLeaders()
		s.requests = nil
		var results []core.Result
		s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) { return nil, q.GetMetadata() == nil })
		s.changes()[name](func(r core.Result) { results = append(results, r) })
		o := s.client.Latest()
		s.run(env.Second)
		o.GiveUp()
		s.run(60 * env.Second)
		if len(results) != 1 || results[0].Err == nil || results[0].Definite {
			t.Errorf("%s: %+v", name, results)
		}
		sent := 0
		for _, q := range s.requests {
			if q.GetMetadata() == nil && (name == "init producer" || q.GetInitProducer() == nil) {
				sent++
			}
		}
		if sent != 1 {
			t.Errorf("%s: %d attempts", name, sent)
		}
	}
}

// Three records wait in a batch, because the partition has no leader, and one of them is cancelled
// with GiveUp. The other two are appended later, with the same producer id and without a gap in the
// sequence.
func TestGivenUpInABatch(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	leader := s.world.route("t", 0).leader
	s.world.route("t", 0).lead(0)
	results := map[string]core.Result{}
	var second core.Operation
	for _, v := range []string{"1", "2", "3"} {
		s.send(core.Idempotent, v, func(r core.Result) { results[v] = r })
		if o := s.client.Latest(); v == "2" {
			second = o
		}
	}
	s.run(env.Second)
	for s.requests = nil; !slices.ContainsFunc(s.requests, isProduce); {
		s.run(env.Millisecond)
	}
	s.run(3 * env.Millisecond) // the refusal arrives, so no attempt is under way
	second.GiveUp()
	s.run(2 * env.Second)
	s.expect(results["2"], api.Code_NOT_LEADER, true)
	s.world.route("t", 0).lead(leader)
	s.run(10 * env.Second)
	if s.log() != "0 1 3 " || len(results) != 3 {
		t.Error(s.log(), results)
	}
	last, err := batch.Parse(s.requests[len(s.requests)-1].GetProduce().Batch)
	if err != nil || last.Sequence != 1 || last.Epoch != 0 {
		t.Errorf("%+v, %v", last, err)
	}
}
