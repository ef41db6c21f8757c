package core_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// fates lists the ways in which a node may treat a request; see applyFate. "act" means that the
// node executes the request. "answer" is listed three times to make it more likely.
var fates = []string{"answer", "answer", "answer", "refuse", "lose", "act and lose", "doubt", "act and doubt", "act late", "cut", "act and cut"}

// TestScripts runs a client with random events, which the library rapid chooses. If a run fails,
// rapid looks for a shorter script that also fails.
func TestScripts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newStory(t, 1)
		s.narrow = rapid.Bool().Draw(t, "narrow")
		peace := false
		s.world.script = func(id api.NodeID, q *api.Request) (*api.Response, bool) {
			if peace {
				return nil, false
			}
			return s.applyFate(rapid.SampledFrom(fates).Draw(t, "fate"), id, q)
		}
		t.Repeat(map[string]func(*rapid.T){
			"produce":   func(*rapid.T) { s.produce(); s.client.Flush() },
			"other":     func(*rapid.T) { s.startOtherOperation(); s.client.Flush() },
			"elsewhere": func(*rapid.T) { s.useNewTopic(); s.client.Flush() },
			"pass": func(t *rapid.T) {
				s.world.run(env.Time(rapid.IntRange(1, 3000).Draw(t, "ms")) * env.Millisecond)
			},
			"lead": func(t *rapid.T) {
				p := s.world.route("t0", 0)
				p.lead(rapid.SampledFrom(append([]api.NodeID{0}, p.replicas...)).Draw(t, "node"))
			},
			"node": func(t *rapid.T) {
				s.world.setUp(rapid.SampledFrom(s.world.members()).Draw(t, "node"), rapid.Bool().Draw(t, "up"))
			},
			"replace": func(*rapid.T) { s.replace() },
			"again":   func(*rapid.T) { s.recreate("t0") },
		})
		peace = true
		s.heal()
		s.client.Flush()
		s.world.run(60 * env.Second)
		s.goOn()
		s.judge(t, &tally{})
	})
}

// applyFate injects the named fault into a node's handling of a request. In the names, "act" means
// that the node executes the request, "lose" that no answer comes, and "doubt" that the answer
// leaves the outcome open. It returns the response, and false if the node is to answer as usual.
func (s *story) applyFate(fate string, id api.NodeID, q *api.Request) (*api.Response, bool) {
	w := s.world
	switch fate {
	case "refuse":
		return errorResponse(api.Code_OVERLOADED), true
	case "lose":
		return nil, true
	case "act and lose":
		w.act(id, q)
		return nil, true
	case "doubt":
		return doubtful(q), true
	case "act and doubt":
		if r := w.answer(id, q); r != nil && r.Error != nil {
			return r, true
		}
		return doubtful(q), true
	case "act late":
		w.at(w.now()+4*env.Second, func() { w.act(id, q) })
		return doubtful(q), true
	case "cut":
		w.cut(id)
		return nil, true
	case "act and cut":
		w.act(id, q)
		w.cut(id)
		return nil, true
	}
	return nil, false
}

// doubtful returns an error response that leaves the client unsure whether q took effect. It
// returns nil if q is read-only.
func doubtful(q *api.Request) *api.Response {
	if isChange(q) {
		return errorResponse(api.Code_LEADERSHIP_LOST)
	}
	return nil
}
