package cluster

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// throttled is what a node has copied of the throttled topic since it last started.
type throttled struct {
	// asked has the time of each unanswered request of the node, by its id.
	asked map[uint64]env.Time
	// given and taken are the latest pieces of which the node was the source, and the target.
	given, taken pieces
}

// pieces are at most judgedPieces, ascending by the time of their request.
type pieces []piece

type piece struct {
	askedAt env.Time
	bytes   int64
}

const judgedPieces = 256

// checkThrottles follows the pieces of the workload's topic from request to answer. A node that does not
// serve yet may not know its throttles.
func (c *Cluster) checkThrottles(sender *Node, to env.Endpoint, m *api.Message) {
	config, now := &c.run.Plan.Config, c.run.World.Agenda.Now()
	if config.LeaderThrottle+config.FollowerThrottle == 0 || config.Older || sender.broker == nil || !sender.broker.Serves() {
		return
	}
	if q := m.GetRequest().GetCopySegment(); q != nil {
		if p := c.run.Oracle.Meta().PartitionOf(api.GroupID(q.Group)); p != nil && p.Topic.Name == c.run.Plan.Workload.Topic {
			sender.reports.throttled.asked[m.GetRequest().Id] = now
		}
	}
	answer := m.GetResponse().GetCopySegment()
	if answer == nil || c.Named(to) == nil {
		return
	}
	source, target := sender.reports, c.Named(to).reports
	askedAt, judged := target.throttled.asked[m.GetResponse().Id]
	if delete(target.throttled.asked, m.GetResponse().Id); judged && len(answer.Data) > 0 {
		p := piece{askedAt, int64(len(answer.Data))}
		source.checkThrottle("leader", config.LeaderThrottle, source.throttled.given.add(p), 1)
		// Behind the target's throttle, a piece of each partition may wait for its copy rate.
		target.checkThrottle("follower", config.FollowerThrottle, target.throttled.taken.add(p), 1+int64(c.run.Plan.Workload.Partitions))
	}
}

func (list *pieces) add(p piece) pieces {
	i, _ := slices.BinarySearchFunc(*list, p, func(a, b piece) int { return cmp.Compare(a.askedAt, b.askedAt) })
	*list = slices.Insert(*list, i, p)
	*list = (*list)[max(len(*list)-judgedPieces, 0):]
	return *list
}

// checkThrottle fails the run if the pieces that were both requested and answered since some moment exceed
// a rate by more than a burst of so many pieces. It allows for clocks as checkCopyRate does.
func (r *reports) checkThrottle(side string, limit int64, list pieces, burst int64) {
	var bytes, largest int64
	for _, p := range slices.Backward(list) {
		bytes, largest = bytes+p.bytes, max(largest, p.bytes)
		millis := int64((r.run.World.Agenda.Now() - p.askedAt) / env.Millisecond)
		if limit > 0 && bytes > limit*11/10*(millis+500)/1000+burst*largest {
			r.run.FailAbout(CopiedTooFast, r.about(), "%s has a %s throttle of %d bytes a second, and has copied %d bytes in %d ms", r.host.Name, side, limit, bytes, millis)
			return
		}
	}
}
