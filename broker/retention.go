package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// Retention deletes records only when a replica applies an entry; see package partition. Applying
// reads no clock. So the leader proposes entries with the topic's settings, and with the log's age:
// the time since the partition was created.

// proposeRetention proposes an entry with the topic's settings, if the partition has older ones.
// Otherwise, when State.Due asks for it, it proposes an entry that advances the log's age, the
// clock by which all replicas expire records. It also frees the space of expired records.
func (r *reconciler) proposeRetention(g *group) {
	r.proposeRoll(g)
	if g.retentionProposed {
		return
	}
	var encode encoder
	age := g.partition().age()
	if want, due := r.newSettings(g); due {
		encode = func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeSettings(tag, now, want), nil
		}
	} else if end, due := g.partition().state.Unstamped(); due {
		encode = func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeStamp(tag, now, age, end), nil
		}
	} else if g.partition().state.Due(age) {
		encode = func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeAge(tag, now, age), nil
		}
	} else {
		return
	}
	g.retentionProposed = true
	g.propose(encode, func(*api.Response) { g.retentionProposed = false })
}

// proposeRoll proposes to end the active segment if it holds records below the log start. Only
// whole segments leave the disk, and never the active one. The next segment begins at the log's
// end, so an idle partition is rolled once.
//
// A roll costs each replica a file and several syncs. So each partition gets a turn only every
// Limits.RollTicks, or less often on a node with many replicas. The turns are spread over the ticks.
func (r *reconciler) proposeRoll(g *group) {
	rounds := max(r.limits.RollTicks, len(r.local.order)/rollsPerTick, reconcileEvery) / reconcileEvery
	if (r.clock.ticks+uint64(g.id))/reconcileEvery%uint64(rounds) != 0 {
		return
	}
	state, store := g.partition().state, g.replica.Store()
	deletedPieces := state.NewestPiece() > store.ActiveIndex() && state.LogStart() == state.CleanPoint()
	if g.machine.level() >= partition.RollLevel && (state.LogStart() > store.ActiveStart() || deletedPieces) {
		g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeRoll(tag, now), nil
		}, nil)
	}
}

// rollsPerTick is how many of a node's replicas get their turn in a tick, at most, on average.
const rollsPerTick = 4

// newSettings returns the settings that a partition should have, and whether it lacks them. Those of
// compaction also arrive without a new version: at a topic's creation, and when the level rises.
func (r *reconciler) newSettings(g *group) (partition.Settings, bool) {
	t := r.meta.state.PartitionOf(g.id).Topic
	want, have := r.settingsOf(t), g.partition().state.Settings()
	want.Compaction = r.compactionOf(t, g.machine.level())
	return want, want.Version > have.Version || want.Version == have.Version && want.Compaction.On && !have.Compaction.On
}

// settingsOf returns the settings that a topic gives its partitions at every cluster level.
func (r *reconciler) settingsOf(t *meta.Topic) partition.Settings {
	segmentBytes, _ := r.meta.state.Config(t, meta.SegmentBytes)
	retentionTime, retentionBytes := r.meta.state.Retention(t)
	if retentionTime == 0 {
		// With 0, a record would be deleted before any consumer could read it.
		retentionTime = 1
	}
	return partition.Settings{
		Version: t.ConfigVersion, SegmentBytes: uint64(min(segmentBytes, meta.MaxSegmentBytes)),
		RetentionTime: api.Milliseconds(retentionTime), RetentionBytes: retentionBytes,
	}
}
