package broker

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/cleaner"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// This file holds the leader's part of retention and compaction. Records are deleted only when a replica
// applies an entry, and applying reads no clock (see package partition). So the leader proposes entries
// with the topic's settings, and with the log's age: the time since the partition was created.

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
func (r *reconciler) proposeRoll(g *group) {
	// A roll costs each replica a file and several syncs. So each partition gets a turn only every
	// Limits.RollTicks, or less often on a node with many replicas. The group's id spreads the turns over the
	// ticks.
	rounds := max(r.limits.RollTicks, len(r.local.order)/rollsPerTick, reconcileEvery) / reconcileEvery
	round := (r.clock.ticks + uint64(g.id)) / reconcileEvery
	if round%uint64(rounds) != 0 {
		return
	}

	state := g.partition().state
	store := g.replica.Store()
	deletedPieces := state.NewestPiece() > store.ActiveIndex() && state.LogStart() == state.CleanPoint()
	holdsDeleted := state.LogStart() > store.ActiveStart() || deletedPieces
	// Below RollLevel, a node may still run a release that does not know the entry.
	if g.machine.level() >= partition.RollLevel && holdsDeleted {
		g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeRoll(tag, now), nil
		}, nil)
	}
}

// rollsPerTick is how many of a node's replicas get their turn in a tick, at most, on average.
const rollsPerTick = 4

// newSettings returns the settings that a partition should have, and whether it lacks them.
func (r *reconciler) newSettings(g *group) (partition.Settings, bool) {
	t := r.meta.state.PartitionOf(g.id).Topic
	want := r.settingsOf(t)
	have := g.partition().state.Settings()
	want.Compaction = r.compactionOf(t, g.machine.level())

	// The settings of compaction also arrive without a new version: at a topic's creation, and when the
	// level rises.
	beginsCompaction := want.Version == have.Version && want.Compaction.On && !have.Compaction.On
	// The versions keep a leader with old metadata from bringing old values back.
	return want, want.Version > have.Version || beginsCompaction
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
		Version:        t.ConfigVersion,
		SegmentBytes:   uint64(min(segmentBytes, meta.MaxSegmentBytes)),
		RetentionTime:  api.Milliseconds(retentionTime),
		RetentionBytes: retentionBytes,
	}
}

// compactionOf returns the settings of compaction that a topic gives a partition at a cluster level.
func (r *reconciler) compactionOf(t *meta.Topic, level api.Level) partition.Compaction {
	state := r.meta.state
	if level < api.CompactionLevel || !state.Compacted(t) {
		return partition.Compaction{}
	}

	time := func(c meta.Config) api.Milliseconds {
		value, _ := state.Config(t, c)
		return api.Milliseconds(value)
	}
	return partition.Compaction{
		On:              true,
		DeleteRetention: time(meta.TombstoneTime),
		MinLag:          time(meta.MinLag),
		MaxLag:          time(meta.MaxLag),
		SegmentTime:     time(meta.SegmentTime),
		DirtyRatio:      state.DirtyRatio(t, partition.RatioScale),
	}
}

// cleanerLog implements cleaner.Log.
type cleanerLog struct{ *partitionMachine }

// Plan implements cleaner.Log.
func (l cleanerLog) Plan() (cleaner.Plan, bool) {
	if !l.serves() {
		return cleaner.Plan{}, false
	}

	pass, begun := l.state.Pass()
	due := begun
	if !begun {
		pass.End, due = l.state.PassDue(l.age())
		due = due && !l.wouldPileUp(pass.End)
	}

	pass.Cursor = max(pass.Cursor, l.state.LogStart())
	return cleaner.Plan{Pass: pass, Begun: begun, Dirty: l.state.CleanPoint(), Level: l.state.Level()}, due
}

// Obstacle implements cleaner.Log.
func (l cleanerLog) Obstacle(bytes int) error {
	space := l.group.host.space
	nearlyFull := space.checkRoom(l.group) != nil
	if nearlyFull && !space.canClean(l.group, int64(bytes), l.state.BytesAhead()) {
		// The advice for producers includes deleting records, which here would lose keys.
		return errors.New("the disk of the leader or of too many replicas is nearly full, " +
			"and a pass writes before it frees; free some space, or lower --reserve-bytes")
	}

	_, begun := l.state.Pass()
	if !begun && l.group.replica.HasNewcomer() {
		return errors.New("a replica is copying the files that the pass would remove; it begins after the copy")
	}
	return nil
}

// Read implements cleaner.Log.
func (l cleanerLog) Read(from api.Offset, maxBytes int, done func([]segment.Frame, api.Offset, error)) {
	l.readers.ReadCommitted(from, maxBytes, done)
}

// Begin implements cleaner.Log.
func (l cleanerLog) Begin(end api.Offset, done func(*api.Response)) {
	l.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodePass(tag, now, l.age(), end), nil
	}, done)
}

// Replace implements cleaner.Log.
func (l cleanerLog) Replace(piece partition.Piece, done func(*api.Response)) {
	l.group.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodePiece(tag, now, l.age(), piece), nil
	}, done)
}

// wouldPileUp reports whether a pass would leave more than a segment of dead data in files that cannot go yet.
// The present copy of the survivors counts, because the pass replaces it.
func (l cleanerLog) wouldPileUp(end api.Offset) bool {
	_, dirty := l.state.Sizes()
	return l.state.EndsEarly(end) && l.group.replica.Store().Bytes()-dirty > int64(l.SegmentBytes())
}
