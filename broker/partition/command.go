package partition

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// Kinds of commands; the numbers are stored in logs and never change.
const (
	kindProduce       = 1
	kindTrim          = 2
	kindAge           = 3
	kindSettings      = 4
	kindRoll          = 5
	kindTransactional = 6
	kindCompacted     = 7
	kindPass          = 8
	kindPiece         = 9
	kindStamp         = 10
	kindRange         = 11
	kindResumed       = 12
	kindShares        = 13
	kindFloor         = 14
	kindLeap          = 15
)

// RollLevel is the cluster level from which a log may hold the command of EncodeRoll.
const RollLevel api.Level = 3

// toEnd, as the offset in EncodeTrim, deletes all records that exist when the command is applied.
const toEnd api.Offset = -1

// EncodeProduce makes the command that appends a batch. now is the leader's wall clock. age is the
// time since the log began, by its leaders' monotonic clocks; retention uses it. Apply uses these
// two times, and reads no clock itself.
func EncodeProduce(tag Tag, now, age api.Milliseconds, batch []byte) []byte {
	return EncodeTransactional(tag, now, age, Write{Batch: batch})
}

// Write is a batch or a marker, with the number of its transaction. That is 0 for a plain batch.
type Write struct {
	Number uint64
	Batch  []byte
	// AppendTime gives the records the time of the command. It needs api.SettingsLevel.
	AppendTime bool
	memory     staged
}

// headBytes is the most that a command has before its batch.
const headBytes = 2 + 6*10

// Prepare copies the batch to where its command will be, so that encoding it copies nothing. The result
// is for one command.
func (w Write) Prepare() Write {
	w.memory, w.Batch = stage(headBytes, w.Batch)
	return w
}

// append ends a command with the batch.
func (w Write) append(b []byte, now api.Milliseconds) []byte {
	if b = w.memory.join(b, w.Batch); w.AppendTime {
		batch.SetAppendTime(b[len(b)-len(w.Batch):], now)
	}
	return b
}

// EncodeTransactional is EncodeProduce for a write that may belong to a transaction.
func EncodeTransactional(tag Tag, now, age api.Milliseconds, w Write) []byte {
	// The capacity leaves out the batch on purpose. make would zero that memory first, while append
	// grows the slice without zeroing the bytes that it copies in.
	b := make([]byte, 0, headBytes)
	if w.Number == 0 {
		b = command.Append(b, command.Head{Kind: kindProduce, Tag: tag, Now: now})
	} else {
		b = command.Append(b, command.Head{Kind: kindTransactional, Tag: tag, Now: now})
		b = codec.AppendUvarint(b, w.Number)
	}
	b = codec.AppendUvarint(b, uint64(age))
	return w.append(b, now)
}

// EncodeResumed is EncodeTransactional for a batch that need not follow its producer's last one,
// because the partition may have forgotten that. It needs api.IntegrityLevel.
func EncodeResumed(tag Tag, now, age api.Milliseconds, w Write) []byte {
	b := codec.AppendUvarint(command.Append(nil, command.Head{Kind: kindResumed, Tag: tag, Now: now}), w.Number)
	return w.append(codec.AppendUvarint(b, uint64(age)), now)
}

// EncodeTrim makes the command that deletes the records below an offset. -1 deletes all records
// that are there when the command is applied.
func EncodeTrim(tag Tag, now api.Milliseconds, before api.Offset) []byte {
	b := command.Append(nil, command.Head{Kind: kindTrim, Tag: tag, Now: now})
	return codec.AppendUvarint(b, uint64(before+1))
}

// EncodeAge makes the command that records the time elapsed since the log began, which is the clock
// for retention. When a replica applies the command, it also drops the records that are too old.
func EncodeAge(tag Tag, now, age api.Milliseconds) []byte {
	return encodeWithAge(kindAge, tag, now, age)
}

// EncodeSettings makes the command that changes a partition's settings. Those of compaction need
// api.CompactionLevel.
func EncodeSettings(tag Tag, now api.Milliseconds, settings Settings) []byte {
	if settings.Compaction != (Compaction{}) {
		return settings.Compaction.append(settings.append(command.Append(nil, command.Head{Kind: kindCompacted, Tag: tag, Now: now})))
	}
	return settings.append(command.Append(nil, command.Head{Kind: kindSettings, Tag: tag, Now: now}))
}

