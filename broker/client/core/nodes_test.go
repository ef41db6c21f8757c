package core_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Nodes can be replaced without the client seeing any error, so the client regularly asks for the
// list of nodes. With traffic, it asks a node that has just answered. Without traffic, it asks any
// node, and less often.
func TestNodesAreKept(t *testing.T) {
	for _, work := range []func(s *scene, done func(core.Result)){
		func(s *scene, done func(core.Result)) { s.send(core.Idempotent, "a", done) },
		func(s *scene, done func(core.Result)) { s.client.Fetch("t", 0, 0, core.FetchOptions{}, done) },
	} {
		s := newScene(t, core.Config{})
		s.world.route("t", 0).lead(2)
		var asked []api.NodeID
		s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
			if isLookUp(q) {
				asked = append(asked, id)
			}
			return nil, false
		})
		for range 3 {
			var result core.Result
			work(s, func(r core.Result) { result = r })
			s.run(7 * env.Second)
			s.expect(result, api.Code_OK, true)
		}
		// Three operations, 7 s apart, cause two refreshes at the leader, node 2. The first
		// operation causes none, because the client has just looked up the topic.
		if !slices.Equal(asked, []api.NodeID{2, 2}) {
			t.Errorf("nodes asked: %v, want the leader twice", asked)
		}
		asked = nil
		if s.run(60 * env.Second); len(asked) < 3 || len(asked) > 6 {
			t.Errorf("asked %d times in a minute without work", len(asked))
		}
	}
}

// An idle client still finds its cluster after all nodes were replaced, one by one.
func TestIdleClientKeepsUp(t *testing.T) {
	for _, topics := range [][]string{{"t"}, {api.GroupsTopic}, {}} {
		s := newScene(t, core.Config{})
		for _, name := range topics {
			s.succeeds(s.await(func(done func(core.Result)) {
				if name == api.GroupsTopic {
					s.client.ListGroups(0, done)
				} else {
					s.client.ListOffsets(name, 0, api.OffsetSpec_LATEST, 0, done)
				}
			}))
		}
		for _, id := range s.world.members() {
			s.run(30 * env.Second)
			s.world.replace(id, false)
		}
		s.run(30 * env.Second)
		s.expect(s.await(func(done func(core.Result)) {
			s.client.Metadata(&api.MetadataRequest{}, 5*env.Second, done)
		}), api.Code_OK, true)
	}
}

// A removed node still runs and answers with old metadata. An idle client may ask that node, but it
// also asks others. So it learns of the new nodes before all the old ones are replaced.
func TestIdleClientAsksNotOneNodeAlone(t *testing.T) {
	for removed := api.NodeID(1); removed <= 3; removed++ {
		s := newScene(t, core.Config{})
		s.expect(s.await(func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) }), api.Code_OK, true)
		s.world.replace(removed, true)
		for _, id := range []api.NodeID{removed%3 + 1, (removed+1)%3 + 1} {
			s.run(60 * env.Second)
			s.world.replace(id, false)
		}
		s.expect(s.await(func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) }), api.Code_OK, true)
	}
}

// A topic is deleted, and its former nodes no longer answer. A client that knows the topic learns
// from other nodes that the topic is gone.
func TestDeletedTopicIsForgottenWithoutItsNodes(t *testing.T) {
	s := newScene(t, core.Config{})
	list := func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) }
	s.expect(s.await(list), api.Code_OK, true)
	s.world.deleteTopic("t")
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return errorResponse(api.Code_DISCONNECTED), q.GetListOffsets() != nil
	})
	s.expect(s.await(list), api.Code_UNKNOWN_TOPIC_OR_PARTITION, true)
}

// A removed node still runs and names a leader that is gone. A client that asks it first still
// finds the cluster.
func TestRemovedNodeTrapsNobody(t *testing.T) {
	works := []func(s *scene, done func(core.Result)){
		func(s *scene, done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) },
		func(s *scene, done func(core.Result)) {
			s.client.Metadata(&api.MetadataRequest{Linearizable: true}, 0, done)
		},
		func(s *scene, done func(core.Result)) { s.send(core.Idempotent, "a", done) },
	}
	for removed := api.NodeID(1); removed <= 3; removed++ {
		for _, work := range works {
			s := newScene(t, core.Config{})
			s.strand(removed, removed%3+1, (removed+1)%3+1)
			s.expect(s.await(func(done func(core.Result)) { work(s, done) }), api.Code_OK, true)
		}
	}
}

// A partition's leader is replaced by a new node. The client then looks up another topic, and the
// answer no longer lists the old leader. After that, the other two replicas are replaced, too. The
// client still finds the partition.
func TestPartitionThatMovedAwayIsFound(t *testing.T) {
	for _, work := range []func(s *scene, done func(core.Result)){
		func(s *scene, done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) },
		func(s *scene, done func(core.Result)) { s.client.Fetch("t", 0, 0, core.FetchOptions{}, done) },
		func(s *scene, done func(core.Result)) { s.send(core.Idempotent, "a", done) },
	} {
		s := newScene(t, core.Config{})
		s.world.createTopic("u", 1)
		s.world.route("t", 0).lead(2)
		s.expect(s.await(func(done func(core.Result)) { work(s, done) }), api.Code_OK, true)
		s.world.replace(2, false)
		s.expect(s.await(func(done func(core.Result)) {
			s.client.ListOffsets("u", 0, api.OffsetSpec_LATEST, 0, done)
		}), api.Code_OK, true)
		s.world.replace(1, false)
		s.world.replace(3, false)
		s.expect(s.await(func(done func(core.Result)) { work(s, done) }), api.Code_OK, true)
	}
}

