package cleaner

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// recordCost charges a step for hashing a key and looking it up, in bytes.
const recordCost = 64

// phase is one read of the log.
type phase uint8

const (
	// mapping puts the keys of the uncleaned records into the map.
	mapping phase = iota
	// noting follows a mapping that has left keys out, and leads to the next one; see rounds.
	noting
	// keeping gathers the survivors.
	keeping
)

// sieve does the computing of a pass, on the batches that it is fed. During a step it belongs to a worker.
type sieve struct {
	limits *limits.Node
	level  api.Level
	keys   rounds
	phase  phase
	// at is the next offset to look at, and end is where to stop.
	at, end api.Offset
	// mayShorten: the pass has not begun, so a full map may lower end.
	mayShorten bool
	// Tombstones below ripe are dropped. dropped counts those of the current piece.
	ripe    api.Offset
	dropped int

	// The committed records below the offset fed are in ahead, decoder and batches, in that order.
	// buffer is the memory of ahead, and source is the decoder's batch.
	ahead   []record
	decoder batch.Decoder
	source  []byte
	batches []segment.Frame
	fed     api.Offset
	buffer  [32]record

	// kept, and then run, have the survivors since the last piece. Those in run are from one batch.
	kept partition.Piece
	run  batch.Run
	// runEnded: no further record may join the run.
	runEnded bool
	packer   packer
	// prepared is kept, if that is complete and has not been proposed yet.
	prepared *partition.Piece
	// work is what the current step has done, in bytes.
	work int
}

type record struct {
	batch.Raw
	digest digest
}

// seek drops the input and the run, and goes on at an offset.
func (s *sieve) seek(offset api.Offset) {
	s.at, s.fed, s.ahead, s.batches, s.decoder = offset, offset, nil, nil, batch.Decoder{}
	s.run, s.runEnded = batch.Run{}, false
}

// settled returns the offset at which to go on after an error.
func (s *sieve) settled() api.Offset {
	if s.run.Count() > 0 {
		return s.run.Base()
	}
	return s.at
}

// follow keeps the sieve within what is left of a pass, and begins the next phase when one is done.
func (s *sieve) follow(plan Plan) {
	s.ripe, s.kept.Pass, s.mayShorten = plan.Ripe, plan.Number, !plan.Begun
	for s.phase != keeping {
		from := plan.Cursor
		if s.phase == mapping {
			from = plan.Dirty
		}
		switch {
		case s.at < from:
			s.seek(from)
		case !s.done() || !plan.Begun:
			return
		case s.phase == noting:
			s.keys.nextRound()
			s.phase = mapping
			s.seek(plan.Dirty)
		case s.keys.postponed > 0:
			s.phase = noting
			s.seek(plan.Cursor)
		default:
			s.keepFrom(plan.Cursor)
		}
	}
	if plan.Cursor != s.kept.From {
		s.keepFrom(plan.Cursor)
	}
}

// keepFrom ends the mapping, and begins a piece at an offset.
func (s *sieve) keepFrom(offset api.Offset) {
	s.phase = keeping
	s.seek(offset)
	s.clearPiece()
}

// needsInput reports whether the caller must feed the batches from s.at on.
func (s *sieve) needsInput() bool { return s.at >= s.fed && s.run.Count() == 0 }

// feed hands over all committed batches from s.at to next. The first may begin below s.at.
func (s *sieve) feed(batches []segment.Frame, next api.Offset) { s.batches, s.fed = batches, next }

// done reports whether a phase, or else a piece, is complete.
func (s *sieve) done() bool {
	return s.run.Count() == 0 && (s.at >= s.end || len(s.kept.Batches) >= s.limits.CleanPieceBytes)
}

// sparse reports whether the survivors of a batch stay together. Earlier releases need a batch for each
// run of consecutive offsets.
func (s *sieve) sparse() bool { return s.level >= api.IntegrityLevel }

