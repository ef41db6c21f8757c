// Package partition is the replicated state machine of a partition. It knows where the partition's
// records begin and end, and what each idempotent producer has appended. For each command it
// decides which offset a batch gets, whether the batch is a duplicate or its producer is fenced,
// which transactions are open or aborted, which records retention drops, and which pieces of
// compaction replace them. It also has the progress of share groups.
//
// It decides from the command and the state alone, so every replica decides the same. It never
// holds a record, reads a clock or answers a request.
//
// Retention uses the age of the log as its clock: the milliseconds since the log began. The leader
// measures the age and puts it into each produce, or into an age command if no records come.
//
// A command begins with the head that package command describes. What follows depends on its kind:
//
//	1 produce   uvarint  age of the log, as the leader measured it
//	            bytes    a record batch; it may have an append time from cluster level 9 on
//	2 trim      uvarint  offset + 1: records below the offset are deleted; 0: all records
//	3 age       uvarint  age of the log, as the leader measured it
//	4 settings  uvarint  version; the settings change only if it is higher than the state's
//	            uvarint  segment bytes
//	            uvarint  retention in milliseconds, + 1; 0: without limit
//	            uvarint  retention in bytes, + 1; 0: without limit
//	5 roll      nothing; the active segment ends with this entry. From cluster level 3 on
//	6 transactional, from cluster level 5 on
//	            uvarint  number of the transaction, at least 1
//	            uvarint  age of the log, as the leader measured it
//	            bytes    a transactional batch, or a marker
//	7 compacted settings; this and the next three from cluster level 6 on
//	            uvarint  as in settings (4 numbers); the version may also equal the state's
//	            byte     1 if compaction is on
//	            uvarint  delete retention, min lag, max lag, segment time, dirty ratio (5 numbers)
//	8 pass      uvarint  age of the log, end of the pass (2 numbers); the active segment ends here
//	9 piece     uvarint  age of the log, number of the pass, from, to (4 numbers)
//	            uvarint  offset of its first tombstone + 1; 0: none
//	            bytes    record batches, with their base offsets and leader epochs; sparse from level 8 on
//	10 stamp    uvarint  age of the log, offset below which it is clean (2 numbers)
//	11 range    of a restore, from cluster level 7 on
//	            uvarint  age of the log, source, from, to, log start (5 numbers)
//	            bytes    record batches with their base offsets, or one marker
//	12 resumed  from cluster level 8 on: as 6, with the number 0 for a plain batch. The batch may
//	            leave a gap in its producer's sequence
//	13 shares   from cluster level 11 on
//	            bytes    changes; see package share
//	14 floor    of a recovery; this and the next one from cluster level 13 on
//	            uvarint  term of the recovery, lowest offset of a new record (2 numbers)
//	            uvarint  number of share groups, then the bytes of each name
//	15 leap     as 11, with the source 0, the log start 0 and a marker
//	200 level   see package command
//
// A saved state is
//
//	byte     format version: 2 at level 0, 3 at levels 1 to 4, 4 above, 5 with a cleaning,
//	         6 after a restore, 7 with shares, 8 if those use dead letters, and 9 with a floor or a leap
//	uvarint  level, from version 3 on
//	uvarint  settings, as in the command (4 numbers)
//	uvarint  log start
//	uvarint  end
//	ledger   from version 4 on; see below
//	clock    see package logclock
//	uvarint  age of the log in milliseconds
//	uvarint  number of spans, then for each, oldest first
//	  uvarint  its end, as the difference from the previous span's end or the log start
//	  uvarint  age of the log when its first batch was appended
//	  uvarint  age of the log when its last batch was appended
//	  uvarint  bytes of its batches
//	  uvarint  latest time stamp of its records (two's complement)
//	uvarint  from version 4 on: number of fences, then for each, the longest idle first
//	  uvarint  producer id, time of last use, highest ended number, lowest epoch (4 numbers)
//	uvarint  number of producers, then for each, the longest idle first
//	  uvarint  id
//	  uvarint  time of last use, by the clock
//	  uvarint  epoch
//	  uvarint  sequence of the first batch known
//	  byte     number of batches known, 1 to 5, + 128 if one has an append time; then for each, oldest first
//	    uvarint  count of records; the next batch's sequence follows from it
//	    uvarint  base offset
//	    uvarint  with 128: its append time, or 0
//	byte     in version 9: the version that the next five items have, from 4 to 8
//	shares   from version 7 on; see package share
//	byte     from version 7 on: 1 if restored offsets follow
//	uvarint  from version 6 on: source and end of the restored offsets (2 numbers)
//	byte     from version 6 on: 1 if a cleaning follows
//	cleaning from version 5 on, if the partition is compacted or has had a pass
//	uvarint  in version 9: term of the latest floor, end of the log then, the floor (3 numbers)
//	uvarint  in version 9: number of leaps, then for each its first offset and its end
//
// A cleaning is
//
//	         settings of compaction, as in the command (a byte and 5 numbers)
//	uvarint  end of the log when the last pass began, clean point (2 numbers)
//	uvarint  first tombstone kept by earlier passes, and by the running one (2 numbers); 2^63-1: none
//	uvarint  index of the last piece
//	uvarint  number of the last pass; its end, cursor and ripe offset, or zeros (4 numbers)
//	uvarint  clean point and age of the log at the end of the last pass (2 numbers)
//	uvarint  number of stamps, then for each its offset and age
//	uvarint  number of live pieces, then for each
//	  uvarint  first offset, as the difference from the previous one's end or from 0
//	  uvarint  number of offsets, index, batches, bytes, latest timestamp (5 numbers)
//	uvarint  offset below which tombstones were dropped; from level 7 on
//
// A ledger is
//
//	byte     1 if the last command was a roll
//	uvarint  end of the last plain or committed batch
//	uvarint  end of the last archived marker
//	uvarint  number of open transactions, then for each, oldest first
//	  uvarint  producer id, epoch, number, first offset (4 numbers)
//	  uvarint  end of the last plain or committed batch before it
//	  uvarint  number of ends of its batches, then each of them
//	uvarint  number of aborted transactions, then for each
//	  uvarint  producer id
//	  uvarint  offset of its marker, as the difference from the previous one's or from 0
//	  uvarint  offset of its marker less its first offset
//	uvarint  number of gaps, then for each
//	  uvarint  first offset, end (2 numbers)
//
// A span is a run of consecutive batches. "Level" is the cluster level (api.Level). Package codec
// defines the encodings. Equal states give equal bytes.
//
// This package is not a stable API.
package partition