// A producer with acks=0 never gets a NOT_LEADER response. It must still find a partition's new
// leader, even while a removed node keeps running and serves stale metadata.
func TestUnacknowledgedFollowsItsLeader(t *testing.T) {
	for removed := api.NodeID(1); removed <= 3; removed++ {
		s := newScene(t, core.Config{})
		leader := removed%3 + 1
		s.world.route("t", 0).lead(leader)
		s.send(core.Unacknowledged, "before", func(core.Result) {})
		s.run(env.Second)
		s.world.replace(removed, true)
		s.world.replace(leader, false)
		for range 60 {
			s.send(core.Unacknowledged, "lost", func(core.Result) {})
			s.run(env.Second)
		}
		s.send(core.Unacknowledged, "after", func(core.Result) {})
		s.run(env.Second)
		if log := s.log(); !strings.HasSuffix(log, "after ") {
			t.Errorf("node %d removed: %s", removed, log)
		}
	}
}

// A stale node gives the same address for several ids. The client tries that address once, not
// several times in a row.
func TestAddressWithManyIDs(t *testing.T) {
	for stale := api.NodeID(1); stale <= 3; stale++ {
		s := newScene(t, core.Config{})
		dead, live := stale%3+1, (stale+1)%3+1
		s.world.meta = live
		s.world.route("t", 0).lead(dead)
		list := func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, done) }
		s.expect(s.await(list), api.Code_OK, true)
		s.world.route("t", 0).lead(live)
		s.world.setUp(dead, false)
		told := &api.MetadataResponse{Topics: []*api.TopicInfo{{Name: "t", Id: uint64(s.world.topicID("t")), Partitions: []*api.PartitionInfo{
			{Replicas: []*api.ReplicaInfo{{Node: uint64(dead)}}},
		}}}}
		for id := range uint64(3) {
			told.Nodes = append(told.Nodes, &api.NodeInfo{Id: id + 1, Address: string(address(stale))})
		}
		s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
			switch {
			case id != stale:
				return nil, false
			case isLookUp(q):
				return api.NewResponse(told), true
			case q.GetMetadata() != nil:
				return errorResponse(api.Code_META_UNAVAILABLE), true
			}
			return errorResponse(api.Code_NOT_LEADER), true
		})
		s.expect(s.await(list), api.Code_OK, true)
	}
}

// A node answers NOT_LEADER with the address of a leader, but without its node id. The client must
// not remember that address as the leader's.
func TestAddressOfNobody(t *testing.T) {
	s := newScene(t, core.Config{})
	s.world.setUp(3, false)
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return &api.Response{Error: &api.Error{Code: api.Code_NOT_LEADER, LeaderAddress: string(s.world.endpoints()[2])}}, len(s.requests) == 1
	})
	s.expect(s.await(func(done func(core.Result)) { s.client.InitProducer(0, 0, 0, done) }), api.Code_OK, true)
	before := len(s.requests)
	s.expect(s.await(func(done func(core.Result)) { s.client.InitProducer(0, 0, 0, done) }), api.Code_OK, true)
	if asked := len(s.requests) - before; asked > 2 {
		t.Errorf("asked %d times", asked)
	}
}

// strand sets up three nodes: "live" leads every raft group, "gone" is unreachable, and "removed"
// answers from stale metadata that names "gone" as the leader.
func (s *scene) strand(removed, gone, live api.NodeID) {
	s.world.meta = live
	s.world.leadAll("t", live)
	was := &api.PartitionInfo{Leader: uint64(gone), Replicas: []*api.ReplicaInfo{{Node: uint64(gone), Replica: 1}}}
	stale := &api.MetadataResponse{MetaLeader: uint64(gone), Topics: []*api.TopicInfo{
		{Name: "t", Id: uint64(s.world.topicID("t")), Partitions: []*api.PartitionInfo{was}},
	}}
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		switch {
		case id == live:
			return nil, false
		case id == gone:
			return errorResponse(api.Code_DISCONNECTED), true
		case isLookUp(q):
			return api.NewResponse(stale), true
		}
		return &api.Response{Error: &api.Error{Code: api.Code_NOT_LEADER, LeaderId: uint64(gone), LeaderAddress: string(address(gone))}}, true
	})
}

// The leader of meta falls silent. The retry goes to another node, whichever one the client draws.
func TestSilentNodeIsNotAskedTwice(t *testing.T) {
	s := newScene(t, core.Config{})
	for round := range 30 {
		s.world.meta = api.NodeID(round%3 + 1)
		s.expect(s.await(func(done func(core.Result)) { s.client.Metadata(&api.MetadataRequest{}, 0, done) }), api.Code_OK, true)
		var asked []api.NodeID
		s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
			if q.GetInitProducer() == nil {
				return nil, false
			}
			asked = append(asked, id)
			return errorResponse(api.Code_TIMED_OUT), len(asked) == 1
		})
		s.expect(s.await(func(done func(core.Result)) { s.client.InitProducer(0, 0, 0, done) }), api.Code_OK, true)
		if asked[0] == asked[1] {
			t.Fatalf("round %d: nodes asked: %v", round, asked)
		}
	}
}
