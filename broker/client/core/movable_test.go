package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// produceAnywhere produces a record with a timeout of a second. The record may go to any partition,
// but preferably to 0.
func (s *scene) produceAnywhere() core.Result {
	s.Helper()
	var results []core.Result
	s.client.Produce("t", 0, []batch.Record{{Value: []byte("a")}}, core.ProduceOptions{Anywhere: true, Timeout: env.Second}, func(r core.Result) {
		results = append(results, r)
	})
	s.run(env.Second + 20*env.Millisecond)
	if len(results) != 1 {
		s.Fatalf("%d results", len(results))
	}
	return results[0]
}

// If the preferred partition has any kind of trouble, a record that may go to any partition goes to
// another partition. A record that must go to the preferred partition waits.
func TestAnywhere(t *testing.T) {
	for name, trouble := range map[string]func(*scene){
		"no leader":     func(s *scene) { s.world.route("t", 0).lead(0) },
		"a dead leader": func(s *scene) { s.world.setUp(s.world.route("t", 0).leader, false) },
		"a full disk": func(s *scene) {
			s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
				return errorResponse(api.Code_STORAGE_FULL), isProduce(q) && q.GetProduce().Partition == 0
			})
		},
		"a silent leader": func(s *scene) {
			s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
				return nil, isProduce(q) && q.GetProduce().Partition == 0
			})
			s.send(core.Idempotent, "x", func(core.Result) {})
			s.run(3 * env.Second)
		},
		"fewer partitions": func(s *scene) {
			s.world.deleteTopic("t")
			s.world.createTopic("t", 3)
			s.world.route("t", 0).lead(0)
		},
	} {
		for _, known := range []bool{false, true} {
			s := newScene(t, core.Config{})
			if known {
				s.expect(s.produceAnywhere(), api.Code_OK, true)
			}
			s.world.meta = 3
			trouble(s)
			s.run(env.Second)
			for range 4 {
				r := s.produceAnywhere()
				if s.expect(r, api.Code_OK, true); r.Partition == 0 {
					t.Errorf("%s, known %v: went to partition 0", name, known)
				}
			}
			r := s.await(func(done func(core.Result)) {
				s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Timeout: env.Second}, done)
			})
			if r.Err == nil || r.Partition != 0 {
				t.Errorf("%s, known %v: a record for partition 0 ends with %+v", name, known, r)
			}
		}
	}
}