// step does about CleanStepBytes of work, or more for one batch in a codec.
func (s *sieve) step(codecs batch.Codecs) (err error) {
	for s.work = 0; err == nil && s.work < s.limits.CleanStepBytes && !s.done() && !s.needsInput(); {
		switch {
		case s.run.Count() > 0 && (s.runEnded || s.at >= s.end || len(s.ahead) == 0 && !s.decoder.More()):
			err = s.packRun(codecs)
		case len(s.ahead) > 0:
			s.nextRecord()
		case s.decoder.More():
			err = s.decodeAhead()
		case len(s.batches) > 0:
			err = s.nextBatch(codecs)
		default:
			// Aborted records were read, too, but their size is not known here.
			s.work += recordCost * int(min(s.fed-s.at, api.Offset(s.limits.CleanStepBytes/recordCost)))
			s.at = min(s.fed, s.end)
		}
	}
	if err == nil && s.phase == keeping && s.done() {
		s.prepared = new(s.kept.Prepare())
	}
	return err
}

func (s *sieve) nextBatch(codecs batch.Codecs) (err error) {
	next := s.batches[0]
	s.source = append(s.source[:0], next.Data...)
	batch.SetBaseOffset(s.source, next.Base)
	batch.SetLeaderEpoch(s.source, next.Term)
	s.batches, s.at = s.batches[1:], min(max(s.at, next.Base), s.end)
	if s.mayShorten && !s.takesRounds() && (s.keys.count >= s.limits.CleanKeys || batch.End(s.source)-s.keys.base > maxOffsets) {
		s.end = s.at
	}
	s.decoder, err = batch.NewDecoder(s.source, codecs)
	return err
}

// takesRounds reports whether the pass may have any number of keys and offsets. A leader of an earlier
// release could not resume such a pass.
func (s *sieve) takesRounds() bool { return s.level >= api.IntegrityLevel }

func (s *sieve) decodeAhead() error {
	s.ahead = s.buffer[:0]
	for s.decoder.More() && len(s.ahead) < len(s.buffer) && s.work < s.limits.CleanStepBytes {
		r, err := s.decoder.DecodeRaw()
		if err != nil {
			return err
		}
		if s.work += recordCost + r.Size(); r.Offset >= s.at {
			s.ahead = append(s.ahead, record{r, digestOf(r.Key)})
		}
	}
	s.keys.prefetch(s.ahead)
	return nil
}

func (s *sieve) nextRecord() {
	r := &s.ahead[0]
	s.ahead, s.at = s.ahead[1:], r.Offset+1
	switch {
	case s.phase == keeping:
		s.sift(r)
	case r.Key == nil || !s.keys.covers(r.digest):
	case s.phase == noting:
		s.keys.noted.note(r.Offset, s.keys.hasLater(r.digest, r.Offset))
	default:
		if s.keys.put(r.digest, r.Offset); s.takesRounds() {
			s.keys.shrink(s.limits.CleanKeys)
		}
	}
}

func (s *sieve) sift(r *record) {
	switch {
	case r.Key == nil: // it is older than the topic's policy
		s.run.Add(r.Raw)
	case s.keys.replaced(r.digest, r.Offset):
		s.leaveGap()
	case r.Tombstone && r.Offset < s.ripe:
		s.dropped++
		s.leaveGap()
	default:
		if r.Tombstone && s.kept.FirstTombstone == partition.NoOffset {
			s.kept.FirstTombstone = r.Offset
		}
		s.run.Add(r.Raw)
	}
}

func (s *sieve) leaveGap() {
	if !s.sparse() && s.run.Count() > 0 {
		s.runEnded = true
	}
}

func (s *sieve) packRun(codecs batch.Codecs) error {
	p, work, err := s.packer.pack(&s.run, s.source, codecs)
	if s.work += work; err == nil {
		_, term := batch.Position(s.source)
		s.kept.Batches, s.runEnded = s.run.FlushPacked(s.kept.Batches, term, p.compression, p.data), false
	}
	return err
}

// piece returns the survivors below s.at. They are valid until clearPiece.
func (s *sieve) piece() partition.Piece {
	p := s.kept
	if s.prepared != nil {
		p, s.prepared = *s.prepared, nil
	}
	p.Pass, p.To = s.kept.Pass, s.at
	return p
}

func (s *sieve) clearPiece() {
	s.prepared = nil
	s.kept.From, s.kept.FirstTombstone, s.kept.Batches, s.dropped = s.at, partition.NoOffset, s.kept.Batches[:0], 0
}
