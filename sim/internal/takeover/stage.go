package takeover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

const (
	attemptTimeout = 3 * env.Second
	retryPause     = 100 * env.Millisecond
)

// stage starts and stops nodes, and sends them one request at a time. Once the run has failed, its
// methods return at once.
type stage struct {
	// struckAt is the time of the latest setback.
	struckAt env.Time
	run      *testbed.Run
	// asked are the nodes that get requests, the next one first.
	asked  []*cluster.Node
	client *client
	// stepped is called after each event.
	stepped func()
}

func newStage(run *testbed.Run, nodes []*cluster.Node, stepped func()) *stage {
	s := &stage{run: run, asked: slices.Clone(nodes), stepped: stepped}
	run.ClientHost("rescuer").Start(func(p world.Place) env.Process {
		s.client = &client{network: p.Network}
		return s.client
	})
	return s
}

func (s *stage) start(nodes ...*cluster.Node) {
	if s.run.Over() {
		return
	}
	for _, n := range nodes {
		n.Boot()
	}
}

func (s *stage) crash(nodes ...*cluster.Node) {
	if s.run.Over() {
		return
	}
	for _, n := range nodes {
		s.run.LogEvent(string(n.Host.Name), recording.LosesPower)
		n.Crash(disk.Crash{Lose: 100})
	}
}

func (s *stage) restart(n *cluster.Node) {
	s.crash(n)
	s.start(n)
}

func (s *stage) until(limit env.Time, done func() bool) bool {
	return s.run.Until(limit, func() bool {
		s.stepped()
		return done()
	})
}

func (s *stage) sleep(d env.Time) {
	s.run.World.Agenda.After(d, func() {})
	s.until(d, func() bool { return false })
}

// await fails the run unless a condition comes true in time. That time begins again with each setback, because a
// survivor that restarts waits for the leases again. A recovery gets only a few setbacks.
func (s *stage) await(what string, done func() bool) {
	for began := s.run.World.Agenda.Now(); !s.run.Over() && !done(); s.sleep(retryPause) {
		if s.run.World.Agenda.Now() > max(began, s.struckAt)+s.run.Liveness() {
			s.run.Fail(disaster.RecoveryFailed, "no %s after %d ms; the last error was %v", what, s.run.Plan.Liveness, s.client.answer.GetError())
		}
	}
}

// ask sends a request to the nodes in turn, until one gives an answer that a retry would not change.
func (s *stage) ask(body api.RequestBody) *api.Response {
	q, c := api.NewRequest(body), s.client
	s.await("answer to "+q.Kind(), func() bool {
		for range s.asked {
			if s.attempt(s.asked[0], q) && !c.answer.GetError().GetCode().Retriable() {
				return true
			}
			s.asked = append(s.asked[1:], s.asked[0])
		}
		return false
	})
	return c.answer
}

// attempt sends a request once, and reports whether an answer has come.
func (s *stage) attempt(to *cluster.Node, q *api.Request) bool {
	if !to.Host.Up() {
		return false
	}
	c := s.client
	c.awaited, c.answer = c.send(to.Host.Address, q), nil
	return s.until(attemptTimeout, func() bool { return c.answer != nil })
}

// must is like ask, but an error fails the run.
func (s *stage) must(body api.RequestBody) *api.Response { return s.demand(body, s.ask(body)) }

// demand fails the run if the answer to a request is an error.
func (s *stage) demand(body api.RequestBody, r *api.Response) *api.Response {
	if r.GetError() != nil {
		s.run.LogStep(fmt.Sprintf("%s answers %s with %v", namesOf(s.asked[0]), api.NewRequest(body).Kind(), r.Error.Code))
		s.run.Fail(disaster.RecoveryFailed, "%s is refused: %v", api.NewRequest(body).Kind(), r.GetError())
	}
	return r
}

// post sends a request once, and ignores the answer.
func (s *stage) post(to *cluster.Node, body api.RequestBody) {
	s.client.send(to.Host.Address, api.NewRequest(body))
}

func hostsOf(nodes ...*cluster.Node) (hosts []string) {
	for _, n := range nodes {
		hosts = append(hosts, string(n.Host.Name))
	}
	return hosts
}

func namesOf(nodes ...*cluster.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, recording.Name(n.Host.Name))
	}
	return strings.Join(names, ", ")
}

// client is an env.Process that keeps the answer to one request.
type client struct {
	network       env.Network
	last, awaited uint64
	answer        *api.Response
}

func (c *client) send(to env.Endpoint, q *api.Request) (id uint64) {
	c.last++
	q.Id = c.last
	c.network.Send(to, &api.Message{Body: &api.Message_Request{Request: q}})
	return q.Id
}

func (c *client) Receive(_ env.Endpoint, m *api.Message) {
	if m.GetResponse().GetId() == c.awaited {
		c.answer = m.GetResponse()
	}
}

func (c *client) Lost(env.Endpoint)                        {}
func (c *client) Wake()                                    {}
func (c *client) Flush()                                   {}
func (c *client) Synced(env.Ticket, error)                 {}
func (c *client) Loaded(env.Ticket, []byte, error)         {}
func (c *client) Listed(env.Ticket, []env.FileInfo, error) {}