import (
	"errors"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// Tag identifies a proposal; see command.Tag.
type Tag = command.Tag

// State is the state of one partition.
type State struct {
	// level is the log's cluster level: the newest command format allowed. It never decreases.
	level api.Level
	// Records from start up to, but not including, end can be read; 0 <= start <= end.
	start, end api.Offset
	clock      logclock.Clock
	producers  producers
	departed   departed
	settings   Settings
	// age is the time since the log began, as its leaders have measured it with their monotonic
	// clocks. It never decreases.
	age      api.Milliseconds
	spans    spans
	ledger   Ledger
	fences   fences
	cleaning cleaning
	restored origin
	shares   share.Table
	floor    floor
	// leaps are not lag. None ends below start.
	leaps Gaps
}

// New returns the state of an empty partition at the given cluster level. Its segments roll at
// segmentBytes, and retention deletes nothing.
func New(level api.Level, segmentBytes uint64) *State {
	return &State{
		level:     level,
		producers: newProducers(),
		fences:    newFences(),
		cleaning:  newCleaning(),
		settings:  Settings{SegmentBytes: segmentBytes, RetentionTime: NoLimit, RetentionBytes: NoLimit},
	}
}

// Level is the log's cluster level: the newest command format that may be appended.
func (s *State) Level() api.Level { return s.level }

// LogStart is the first offset that can be read.
func (s *State) LogStart() api.Offset { return s.start }

// End is the offset that the next record will get.
func (s *State) End() api.Offset { return s.end }

// NoOffset is the Base of an outcome that has no offset. It cannot be 0, because 0 is an offset.
const NoOffset api.Offset = -1

// Outcome is the result of a command.
type Outcome struct {
	// Tag of the proposal; zero if the entry holds no command.
	Tag Tag
	// Code is OK, or the reason why the command was refused. Even a refused command can advance the
	// retention clock (the log's age), and so cause records to expire.
	Code api.Code
	// Message explains an error to the client. It is "" if Code is OK.
	Message string
	// Base is the offset of the batch's first record, also for a duplicate. It is NoOffset if the
	// command failed or was not a produce command.
	Base api.Offset
	// Count is the number of records that were appended, from the offset Base on. After a Range it is
	// the number of offsets, or of segment.LeapOffsets if the range Leaps.
	Count int32
	// Duplicate: the batch had been appended before, at Base.
	Duplicate bool
	// AppendTime is the timestamp that a leader gave the batch at Base, or 0.
	AppendTime api.Milliseconds
	// LogStart is the log start after the command.
	LogStart api.Offset
	// Above is set if the command requires a higher cluster level than the log has, so no replica
	// carries it out. A leader must not write such a command.
	Above bool
}

// Apply is ApplyAt for a caller that never asks where a piece is.
func (s *State) Apply(data []byte) Outcome { return s.ApplyAt(0, data) }

// ApplyAt carries out one entry of the log. raft's own empty entries change nothing. If data is not a
// valid command, the outcome's code is INVALID_REQUEST.
func (s *State) ApplyAt(index api.Index, data []byte) Outcome {
	return s.ApplySummed(index, data, batch.Sum(data))
}

// ApplySummed is ApplyAt for a caller that has the CRC-32C of data. That saves a pass over a batch.
func (s *State) ApplySummed(index api.Index, data []byte, sum uint32) Outcome {
	out := Outcome{Base: NoOffset}
	if len(data) > 0 {
		s.apply(index, data, sum, &out)
	}
	out.LogStart = s.start
	return out
}

func (s *State) apply(index api.Index, data []byte, sum uint32, out *Outcome) {
	c, ok := decode(data)
	out.Tag, out.Above = c.head.Tag, ok && s.level < levelOf(c.head.Kind)
	if !ok || out.Above {
		out.refuse(api.Code_INVALID_REQUEST, "the entry is no command of this version")
		return
	}
	s.clock.Advance(c.head.Now)
	s.expireProducers()
	s.fences.Expire(s.clock.Elapsed())
	s.ledger.archive()
	s.age = max(s.age, c.age)
	start := s.start
	switch c.head.Kind {
	case kindTrim:
		s.trim(c.before, out)
	case kindProduce, kindTransactional, kindResumed:
		s.produce(&c, data, sum, out)
	case kindRoll:
		s.ledger.rolled = len(s.ledger.aborted) > 0
	case command.KindLevel:
		s.level = max(s.level, c.level)
	case kindSettings, kindCompacted:
		s.configure(c.settings)
	case kindPass:
		s.beginPass(c.before, out)
	case kindPiece:
		s.takePiece(index, &c.piece, out)
	case kindRange:
		s.takeRange(&c.restored, out)
	case kindFloor:
		s.setFloor(&c.floor)
	case kindLeap:
		s.takeLeap(&c.restored, out)
	case kindStamp:
		s.addStamp(c.before)
	case kindShares:
		s.changeShares(c.changes, out)
	}
	s.dropOldSpans()
	if s.cleaning.pieces.count() > 0 {
		s.dropOldPieces()
	}
	s.advancePass()
	if s.start > start {
		s.ledger.trim(s.start, s.end)
		s.leaps = s.leaps.reaching(s.start + 1)
	}
}

// configure takes newer settings. Those of compaction may follow the rest of their version, because
// they have to wait for the cluster level. A pass does not outlive the settings that allowed it.
func (s *State) configure(t Settings) {
	if t.Version < s.settings.Version || t.Version == s.settings.Version && !t.Compaction.On {
		return
	}
	if t.Compaction != s.settings.Compaction {
		s.endPass()
	}
	s.settings = t
}

func (s *State) trim(before api.Offset, out *Outcome) {
	if before == toEnd {
		before = s.end
	}
	if before < 0 || before > s.end {
		out.refuse(api.Code_OFFSET_OUT_OF_RANGE,
			"cannot delete records before offset %d: the log ends at %d; list offsets", before, s.end)
		return
	}
	s.start = max(s.start, before)
}

// produce appends the batch of c, which was decoded from data. sum is the CRC-32C of data.
func (s *State) produce(c *decoded, data []byte, sum uint32, out *Outcome) {
	info, err := batch.ParseSummed(data, len(data)-len(c.batch), sum)
	if err != nil || info.Transactional != (c.number != 0) || info.AppendTime && s.level < api.SettingsLevel {
		out.refuse(codeOf(err), "the record batch was refused when it was applied; encode it again")
		return
	}
	if info.Control {
		s.mark(c, info, out)
		return
	}
	if s.MustLeap() {
		out.refuse(api.Code_NOT_READY, "the recovered partition has yet to leap over the lost offsets; retry after a pause")
		return
	}
	if int64(info.Count) > maxRecords || s.end > math.MaxInt64-maxRecords {
		out.refuse(api.Code_BATCH_TOO_LARGE, "the batch claims %d records after offset %d; send fewer at a time", info.Count, s.end)
		return
	}
	if info.Producer != 0 && !s.fitsTransaction(info, c.number, out) {
		return
	}
	if info.Producer != 0 && !s.producers.admit(info, c.head.Kind == kindResumed, s.clock.Elapsed(), out) {
		return
	}
	s.assignOffsets(info, out)
	s.enter(info, c.number, out.Base)
	if info.Producer != 0 {
		s.producers.record(info, out.Base, s.clock.Elapsed())
	}
}

func (s *State) assignOffsets(info batch.Info, out *Outcome) {
	out.Base, out.Count, out.AppendTime = s.end, info.Count, appendTimeOf(info)
	s.end += api.Offset(info.Count)
	s.extend(info)
}

// Past returns the outcome of a batch that will never be appended: the batch is a duplicate, or its
// producer has a newer epoch. For any other batch, certain is false.
//
// The leader answers such a batch without a log entry. Otherwise a client could fill the disk by
// repeating a batch, because retention does not count the bytes of entries that append no records.
//
// A leader may call Past only after it has applied everything that was acknowledged before its
// election.
func (s *State) Past(info batch.Info) (out Outcome, certain bool) {
	out = Outcome{Base: NoOffset, LogStart: s.start}
	if info.Producer == 0 {
		return out, false
	}
	p := s.producers.Get(info.Producer)
	if info.Transactional && p != nil && info.Epoch < max(p.epoch, s.fenceOf(info.Producer).epoch) {
		return out, false // only the coordinator can tell a timeout from another holder of the id
	}
	return out, p != nil && p.hasPassed(info, &out)
}

// maxRecords limits the records of a batch: each record takes at least a byte. The limit keeps a
// producer's five remembered batches within half the sequence range, which hasPassed needs to
// compare sequence numbers that wrap.
const maxRecords = batch.MaxBytes

func codeOf(err error) api.Code {
	switch {
	case errors.Is(err, batch.ErrTooLarge):
		return api.Code_BATCH_TOO_LARGE
	case errors.Is(err, batch.ErrUnsupportedCompression):
		return api.Code_UNSUPPORTED_COMPRESSION
	}
	return api.Code_CORRUPT_BATCH
}

// ErrState means that a partition's saved state cannot be decoded: it is damaged, or has another
// format version. Copy it again from another replica.
var ErrState = errors.New("malformed partition state")

// Versions of saved states.
const (
	versionWithoutLevel    = 2
	versionWithoutLedger   = 3
	versionWithoutCleaning = 4
	versionWithoutRestore  = 5
	versionWithoutShares   = 6
	versionWithoutLetters  = 7
	versionWithoutLeaps    = 8
	stateVersion           = 9
)

// versionAt returns the version of the states that are saved at a cluster level above 0, unless
// they have a cleaning, restored offsets or shares.
func versionAt(level api.Level) byte {
	if level < api.TransactionLevel {
		return versionWithoutLedger
	}
	return versionWithoutCleaning
}

// Save encodes the state. Equal states give equal bytes.
func (s *State) Save() []byte {
	size := 128 + len(s.spans.list)*bytesPerSpan + s.producers.Len()*bytesPerProducer
	b := append(make([]byte, 0, size), versionWithoutLevel)
	if s.level > 0 {
		b[0] = versionAt(s.level)
		b = codec.AppendUvarint(b, uint64(s.level))
	}
	b = s.settings.append(b)
	b = codec.AppendUvarint(b, uint64(s.start))
	b = codec.AppendUvarint(b, uint64(s.end))
	if s.level >= api.TransactionLevel {
		b = s.ledger.append(b)
	}
	b = s.clock.Append(b)
	b = codec.AppendUvarint(b, uint64(s.age))
	b = s.spans.append(b, s.start)
	if s.level >= api.TransactionLevel {
		b = s.appendFences(b)
	}
	b = s.producers.append(b)
	tail := len(b)
	if !s.shares.IsZero() {
		b[0] = versionWithoutLetters
		b = s.shares.Append(b)
		if s.shares.UsesLetters() {
			b[0] = versionWithoutLeaps
			b = s.shares.AppendLetters(b)
		}
		b = codec.AppendBool(b, s.restored.end > 0)
	}
	if s.restored.end > 0 {
		b[0] = max(b[0], versionWithoutShares)
		b = s.restored.append(b)
	}
	if b[0] >= versionWithoutShares {
		b = codec.AppendBool(b, s.everCompacted())
	}
	if s.everCompacted() {
		b[0] = max(b[0], versionWithoutRestore)
		b = s.cleaning.append(s.settings.Compaction.append(b), s.level)
	}
	if s.hasLeaps() {
		b = s.appendLeaps(slices.Insert(b, tail, b[0]))
		b[0] = stateVersion
	}
	return b
}

// Restore replaces the state with a saved one. If it returns an error, ErrState or
// command.ErrNewer, the state is unchanged.
func (s *State) Restore(data []byte) error {
	r := codec.NewReader(data)
	n, err := readHead(r)
	if err != nil {
		return err
	}
	clock, ok := logclock.ReadClock(r)
	n.clock, n.age = clock, api.Milliseconds(r.Uvarint())
	if !ok || n.age < 0 {
		return ErrState
	}
	if n.spans, ok = readSpans(r, &n); !ok {
		return ErrState
	}
	if n.level >= api.TransactionLevel && !n.readFences(r) {
		return ErrState
	}
	n.producers, ok = readProducers(r, n.end, clock.Elapsed())
	if !ok || !n.readTail(r, data[0]) || r.Close() != nil {
		return ErrState
	}
	*s = n
	return nil
}

// readTail decodes what follows the producers in a saved state.
func (s *State) readTail(r *codec.Reader, version byte) bool {
	switch version {
	case stateVersion:
		inner := r.Byte()
		return versionWithoutCleaning <= inner && inner < stateVersion && s.readTail(r, inner) && s.readLeaps(r)
	case versionWithoutLeaps, versionWithoutLetters:
		return s.readShares(r, version) && (!r.Bool() || s.readRestored(r)) && (!r.Bool() || s.readCleaning(r))
	case versionWithoutShares:
		return s.readRestored(r) && (!r.Bool() || s.readCleaning(r))
	}
	return version < versionWithoutRestore || s.readCleaning(r)
}

// readHead decodes a saved state up to the end of its ledger.
func readHead(r *codec.Reader) (State, error) {
	level, err := readLevel(r)
	if err != nil {
		return State{}, err
	}
	settings, ok := readSettings(r)
	n := State{level: level, settings: settings, start: api.Offset(r.Uvarint()), end: api.Offset(r.Uvarint()), fences: newFences()}
	n.ledger.committedEnd, n.cleaning = n.end, newCleaning()
	if ok && level >= api.TransactionLevel {
		n.ledger, ok = readLedger(r, n.end)
	}
	if !ok || r.Err() != nil || n.start < 0 || n.end < n.start {
		return State{}, ErrState
	}
	return n, nil
}

// readLevel reads the format version at the start of a saved state, and returns the state's cluster
// level.
func readLevel(r *codec.Reader) (api.Level, error) {
	version := r.Byte()
	switch {
	case version == versionWithoutLevel:
		return 0, nil
	case version > stateVersion:
		return 0, command.ErrNewer
	}
	level := api.Level(r.Uvarint())
	fits := version == versionAt(level) || version == versionWithoutRestore && level >= api.CompactionLevel ||
		version == versionWithoutShares && level >= api.OperationsLevel ||
		version == versionWithoutLetters && level >= api.ShareLevel || version == versionWithoutLeaps && level >= api.ProductionLevel ||
		version == stateVersion && level >= api.SafetyLevel
	if r.Err() != nil || level == 0 || !fits {
		return 0, ErrState
	}
	return level, nil
}