// EncodeRoll makes the command after which every replica begins a new segment.
func EncodeRoll(tag Tag, now api.Milliseconds) []byte {
	return command.Append(nil, command.Head{Kind: kindRoll, Tag: tag, Now: now})
}

// Rolls reports whether data is a command after which this log begins a new segment.
func (s *State) Rolls(data []byte) bool {
	c, ok := decode(data)
	return ok && (c.head.Kind == kindRoll || c.head.Kind == kindPass) && s.level >= levelOf(c.head.Kind)
}

// OnlyAppends reports whether data is a command with a batch, a marker, a piece, a restored range or changes of shares.
func OnlyAppends(data []byte) bool {
	c, ok := decode(data)
	return ok && (c.hasBatch() || c.head.Kind == kindPiece || c.head.Kind == kindRange || c.head.Kind == kindShares)
}

// Batch returns the record batch or the marker of a command. It returns false if data has neither.
// The batch is a part of data, not a copy.
func Batch(data []byte) ([]byte, bool) {
	c, ok := decode(data)
	return c.batch, ok && c.hasBatch()
}

// TransactionNumber returns the number of the transaction to which a command belongs, or 0.
func TransactionNumber(data []byte) uint64 {
	c, _ := decode(data)
	return c.number
}

// decoded is a command after decoding. Which fields are set depends on its kind.
type decoded struct {
	head     command.Head
	age      api.Milliseconds
	batch    []byte
	number   uint64
	before   api.Offset
	settings Settings
	level    api.Level
	piece    Piece
	restored Range
	changes  []byte
	floor    Floor
}

func (c *decoded) hasBatch() bool {
	return c.head.Kind == kindProduce || c.head.Kind == kindTransactional || c.head.Kind == kindResumed
}

// decode reads a command. It returns the head even if the rest is malformed, because the proposer
// still needs an answer.
func decode(data []byte) (decoded, bool) {
	r := codec.NewReader(data)
	head, ok := command.Read(r)
	c := decoded{head: head}
	switch head.Kind {
	case kindProduce:
		c.age, c.batch = api.Milliseconds(r.Uvarint()), r.Bytes()
	case kindTransactional, kindResumed:
		c.number, c.age, c.batch = r.Uvarint(), api.Milliseconds(r.Uvarint()), r.Bytes()
		ok = ok && (c.number != 0 || head.Kind == kindResumed)
	case kindTrim:
		c.before = api.Offset(r.Uvarint()) - 1
	case kindAge:
		c.age = api.Milliseconds(r.Uvarint())
	case kindPass, kindStamp:
		c.age, c.before = api.Milliseconds(r.Uvarint()), api.Offset(r.Uvarint())
	case kindPiece:
		c.age, c.piece = api.Milliseconds(r.Uvarint()), readPiece(r)
		ok = ok && c.piece.From >= 0
	case kindRange, kindLeap:
		c.age, c.restored = api.Milliseconds(r.Uvarint()), readRange(r)
	case kindFloor:
		c.floor = readFloor(r)
	case kindShares:
		c.changes = r.Bytes()
	case kindSettings, kindCompacted:
		settings, sound := readSettings(r)
		if sound && head.Kind == kindCompacted {
			settings.Compaction, sound = readCompaction(r)
		}
		c.settings, ok = settings, ok && sound
	case kindRoll:
	case command.KindLevel:
		c.level = api.Level(r.Uvarint())
	default:
		return c, false
	}
	return c, ok && c.age >= 0 && r.Close() == nil
}

// levelOf returns the cluster level from which a log may hold a kind of command.
func levelOf(kind byte) api.Level {
	switch kind {
	case kindRoll:
		return RollLevel
	case kindTransactional:
		return api.TransactionLevel
	case kindCompacted, kindPass, kindPiece, kindStamp:
		return api.CompactionLevel
	case kindRange:
		return api.OperationsLevel
	case kindResumed:
		return api.IntegrityLevel
	case kindShares:
		return api.ShareLevel
	case kindFloor, kindLeap:
		return api.SafetyLevel
	}
	return 0
}

func (out *Outcome) refuse(code api.Code, format string, args ...any) {
	out.Code, out.Message = code, fmt.Sprintf(format, args...)
}
