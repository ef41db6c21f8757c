package backups

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// BrokenPause: a commit reached a partition during a pause that all shards have confirmed.
const BrokenPause oracle.Name = "broken-pause"

// pauseLimit is short, because a pause whose answer is lost stops all commits for that long.
const pauseLimit api.Milliseconds = 300

// maxHold keeps a pause within the limit of coordinators.
const maxHold = 2_000

// cut pauses the commits of all shards, as a backup does while it reads the ends of partitions.
type cut struct {
	errand
	left int64
	// hold is added to each pause, and to its limit.
	hold api.Milliseconds
	// pauses has each shard's pause, or nil if it has none.
	pauses []*api.CommitPause
}

// PauseCommits carries out a fault of that kind, if the cluster has shards that can pause.
func PauseCommits(run *testbed.Run, admin cluster.Admin, f *plan.Fault) bool {
	shards := run.Oracle.Meta().TopicByName(api.GroupsTopic)
	if shards == nil || run.Oracle.Level(api.MetaGroup) < api.IntegrityLevel {
		return false
	}
	run.LogFault(f, api.GroupsTopic, histories.Point)
	admin.Do((&cut{newErrand(run, admin, f), f.Strength, api.Milliseconds(min(f.Length, maxHold)), make([]*api.CommitPause, len(shards.Partitions))}).pause)
	return true
}

func (k *cut) pause(c *core.Client) {
	if k.left--; k.left < 0 {
		return
	}
	clear(k.pauses)
	k.askAll(c, func(paused bool) {
		if paused {
			commits := k.run.Oracle.WatchCommits()
			k.after(env.Time(k.hold)*env.Millisecond, func(c *core.Client) { k.resume(c, commits()) })
		} else {
			k.soon(k.pause)
		}
	})
}

func (k *cut) resume(c *core.Client, commits int) {
	k.askAll(c, func(held bool) {
		if held && commits > 0 {
			k.run.Fail(BrokenPause, "partitions got %d commit markers while all shards paused, and no shard has reported that its pause had ended", commits)
		}
		k.soon(k.pause)
	})
}

// askAll begins the pause of each shard, or ends the one that it has.
func (k *cut) askAll(c *core.Client, done func(all bool)) {
	left := len(k.pauses)
	for shard, pause := range k.pauses {
		c.PauseCommits(api.Partition(shard), pauseLimit+k.hold, pause, testbed.AdminTimeout, func(r core.Result) {
			k.pauses[shard] = r.Response.GetPauseCommits().GetPause()
			if left--; left == 0 {
				done(!slices.Contains(k.pauses, nil))
			}
		})
	}
}
