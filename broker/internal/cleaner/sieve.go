package cleaner

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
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

// sieve does the computing of a pass, on the batches that it is fed.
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

	// The committed records below the offset fed are in ahead, decoder, coder and batches, in that order.
	// buffer is the memory of ahead.
	ahead   []record
	decoder batch.Decoder
	coder   coder
	batches []byte
	fed     api.Offset
	buffer  [32]record

	// kept, and then run, have the survivors since the last piece. Those in run are from one batch.
	kept partition.Piece
	run  batch.Run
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
	s.run = batch.Run{}
	s.coder.abandon()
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
func (s *sieve) feed(batches []byte, next api.Offset) { s.batches, s.fed = batches, next }

// done reports whether a phase, or else a piece, is complete.
func (s *sieve) done() bool {
	return s.run.Count() == 0 && (s.at >= s.end || len(s.kept.Batches) >= s.limits.CleanPieceBytes)
}

// sparse reports whether the survivors of a batch stay together. Earlier releases need a batch for each
// run of consecutive offsets.
func (s *sieve) sparse() bool { return s.level >= api.IntegrityLevel }

// step does about CleanStepBytes of work.
func (s *sieve) step() (err error) {
	for s.work = 0; err == nil && s.work < s.limits.CleanStepBytes && !s.done() && !s.needsInput(); {
		switch {
		case s.coder.packs():
			err = s.pack()
		case s.run.Count() > 0 && (s.at >= s.end || len(s.ahead) == 0 && !s.decoder.More()):
			s.endRun()
		case len(s.ahead) > 0:
			s.nextRecord()
		case s.decoder.More():
			err = s.decodeAhead()
		case s.coder.unpacks():
			err = s.unpack()
		case len(s.batches) > 0:
			err = s.nextBatch()
		default:
			// Aborted records were read, too, but their size is not known here.
			s.work += recordCost * int(min(s.fed-s.at, api.Offset(s.limits.CleanStepBytes/recordCost)))
			s.at = min(s.fed, s.end)
		}
	}
	return err
}

func (s *sieve) nextBatch() error {
	data, rest, err := batch.Next(s.batches)
	if err != nil {
		return err
	}
	info, err := batch.ParseStored(data)
	if err != nil {
		return err
	}
	s.batches, s.at = rest, min(max(s.at, info.BaseOffset), s.end)
	if s.mayShorten && !s.takesRounds() && (s.keys.count >= s.limits.CleanKeys || batch.End(data)-s.keys.base > maxOffsets) {
		s.end = s.at
	}
	s.decoder, err = s.coder.open(data)
	return err
}

// takesRounds reports whether the pass may have any number of keys and offsets. A leader of an earlier
// release could not resume such a pass.
func (s *sieve) takesRounds() bool { return s.level >= api.IntegrityLevel }

func (s *sieve) unpack() error {
	decoder, work, err := s.coder.unpack(s.limits.CleanStepBytes)
	s.decoder, s.work = decoder, s.work+work
	return err
}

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
		s.endRun()
	}
}

func (s *sieve) endRun() {
	s.coder.beginPacking(&s.run)
	s.flushIfPacked()
}

func (s *sieve) pack() error {
	work, err := s.coder.pack(s.run.Records(), s.limits.CleanStepBytes)
	s.work += work
	s.flushIfPacked()
	return err
}

func (s *sieve) flushIfPacked() {
	if c := &s.coder; !c.packs() {
		_, term := batch.Position(c.source)
		s.kept.Batches = s.run.FlushPacked(s.kept.Batches, term, c.compression, c.packed)
	}
}

// piece returns the survivors below s.at. They are valid until clearPiece.
func (s *sieve) piece() partition.Piece {
	s.kept.To = s.at
	return s.kept
}

func (s *sieve) clearPiece() {
	s.kept.From, s.kept.FirstTombstone, s.kept.Batches, s.dropped = s.at, partition.NoOffset, s.kept.Batches[:0], 0
}
