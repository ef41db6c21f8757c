package quotas

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// WrongThrottle: a client got more than its quota allows, or was throttled without one.
const WrongThrottle oracle.Name = "wrong-throttle"

const (
	// savedTime is how much unused time an account may save, by docs/guides/quotas.md.
	savedTime = 500 * env.Millisecond
	// mutedTime is how long a Kafka connection in debt is held back at least.
	mutedTime = 5 * env.Second
	// raisedPauseMs pays for over 50 MB at plan.RaisedQuota, which is more than a client's requests under way.
	raisedPauseMs = 50
	// maxTransfers limits how far the judge looks back in an account.
	maxTransfers = 128
)

// period is a time in which a node's process has the same quotas.
type period struct {
	node   *cluster.Node
	lasts  func() bool
	quotas []*api.Quota
	// served has the latest transfers of each account, by the time at which they were asked for.
	served map[account][]transfer
	// unpaid has the latest produce of each Kafka connection.
	unpaid map[env.Endpoint]transfer
	// began is a true time. credit has the bytes that each Kafka connection was charged since, and has not produced.
	began  env.Time
	credit map[env.Endpoint]int64
}

type account struct {
	client  string
	fetches bool
	// overdraws: the transfers are produces of Kafka's protocol.
	overdraws bool
}

// transfer is a produce or a fetch. For Kafka's protocol, the gateway's admission stands for the produce.
type transfer struct {
	account
	period *period
	// askedAt is by the node's clock.
	askedAt env.Time
	bytes   int64
}

// Sent is called with each message.
func (k *Quotas) Sent(from, to env.Endpoint, m *api.Message) {
	if k.until == 0 && !k.crowded || k.run.Program != nil {
		return
	}
	q := m.GetRequest()
	if fetches := q.GetFetch() != nil || q.GetAcquire() != nil; fetches || q.GetAdmit() != nil || q.GetProduce() != nil && !q.Admitted {
		if p := k.periodAt(to); p != nil {
			bytes := int64(len(q.GetProduce().GetBatch())) + int64(q.GetAdmit().GetBytes())
			k.asked[testbed.RequestKey{Client: from, ID: q.Id}] = transfer{account{k.clientOf(from, q), fetches, q.GetAdmit() != nil}, p, p.node.Host.Now(), bytes}
		}
	} else if q.GetProduce() != nil {
		k.checkAdmitted(from, to, q)
	} else if r := m.GetResponse(); r != nil {
		key := testbed.RequestKey{Client: to, ID: r.Id}
		if t, ok := k.asked[key]; ok && t.period == k.periodAt(from) {
			k.judge(t, r, to)
		}
		delete(k.asked, key)
	}
}

// periodAt returns nil unless the host is a running node.
func (k *Quotas) periodAt(host env.Endpoint) *period {
	n := k.cluster.Named(host)
	if n == nil || !n.Host.Up() || n.Broker() == nil {
		return nil
	}
	if p := k.periods[host]; p == nil || !p.lasts() {
		process, table := n.Broker(), n.Broker().Quotas()
		k.periods[host] = &period{
			node: n, quotas: table.Messages(), served: make(map[account][]transfer), unpaid: make(map[env.Endpoint]transfer),
			began: k.run.World.Agenda.Now(), credit: make(map[env.Endpoint]int64),
			lasts: func() bool { return n.Broker() == process && slices.Equal(process.Quotas(), table) },
		}
	}
	return k.periods[host]
}

// judge checks each interval that ends with an answer. A transfer counts only if it lies wholly inside.
func (k *Quotas) judge(t transfer, r *api.Response, to env.Endpoint) {
	host, rate, client := t.period.node.Host, t.period.rateOf(t.account), recording.Name(to)
	about := oracle.About(oracle.Clients).On(host.Name)
	if t.overdraws && (r.Error == nil || r.ThrottleMs == 0) { // any other error will be that of the produce, too
		t.period.credit[to] += t.bytes
	}
	if rate == 0 || rate >= ampleRate {
		if r.ThrottleMs > 0 {
			k.run.FailAbout(WrongThrottle, about, "%s tells %s to pause for %d ms, although no quota limits it", host.Name, client, r.ThrottleMs)
		}
		return
	}
	if rate >= plan.RaisedQuota && r.ThrottleMs > raisedPauseMs {
		k.run.FailAbout(WrongThrottle, about, "%s tells %s to pause for %d ms, although its quota is now %d bytes a second", host.Name, client, r.ThrottleMs, rate)
	}
	if t.bytes += int64(len(r.GetFetch().GetBatches())); r.Error != nil || t.bytes == 0 {
		return
	}
	if t.overdraws {
		// Such a produce is paid for afterwards: before the connection's next one, if that comes within mutedTime.
		if t, t.period.unpaid[to] = t.period.unpaid[to], t; t.bytes == 0 || host.Now()-t.askedAt >= mutedTime {
			return
		}
	}
	list := append(t.period.served[t.account], t)
	slices.SortStableFunc(list, func(a, b transfer) int { return cmp.Compare(a.askedAt, b.askedAt) })
	t.period.served[t.account] = list[max(len(list)-maxTransfers, 0):]
	var sum, largest int64
	for _, first := range slices.Backward(list) {
		sum, largest = sum+first.bytes, max(largest, first.bytes)
		took := host.Now() - first.askedAt
		if sum-largest > allowance(rate, took) {
			k.run.FailAbout(WrongThrottle, about, "%s lets %s move %d bytes in %d ms, at most %d at a time, with a quota of %d bytes a second",
				host.Name, client, sum, took/env.Millisecond, largest, rate)
			return
		}
	}
}

// allowance returns the bytes that a rate allows in an interval, rounded up.
func allowance(rate int64, interval env.Time) int64 {
	return rate*int64((interval+savedTime)/env.Millisecond+1)/1000 + 1
}

// rateOf returns the rate of the matching quota with the best rank, or 0.
func (p *period) rateOf(a account) (rate int64) {
	best := 0
	for _, q := range p.quotas {
		user, id, its := rank(q.User, q.DefaultUser, anonymous), rank(q.ClientId, q.DefaultClientId, a.client), q.GetProducerByteRate()
		if a.fetches {
			its = q.GetConsumerByteRate()
		}
		if user > 0 && id > 0 && its > 0 && 10*user+id > best {
			best, rate = 10*user+id, its
		}
	}
	return rate
}

// rank says how closely a name of a quota fits: 0 not at all, and 3 exactly.
func rank(name string, isDefault bool, actual string) int {
	switch {
	case isDefault:
		return 2
	case name == "":
		return 1
	case name == actual:
		return 3
	}
	return 0
}
