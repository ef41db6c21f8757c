package adversary

import (
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// echo is the state of the faults of kind plan.LateRequests.
type echo struct {
	until  env.Time
	random *prng.Stream
}

// RepeatRequests carries out a fault of kind plan.LateRequests.
func (a *Adversary) RepeatRequests(f *plan.Fault) bool {
	a.run.LogFault(f, string(a.client().host.Name), histories.Point)
	a.echo.until = max(a.echo.until, a.run.World.Agenda.Now()+env.Time(f.Length)*env.Millisecond)
	a.echo.random = prng.New(prng.Hash(a.run.Plan.Seed, prng.HashString(string(f.Kind)), uint64(f.Number)))
	return true
}

// repeatLater sends a request between a coordinator and a participant again, up to a second later.
// That is what remains of an attempt that its sender has given up. The network's own duplicates come
// too soon to meet the next transaction.
func (a *Adversary) repeatLater(to env.Endpoint, q *api.Request) {
	if a.run.World.Agenda.Now() >= a.echo.until || q.GetWriteMarker() == nil && q.GetEnlist() == nil {
		return
	}
	if s := a.echo.random; s.Chance(1, 2) {
		late, delay := proto.CloneOf(q), s.Below(int64(env.Second)>>s.Below(7))
		a.run.BeforeHeal(env.Time(delay), func() { a.client().ask(to, late, func(*api.Response) {}) })
	}
}
