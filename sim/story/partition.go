package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// partitionLog describes what happens to the log of the failure's partition as a whole, such as new
// segments, checkpoints and elections.
type partitionLog struct {
	*facts
	replicas *replicas
	told     tally
	// pieceEntry is the last entry that piece has described.
	pieceEntry api.Index
}

func newPartitionLog(f *facts, r *replicas) *partitionLog {
	return &partitionLog{facts: f, replicas: r, told: tally{}}
}

// background describes an event in the failure's partition, and returns its relevance score. Only
// failures without a single record use background. The event may be an acknowledgement, a segment
// copy, a deletion, a new level, a change of leader or voters, a checkpoint or a vote.
func (l *partitionLog) background(e *recording.Event, p *recording.Part) (string, int) {
	switch {
	case e.Responds(recording.Produce) && p.Offset >= 0 && !l.about.Has(oracle.Replicas) && !l.about.Has(oracle.Leaders):
		return fmt.Sprintf("%s acknowledges %s at offset %d", e.Host, recording.Records(p.Values), p.Offset), little
	case p.Has(recording.TagFirstPiece):
		return l.told.lowerIfRepeated(some, fmt.Sprintf("%s asks %s for %s", e.Host, e.Peer, p.Text))
	case e.Responds(recording.DeleteRecords) && e.Succeeds():
		return fmt.Sprintf("%s answers %s: %s", e.Host, e.Peer, e.Text), some
	case l.about.Has(oracle.Levels) && e.Kind == recording.Wrote && p.Has(recording.TagLevel):
		who := e.Host
		if s := l.replicas.state(e.Host); s != nil {
			who += ", as " + s.Role + ","
		}
		return l.told.once(most, fmt.Sprintf("%s writes %s to %s", who, p.Text, p.Partition))
	case l.about.Has(oracle.Leaders) && p.Has(recording.TagHandOver):
		return fmt.Sprintf("%s tells %s to take over as leader of %s", e.Host, e.Peer, p.Partition), aLot
	case l.about.Has(oracle.Replicas) && e.Kind == recording.Wrote && p.Has(recording.TagReconfigures):
		return l.told.once(aLot, fmt.Sprintf("%s writes %s to %s", e.Host, p.Text, p.Partition))
	case l.about.Path != "" && l.about.names(e.Host) && p.Has(recording.TagCheckpoint):
		if e.Kind == recording.Synced {
			return fmt.Sprintf("%s has synced the %s of %s", e.Host, p.Text, p.Partition), aLot
		}
		return fmt.Sprintf("%s writes to its journal the %s of %s", e.Host, p.Text, p.Partition), aLot
	case l.about.Has(oracle.Votes) && p.Has(recording.TagVote):
		return l.vote(e, p)
	}
	return "", 0
}

// piece describes the first write of a piece, if the failure is about compaction or about one of the
// piece's offsets.
func (l *partitionLog) piece(e *recording.Event, p *recording.Part) (string, int) {
	concerns := func(c [2]api.Offset) bool {
		return l.about.Has(oracle.Compaction) || c[0] <= l.about.offset && l.about.offset < c[1]
	}
	if p.Last <= l.pieceEntry || !slices.ContainsFunc(p.Cleans, concerns) {
		return "", 0
	}
	l.pieceEntry = p.Last
	text := fmt.Sprintf("%s writes %s to %s", e.Host, p.Text, p.Partition)
	if p.First <= l.about.Index && l.about.Index <= p.Last {
		return text, most
	}
	return text, aLot
}

// vote returns a description and a relevance score for a step of an election.
func (l *partitionLog) vote(e *recording.Event, p *recording.Part) (string, int) {
	text := fmt.Sprintf("%s writes its %s to its disk", e.Host, p.Text)
	switch e.Kind {
	case recording.Sent:
		return fmt.Sprintf("%s to %s: %s", e.Host, e.Peer, p.Text), aLot
	case recording.Synced:
		text = fmt.Sprintf("%s has synced its %s", e.Host, p.Text)
	}
	return l.told.once(aLot, text) // the journal repeats the vote in later writes
}

// segment returns a description and a relevance score for an event in which a node creates a
// segment of the partition that the failure is about.
func (l *partitionLog) segment(e *recording.Event, p *recording.Part) (string, int) {
	if l.about.record >= 0 {
		return "", 0
	}
	return l.told.lowerIfRepeated(max(little, l.replicas.hostWorth(e.Host)), fmt.Sprintf("%s creates %s of %s", e.Host, p.Text, p.Partition))
}
