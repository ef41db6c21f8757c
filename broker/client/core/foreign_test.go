package core_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// A node has lost its data and founds another cluster at its old address. Clients of the old
// cluster notice that, and use other nodes.
func TestOtherClusterAtAnAddress(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.world.setForeign(1, newBackend(t, 2))
	s.world.meta = 2
	s.world.leadAll("t", 3)
	s.expect(s.produce(core.Idempotent, "1"), api.Code_OK, true)
	s.expect(s.produce(core.Plain, "2"), api.Code_OK, true)
	s.expect(s.await(func(done func(core.Result)) {
		s.client.CreateTopic(&api.CreateTopicRequest{Name: "new", Partitions: 1}, 0, done)
	}), api.Code_OK, true)
	if s.log() != "0 1 2 " {
		t.Error(s.log())
	}
	for _, q := range s.requests[1:] {
		if q.ClusterId != s.world.clusterID() {
			t.Errorf("a request names cluster %q: %v", q.ClusterId, q)
		}
	}
}

// The client ignores metadata of another cluster, even from a node of an older release that does
// not check the request's cluster id.
func TestMetadataOfAnotherCluster(t *testing.T) {
	for _, old := range []bool{false, true} {
		s := newScene(t, core.Config{})
		s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
		s.world.setForeign(1, newBackend(t, 2))
		s.world.proxies[0].old = old
		for range 5 {
			r := s.await(func(done func(core.Result)) { s.client.Metadata(&api.MetadataRequest{}, 0, done) })
			if m := r.Response.GetMetadata(); r.Err != nil || m.ClusterId != s.world.clusterID() || len(m.Topics) != 1 {
				t.Errorf("old %v: %v, %v", old, m, r.Err)
			}
		}
	}
}

// If only nodes of another cluster answer, an operation ends immediately, and its error names both
// clusters.
func TestOnlyOtherClusters(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	other := newBackend(t, 2)
	for id := range api.NodeID(3) {
		s.world.setForeign(id+1, other)
	}
	s.run(env.Second)
	for name, change := range s.changes() {
		if name == "unacknowledged" {
			continue
		}
		began := s.world.now()
		var ended env.Time
		r := s.await(func(done func(core.Result)) { change(func(r core.Result) { ended = s.world.now(); done(r) }) })
		s.expect(r, api.Code_WRONG_CLUSTER, true)
		if ended-began > 5*env.Second {
			t.Errorf("%s took %d ms", name, (ended-began)/env.Millisecond)
		}
		for _, part := range []string{s.world.clusterID(), other.clusterID(), "node-", "make a new client"} {
			if !strings.Contains(r.Err.GetMessage(), part) {
				t.Errorf("%s: %q does not name %q", name, r.Err.GetMessage(), part)
			}
		}
	}
}

// One node now belongs to another cluster, and the others do not run. The client waits for the
// others until the operation's deadline, because they may come back. Then the error names the
// address at which the other cluster answers.
func TestOtherClusterBesideTheDead(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.world.setForeign(1, newBackend(t, 2))
	s.world.setUp(2, false)
	s.world.setUp(3, false)
	s.run(env.Second)
	r := s.produce(core.Idempotent, "1")
	if r.Err == nil || !r.Definite || !strings.Contains(r.Err.Message, "node-1:9000") || !strings.Contains(r.Err.Message, s.world.clusterID()) {
		t.Errorf("%+v", r)
	}
	s.world.at(s.world.now()+5*env.Second, func() { s.world.setForeign(1, nil) })
	s.expect(s.produce(core.Idempotent, "2"), api.Code_OK, true)
}

// A look-up, or a request for a producer id, may run out of time just after an answer of another cluster.
// Records with more time must still wait for their own cluster.
func TestRecordsOutlastAnotherClustersAnswers(t *testing.T) {
	for name, prepare := range map[string]func(*scene, func(core.Result)){
		"look-up":     func(s *scene, done func(core.Result)) { s.client.Metadata(&api.MetadataRequest{}, 0, done) },
		"producer id": func(s *scene, done func(core.Result)) { s.send(core.Plain, "0", done) },
	} {
		s := newScene(t, core.Config{OperationTimeout: 300 * env.Millisecond})
		s.expect(s.await(func(done func(core.Result)) { prepare(s, done) }), api.Code_OK, true)
		over := s.world.now() + 20*env.Second
		s.script(func(id api.NodeID, _ *api.Request) (*api.Response, bool) {
			if id == 1 {
				return errorResponse(api.Code_WRONG_CLUSTER), s.world.now() < over
			}
			return errorResponse(api.Code_NOT_READY), s.world.now() < over
		})
		r := s.await(func(done func(core.Result)) {
			s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Timeout: 50 * env.Second}, done)
		})
		if r.Err != nil {
			t.Errorf("%s: %v", name, r.Err)
		}
	}
}

// The client learns its cluster id from the first successful response, even from one to
// CreateTopic. All later requests must carry that id, also after node 1 has moved to another
// cluster.
func TestFirstAnswerBinds(t *testing.T) {
	s := newScene(t, core.Config{})
	create := func(name string) core.Result {
		return s.await(func(done func(core.Result)) {
			s.client.CreateTopic(&api.CreateTopicRequest{Name: name, Partitions: 1}, 0, done)
		})
	}
	s.expect(create("a"), api.Code_OK, true)
	s.world.setForeign(1, newBackend(t, 2))
	s.world.meta = 2
	s.run(env.Second)
	before := len(s.requests)
	s.expect(create("b"), api.Code_OK, true)
	for _, q := range s.requests[before:] {
		if q.ClusterId != s.world.clusterID() {
			t.Errorf("a request names cluster %q: %v", q.ClusterId, q)
		}
	}
}

func TestMetadataWithoutTheNamedTopicIsAskedForAgain(t *testing.T) {
	s := newScene(t, core.Config{})
	empty := api.NewResponse(&api.MetadataResponse{ClusterId: s.world.clusterID()})
	s.script(answerFirst(func(q *api.Request) bool { return q.GetMetadata() != nil }, empty))
	r := s.await(func(done func(core.Result)) {
		s.client.Metadata(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: "t"}}}, 0, done)
	})
	if len(r.Response.GetMetadata().GetTopics()) != 1 || r.Attempts != 2 {
		t.Errorf("%v, %v after %d attempts", r.Response, r.Err, r.Attempts)
	}
}
