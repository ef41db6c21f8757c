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

// wouldPileUp reports whether a pass would add a copy of the survivors to files that have more than a
// segment of dead data, and cannot go yet.
func (l cleanerLog) wouldPileUp(end api.Offset) bool {
	clean, dirty := l.state.Sizes()
	return l.state.EndsEarly(end) && l.group.replica.Store().Bytes()-clean-dirty > int64(l.SegmentBytes())
}

// Obstacle implements cleaner.Log.
func (l cleanerLog) Obstacle(bytes int) error {
	if space := l.group.host.space; space.checkRoom(l.group) != nil && !space.canClean(l.group, int64(bytes), l.state.BytesAhead()) {
		// The advice for producers includes deleting records, which here would lose keys.
		return errors.New("the disk of the leader or of too many replicas is nearly full, and a pass writes before it frees; free some space, or lower --reserve-bytes")
	}
	if _, begun := l.state.Pass(); !begun && l.group.replica.SendsSnapshot() {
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
		On: true, DeleteRetention: time(meta.TombstoneTime), MinLag: time(meta.MinLag), MaxLag: time(meta.MaxLag),
		SegmentTime: time(meta.SegmentTime), DirtyRatio: state.DirtyRatio(t, partition.RatioScale),
	}
}

// compactionStatus returns nil unless the group is a partition that is compacted, or has cleaned
// records.
func (g *group) compactionStatus() *api.CompactionStatus {
	if !g.hasRecords() {
		return nil
	}
	state := g.partition().state
	if !state.Compacted() {
		return nil
	}
	status := &api.CompactionStatus{CleanOffset: int64(state.CleanPoint()), Stalled: g.partition().cleaning.Stalled()}
	status.CleanBytes, status.DirtyBytes = state.Sizes()
	if pass, begun := state.Pass(); begun {
		status.PassOffset, status.PassEnd = int64(pass.Cursor), int64(pass.End)
	}
	return status
}
