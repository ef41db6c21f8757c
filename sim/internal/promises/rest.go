package promises

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Holder is a node, a client, or a part of a client.
type Holder interface {
	// Backlog reports amounts that are 0 at rest, each by a phrase. A phrase may come repeatedly.
	Backlog(note func(what string, amount int))
}

// restEvery is the interval at which AwaitRest looks at nodes and clients. It is no multiple of a
// tick, so that the looks do not always fall into the same regular work.
const restEvery = 37 * env.Millisecond

// amount names one of the amounts that a host reports.
type amount struct {
	host env.Endpoint
	what string
}

// AwaitRest checks that nothing has leaked. It is called when the cluster has recovered and the
// applications are done. nodes returns the running nodes.
//
// Each amount must be 0 at some time. They need not be 0 together, because a cluster at rest still
// scrubs its disks, and clients refresh their metadata.
func (j *Judge) AwaitRest(nodes func() map[env.Endpoint]Holder) {
	left := j.backlog(nodes())
	for waited := env.Time(0); len(left) > 0 && waited < j.run.Liveness() && !j.run.Over(); waited += restEvery {
		due := false
		j.run.World.Agenda.After(restEvery, func() { due = true })
		j.run.Until(2*restEvery, func() bool { return due })
		left = common(j.backlog(nodes()), left)
	}
	if len(left) == 0 || j.run.Over() {
		return
	}
	first := sortedAmounts(left)[0]
	j.run.FailAbout(Leak, oracle.About().On(first.host), "%s has been at rest for %d ms, and still has %s: %d",
		first.host, j.run.LivenessMillis(), first.what, left[first])
}

// backlog returns the amounts of nodes and clients that are not 0.
func (j *Judge) backlog(holders map[env.Endpoint]Holder) map[amount]int {
	for _, host := range slices.Sorted(maps.Keys(j.processes)) {
		holders[host] = j.processes[host].client
	}
	all := make(map[amount]int)
	for _, host := range slices.Sorted(maps.Keys(holders)) {
		holders[host].Backlog(func(what string, n int) {
			// On a disk whose reads are slow for good, the scrub never pauses.
			scrubs := what == "reads of the disk under way" && j.run.ReadsAreSlow()
			if n != 0 && !scrubs {
				all[amount{host, what}] += n
			}
		})
	}
	return all
}

// common removes from now the amounts that were 0 before.
func common(now, before map[amount]int) map[amount]int {
	for _, a := range sortedAmounts(now) {
		if _, was := before[a]; !was {
			delete(now, a)
		}
	}
	return now
}

func sortedAmounts(m map[amount]int) []amount {
	return slices.SortedFunc(maps.Keys(m), func(a, b amount) int { return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.what, b.what)) })
}

// checkBuffers checks the accounts of a reader or consumer, before Close discards them.
func (p *process) checkBuffers(h Holder) {
	h.Backlog(func(what string, n int) {
		if n != 0 {
			p.fail(Leak, oracle.About(), "a reader or consumer is closed, and has %s: %d", what, n)
		}
	})
}
