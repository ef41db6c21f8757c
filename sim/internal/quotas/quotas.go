// Package quotas gives clients quotas for a while, and judges on the wire that nodes hold them to these,
// and hold nobody else back. The judge chooses each quota and counts its bytes without the broker's code.
package quotas

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

const (
	// anonymous is the user of all simulated clients.
	anonymous = "ANONYMOUS"
	// ampleRate is that of quotas that name no client id, because they also apply to the simulator's own
	// clients. They still matter, because they take precedence over others.
	ampleRate = 1 << 40
	maxAtOnce = 100
)

// Quotas carries out the fault plan.Quota, and Plan.Crowd.
type Quotas struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	admin   cluster.Admin
	// until is when the last fault ends. It is 0 before the first.
	until env.Time
	// crowded: RunCrowd has begun. Its quota stays to the end of the run.
	crowded bool
	periods map[env.Endpoint]*period
	asked   map[testbed.RequestKey]transfer
}

// New returns an operator who has set no quota yet.
func New(run *testbed.Run, c *cluster.Cluster, admin cluster.Admin) *Quotas {
	return &Quotas{run: run, cluster: c, admin: admin, periods: make(map[env.Endpoint]*period), asked: make(map[testbed.RequestKey]transfer)}
}

// Set carries out a fault.
func (k *Quotas) Set(f *plan.Fault) bool {
	s := prng.New(k.run.Plan.Seed).Split(fmt.Sprint(f.Kind, " ", f.Number))
	changes := []*api.Quota{draw(s, "", ampleRate)}
	for _, c := range k.run.Plan.Clients() {
		if c.Kind != plan.KafkaConsole {
			changes = append(changes, draw(s, c.Name(), f.Strength), draw(s, c.Name(), f.Strength))
		}
	}
	k.until = max(k.until, k.run.World.Agenda.Now()+env.Time(f.Length)*env.Millisecond)
	k.run.LogFault(f, "", histories.Point)
	k.alter(changes)
	return true
}

func draw(s *prng.Stream, clientID string, rate int64) *api.Quota {
	q := &api.Quota{ClientId: clientID, User: []string{"", "", anonymous, "other"}[s.Below(4)]}
	q.DefaultUser = q.User == "" && s.Chance(1, 2)
	q.DefaultClientId = clientID == "" && (q.User == "" && !q.DefaultUser || s.Chance(1, 2))
	for _, field := range []**int64{&q.ProducerByteRate, &q.ConsumerByteRate} {
		if s.Chance(3, 4) {
			*field = new(rate * s.Below(4))
		}
	}
	return q
}

// Lift removes all quotas unless a fault lasts. It is called regularly, because a request may fail or
// arrive late, and a recovery may bring quotas back. A user's program keeps the quotas that it sets.
func (k *Quotas) Lift() {
	m := k.run.Oracle.Meta()
	if m == nil || k.crowded || k.run.Program != nil && k.until == 0 || k.run.World.Agenda.Now() < k.until && !k.run.Healed() {
		return
	}
	changes := m.Quotas().Messages()
	for _, q := range changes {
		q.ProducerByteRate, q.ConsumerByteRate = new(int64(0)), new(int64(0))
	}
	k.alter(changes)
}

func (k *Quotas) alter(changes []*api.Quota) {
	for some := range slices.Chunk(changes, maxAtOnce) {
		k.admin.Do(func(c *core.Client) { c.AlterQuotas(some, env.Second, func(core.Result) {}) })
	}
}
