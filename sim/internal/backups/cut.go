package backups

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// pauseLimit is short, because a pause whose answer is lost stops all commits for that long.
const pauseLimit api.Milliseconds = 300

// maxHold keeps a pause within the limit of coordinators.
const maxHold = 2_000

// manyPauses is the number of pauses from which a cut is worth a topic for its committers.
const manyPauses = 5

// cut pauses the commits of all shards, as a backup does while it reads the ends of partitions. The oracle
// judges the pauses.
type cut struct {
	errand
	left int64
	// hold is added to each pause, and to its limit.
	hold       api.Milliseconds
	shards     int
	committers []*committer
}

// PauseCommits carries out a fault of that kind, if the cluster has shards that can pause.
func PauseCommits(run *testbed.Run, admin cluster.Admin, f *plan.Fault) bool {
	shards := run.Oracle.Meta().TopicByName(api.GroupsTopic)
	if shards == nil || run.Oracle.Level(api.MetaGroup) < api.IntegrityLevel {
		return false
	}
	run.LogFault(f, api.GroupsTopic, histories.Point)
	k := &cut{errand: newErrand(run, admin, f), left: f.Strength, hold: api.Milliseconds(min(f.Length, maxHold)), shards: len(shards.Partitions)}
	if k.left >= manyPauses {
		admin.Do(k.startCommitters)
	}
	admin.Do(k.pause)
	return true
}

func (k *cut) pause(c *core.Client) {
	k.left--
	if k.left < 0 {
		return
	}
	pauses := make([]*api.CommitPause, k.shards)
	unanswered := k.shards
	for shard := range pauses {
		c.PauseCommits(api.Partition(shard), pauseLimit+k.hold, nil, testbed.AdminTimeout, func(r core.Result) {
			pauses[shard] = r.Response.GetPauseCommits().GetPause()
			unanswered--
			switch {
			case unanswered > 0:
			case slices.Contains(pauses, nil):
				k.soon(k.pause)
			default:
				for _, w := range k.committers {
					w.commit(c)
				}
				k.after(env.Time(k.hold)*env.Millisecond, func(c *core.Client) { k.resume(c, pauses) })
			}
		})
	}
}

// resume ends the pauses, and often begins the next ones at once. Those then meet all the commits that were held
// back, with their markers under way. At any other moment, a shard seldom has more than one such commit.
func (k *cut) resume(c *core.Client, pauses []*api.CommitPause) {
	for shard, pause := range pauses {
		c.PauseCommits(api.Partition(shard), pauseLimit+k.hold, pause, testbed.AdminTimeout, func(core.Result) {})
	}
	if k.random.Chance(3, 4) {
		k.pause(c)
	} else {
		k.soon(k.pause)
	}
}
