package availability

import (
	"math/bits"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// StoppedByLink: a client made no progress, although each dead link between two nodes had a detour.
const StoppedByLink oracle.Name = "stopped-by-link"

const (
	// rerouteTime covers the search for a detour, and the timeout of a call that was sent before it.
	rerouteTime = 3 * env.Second
	// progressTime is how long a client may wait after that.
	progressTime = 3 * env.Second
)

// linkJudge judges the progress of every client and transaction, whatever the protocol, in a plan that
// has only dead links and outages of nodes.
type linkJudge struct {
	*Judge
	applies bool
	// attempts are the operations under way, oldest first.
	attempts []*attempt
	// inVain has the time that each effort has spent on failed attempts since its last answer.
	inVain map[effort]env.Time
}

// effort is one client's operations of one kind.
type effort struct {
	client env.Endpoint
	op     histories.Op
}

type attempt struct {
	effort
	invoked histories.Event
	// waited counts only judged time. It includes the effort's earlier attempts, so that a client that
	// times out and tries again makes no progress.
	waited env.Time
	// seen and excused: the attempt is in Counts.LinkWaits, and in Counts.UnjudgedLinkWaits.
	seen, excused bool
}

// note takes each event of the history, and the host that has recorded it.
func (j *linkJudge) note(host env.Endpoint, e *histories.Event) {
	if !j.applies || e.Kind == histories.Noted {
		return
	}
	if e.Kind == histories.Invoke {
		of := effort{host, e.Op}
		j.attempts = append(j.attempts, &attempt{effort: of, invoked: *e, waited: j.inVain[of]})
	} else if i := slices.IndexFunc(j.attempts, func(a *attempt) bool { return a.invoked.Process == e.Process }); i >= 0 {
		a := j.attempts[i]
		j.attempts, j.inVain[a.effort] = slices.Delete(j.attempts, i, i+1), 0
		if a.op == histories.Fetch {
			j.restart(a.effort)
		} else if e.Code.Retriable() {
			j.inVain[a.effort] = a.waited
		}
	}
}

// restart takes the end of any fetch for progress. Kafka's fetches wait for records one after the other on a
// connection, and an empty answer is recorded as a timeout.
func (j *linkJudge) restart(fetches effort) {
	for _, a := range j.attempts {
		if a.effort == fetches {
			a.waited = 0
			j.excuse(a)
		}
	}
}

// excuse counts an attempt of which some time is not judged.
func (j *linkJudge) excuse(a *attempt) {
	if a.seen && !a.excused {
		a.excused = true
		j.run.Counts.UnjudgedLinkWaits++
	}
}

// isTimed reports whether an attempt has a bound, and waits for the cluster at this moment.
func (j *linkJudge) isTimed(a *attempt) bool {
	switch call := a.invoked.Call; {
	case a.op == histories.EndTxn, a.op == histories.InitProducer:
		return true
	case a.op == histories.Commit && call.Txn != 0:
		return j.now() > j.run.StallsUntil[a.client]
	default:
		_, exists := j.groupOf(call)
		return exists
	}
}

// look is called every lookEvery.
func (j *linkJudge) look() {
	if len(j.attempts) == 0 {
		return
	}
	ends := j.health.bridgedLink()
	if ends == nil || !j.allHaveMajorities() {
		return
	}
	settled := j.health.changed + rerouteTime
	if bits.OnesCount64(uint64(j.health.up())) < len(j.health.nodes) {
		settled += failoverTicks * j.tick // the elections may have had to wait for the detour
	}
	for _, a := range j.attempts {
		if !a.seen {
			a.seen = true
			j.run.Counts.LinkWaits++
		}
		if j.now() < settled || !j.isTimed(a) {
			j.excuse(a)
			continue
		}
		bound := progressTime
		if a.op == histories.Fetch {
			bound += j.fetchWait
		}
		if a.waited += lookEvery; a.waited > bound {
			j.run.FailAbout(StoppedByLink, oracle.About(oracle.Clients).On(a.client).On(ends...).ShownBy(a.invoked.Index),
				"%s has waited in vain for its %s for more than %d ms. The link between %s and %s is dead. But for %d ms, all running nodes have been healthy, and have reached each other directly or through a third",
				a.client, a.op, bound/env.Millisecond, ends[0], ends[1], (j.now()-j.health.changed)/env.Millisecond)
		}
	}
}

// allHaveMajorities reports whether the nodes that are up suffice for every raft group.
func (j *linkJudge) allHaveMajorities() bool {
	serves := func(id api.GroupID) bool {
		s := j.standingOf(id)
		return s.hasMajority(j.health.up())
	}
	for _, t := range j.run.Oracle.Meta().Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *meta.Partition) bool { return !serves(p.Group) }) {
			return false
		}
	}
	return serves(api.MetaGroup)
}

// bridgedLink returns the two ends of a dead link, if each dead link has a detour, and nothing else is wrong with
// the nodes that are up.
func (h *health) bridgedLink() (ends []env.Endpoint) {
	up := h.up()
	for i, n := range h.nodes {
		if !up.has(i) {
			continue
		}
		if n.condition != healthy || n.good != n.open || h.reach(i) != up {
			return nil
		}
		if dead := up &^ n.open; dead != 0 && ends == nil {
			ends = []env.Endpoint{n.name, h.nodes[bits.TrailingZeros64(uint64(dead))].name}
		}
	}
	return ends
}

// reach returns the running nodes with which a node can exchange messages, directly or by a detour.
func (h *health) reach(node int) nodeSet {
	var reached nodeSet
	for i, via := range h.nodes {
		if h.nodes[node].open.has(i) && via.runs() {
			reached |= via.open
		}
	}
	return reached & h.running()
}
