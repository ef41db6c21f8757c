package cleaner

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
)

const (
	// minCompressedBytes is the size from which kept records are compressed again.
	minCompressedBytes = 256
	// These charge a step for work that does not depend on size, in bytes: hashing a key and looking
	// it up, and setting up a compressor.
	recordCost   = 64
	compressCost = 2 << 10
)

// sieve does the computing of a pass. It goes through the batches that it is fed twice: first to map
// their keys, and then to keep the survivors.
type sieve struct {
	codecs batch.Codecs
	limits *limits.Node
	keys   keyMap
	// keeping: the map is complete.
	keeping bool
	// at is the next offset to look at, and end is where to stop.
	at, end api.Offset
	// mayShorten: a full map lowers end.
	mayShorten bool
	// Tombstones below ripe are dropped. dropped counts those of the current piece.
	ripe    api.Offset
	dropped int

	// The committed records below the offset fed are in ahead, decoder and batches, in that order.
	// buffer is the memory of ahead.
	ahead   []record
	decoder batch.Decoder
	batches []byte
	fed     api.Offset
	buffer  [32]record
	// codec and term are those of the decoder's batch.
	codec batch.Codec
	term  api.Term

	// kept, and then run, have the survivors since the last piece.
	kept partition.Piece
	run  batch.Run
	// work is what the current step has done, in bytes.
	work int
}

type record struct {
	batch.Raw
	digest digest
}

// seek drops the input, and goes on at an offset.
func (s *sieve) seek(offset api.Offset) {
	s.at, s.fed, s.ahead, s.batches, s.decoder = offset, offset, nil, nil, batch.Decoder{}
}

// keepFrom ends the mapping, and begins a piece at an offset.
func (s *sieve) keepFrom(offset api.Offset) {
	s.keeping, s.mayShorten = true, false
	s.seek(offset)
	s.clearPiece()
}

// needsInput reports whether the caller must feed the batches from s.at on.
func (s *sieve) needsInput() bool { return s.at >= s.fed }

// feed hands over all committed batches from s.at to next. The first may begin below s.at.
func (s *sieve) feed(batches []byte, next api.Offset) { s.batches, s.fed = batches, next }

// done reports whether the map, or else a piece, is complete.
func (s *sieve) done() bool {
	return s.at >= s.end || len(s.kept.Batches)+s.run.Size() >= s.limits.CleanPieceBytes
}

// step does about CleanStepBytes of work. It decompresses a batch as a whole.
func (s *sieve) step() (err error) {
	for s.work = 0; err == nil && s.work < s.limits.CleanStepBytes && !s.done() && !s.needsInput(); {
		switch {
		case len(s.ahead) > 0:
			s.nextRecord()
		case s.decoder.More():
			err = s.decodeAhead()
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
	s.endRun()
	data, rest, err := batch.Next(s.batches)
	if err != nil {
		return err
	}
	if s.decoder, err = batch.NewDecoder(data, s.codecs); err != nil {
		return err
	}
	s.batches, s.codec = rest, s.codecs.Get(batch.CompressionOf(data))
	_, s.term = batch.Position(data)
	s.at = min(max(s.at, s.decoder.Offset()), s.end)
	if s.mayShorten && (s.keys.count >= s.limits.CleanKeys || batch.End(data)-s.keys.base > maxOffsets) {
		s.end = s.at
	}
	return nil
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
	case s.keeping:
		s.sift(r)
	case r.Key != nil:
		s.keys.put(r.digest, r.Offset)
	}
}

func (s *sieve) sift(r *record) {
	switch {
	case r.Key == nil: // it is older than the topic's policy
		s.run.Add(r.Raw)
	case s.keys.hasLater(r.digest, r.Offset):
		s.endRun()
	case r.Tombstone && r.Offset < s.ripe:
		s.dropped++
		s.endRun()
	default:
		if r.Tombstone && s.kept.FirstTombstone == partition.NoOffset {
			s.kept.FirstTombstone = r.Offset
		}
		s.run.Add(r.Raw)
	}
}

func (s *sieve) endRun() {
	var codec batch.Codec = batch.Plain{}
	if s.run.Size() >= minCompressedBytes && s.codec.ID() != batch.None {
		codec = s.codec
		s.work += compressCost + s.run.Size()
	}
	s.kept.Batches = s.run.Flush(s.kept.Batches, s.term, codec)
}

// piece returns the survivors below s.at. They are valid until clearPiece.
func (s *sieve) piece() partition.Piece {
	s.endRun()
	s.kept.To = s.at
	return s.kept
}

func (s *sieve) clearPiece() {
	s.endRun()
	s.kept.From, s.kept.FirstTombstone, s.kept.Batches, s.dropped = s.at, partition.NoOffset, s.kept.Batches[:0], 0
}
