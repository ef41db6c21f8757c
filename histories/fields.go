package histories

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

// field describes one JSON field in a line of a history file. Reading and writing use the same
// table of fields, so they always agree.
type field struct {
	name string
	// optional: the field is left out of the line if its value is zero.
	optional bool
	// put appends the value to the line. It is not called if the field is left out.
	put func(b []byte, e *Event) []byte
	// get reads the value into the event. The error says what is wrong with the value.
	get  func(raw []byte, e *Event) error
	zero func(e *Event) bool
}

// header has the fields with which every line begins.
var header = []field{
	number("index", 0, math.MaxInt64-1, func(e *Event) *Index { return &e.Index }),
	number("time", 0, math.MaxInt64, func(e *Event) *Time { return &e.Time }),
	number("process", -1, math.MaxInt64, func(e *Event) *Process { return &e.Process }),
	enum("kind", kindNames[:], func(e *Event) *Kind { return &e.Kind }),
	opField,
}

var opField = enum("op", opNames[:], func(e *Event) *Op { return &e.Op })

// JSON fields for the arguments of a client's operation (Event.Call).
var (
	topic      = text("topic", func(e *Event) *string { return &e.Call.Topic })
	partition  = number("partition", 0, math.MaxInt32, func(e *Event) *api.Partition { return &e.Call.Partition })
	acks       = enum("acks", []string{api.Acks_ALL: "all", api.Acks_NONE: "none"}, func(e *Event) *api.Acks { return &e.Call.Acks })
	producer   = optional(number("producer", 1, math.MaxInt64, func(e *Event) *api.ProducerID { return &e.Call.Producer }))
	epoch      = number("epoch", 0, math.MaxInt16, func(e *Event) *api.Epoch { return &e.Call.Epoch })
	sequence   = number("sequence", 0, math.MaxInt32, func(e *Event) *api.Sequence { return &e.Call.Sequence })
	asked      = number("offset", math.MinInt64, math.MaxInt64, func(e *Event) *api.Offset { return &e.Call.Offset })
	before     = number("before", math.MinInt64, math.MaxInt64, func(e *Event) *api.Offset { return &e.Call.Offset })
	spec       = enum("spec", specNames, func(e *Event) *api.OffsetSpec { return &e.Call.Spec })
	partitions = number("partitions", math.MinInt32, math.MaxInt32, func(e *Event) *int32 { return &e.Call.Partitions })
	continued  = flag("continue", func(e *Event) *bool { return &e.Call.Continue })
	final      = flag("final", func(e *Event) *bool { return &e.Call.Final })
	values     = field{name: "values", put: putValues, get: getValues}
	times      = perValue("times", func(e *Event) *[]int64 { return &e.Call.Times })
	mayStamp   = flag("may_stamp", func(e *Event) *bool { return &e.Call.MayStamp })
	inputs     = perValue("from", func(e *Event) *[]Value { return &e.Call.From })
	recordKeys = perValue("keys", func(e *Event) *[]Key { return &e.Call.Keys })
	txn        = number("txn", 1, math.MaxInt64, func(e *Event) *Txn { return &e.Call.Txn })
	decision   = field{name: "commit", put: putDecision, get: getDecision}
	isolation  = optional(enum("isolation", isolationNames, func(e *Event) *api.Isolation { return &e.Call.Isolation }))
	group      = text("group", func(e *Event) *string { return &e.Call.Group })
	member     = optional(number("member", 1, math.MaxUint64, func(e *Event) *uint64 { return &e.Call.Member }))
	reached    = field{name: "offsets", put: putOffsets, get: getOffsets}
	sought     = optional(number("at", math.MinInt64, math.MaxInt64, func(e *Event) *int64 { return &e.Call.Time }))
)

var specNames = []string{
	api.OffsetSpec_LATEST: "latest", api.OffsetSpec_EARLIEST: "earliest",
	api.OffsetSpec_AT_TIME: "at_time", api.OffsetSpec_HIGHEST_TIME: "highest_time",
}

var isolationNames = []string{
	api.Isolation_COMMITTED_RECORDS: "committed_records", api.Isolation_READ_COMMITTED: "read_committed", api.Isolation_READ_UNCOMMITTED: "read_uncommitted",
}

// calls[op] lists the fields that follow the header when op is invoked.
var calls = [...][]field{
	Produce:       {topic, partition, values, times, mayStamp, acks, producer, ofProducer(epoch), ofProducer(sequence), optional(txn), inputs, recordKeys, tombstonesField()},
	Fetch:         {topic, partition, asked, continued, final, optional(group), member, optional(txn), isolation},
	ListOffsets:   {topic, partition, spec, sought, final, isolation},
	DeleteRecords: {topic, partition, before},
	CreateTopic:   {topic, partitions},
	DeleteTopic:   {topic},
	InitProducer:  {producer, ofProducer(epoch)},
	Commit:        {group, member, reached, optional(txn)},
	FetchOffset:   {group, topic, partition},
	EndTxn:        {txn, decision},
	Acquire:       {group, session, topic, partition, isolation},
	Acknowledge:   {group, session, topic, partition, acknowledgements},
	ResetShare:    {group, topic, partition},
	Registry:      registryCall,
}

// Fields of an answer.
var (
	found         = number("offset", 0, math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.Offset })
	highWatermark = number("high_watermark", int64(NoOffset), math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.HighWatermark })
	logStart      = number("log_start", int64(NoOffset), math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.LogStart })
	given         = number("producer", 1, math.MaxInt64, func(e *Event) *api.ProducerID { return &e.Answer.Producer })
	givenEpoch    = number("epoch", 0, math.MaxInt16, func(e *Event) *api.Epoch { return &e.Answer.Epoch })
	foundTime     = optional(flag("found", func(e *Event) *bool { return &e.Answer.Found }))
	timeFound     = optional(number("stamp", math.MinInt64, math.MaxInt64, func(e *Event) *int64 { return &e.Answer.Time }))
	soughtFrom    = optional(number("log_start", 0, math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.LogStart }))
	committed     = number("offset", int64(NoOffset), math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.Offset })
	records       = field{name: "records", put: putRecords, get: getRecords}
	nextOffset    = optional(number("next", 1, math.MaxInt64, func(e *Event) *api.Offset { return &e.Answer.Next }))
)

// answers[op] lists the JSON fields that follow the common ones when operation op has succeeded.
var answers = [...][]field{
	Produce:       {found, logStart, timeFound},
	Fetch:         {records, highWatermark, logStart, stableField(), nextOffset},
	ListOffsets:   {found, foundTime, timeFound, soughtFrom, nextOffset, leaderTerm},
	DeleteRecords: {logStart},
	CreateTopic:   {},
	DeleteTopic:   {},
	InitProducer:  {given, givenEpoch},
	Commit:        {},
	FetchOffset:   {committed},
	EndTxn:        {},
	Acquire:       {records, deliveries, leaderTerm},
	Acknowledge:   {leaderTerm},
	ResetShare:    {},
	Registry:      registryAnswer,
}

// code is the JSON field with the error code of an operation that failed (Fail) or whose outcome is
// unknown (Info).
var code = field{
	name: "error",
	put:  func(b []byte, e *Event) []byte { return strconv.AppendQuote(b, e.Code.String()) },
	get:  getCode,
}

// JSON fields of a Note: an event that is neither a request nor a response, such as a fault or a
// member's new assignment.
var (
	faultName     = text("name", func(e *Event) *string { return &e.Note.Name })
	target        = text("target", func(e *Event) *string { return &e.Note.Target })
	phase         = enum("phase", phaseNames[:], func(e *Event) *Phase { return &e.Note.Phase })
	ledTopic      = optional(text("topic", func(e *Event) *string { return &e.Note.Topic }))
	ledPartition  = ofTopic(number("partition", 0, math.MaxInt32, func(e *Event) *api.Partition { return &e.Note.Partition }))
	term          = number("term", 0, math.MaxUint64, func(e *Event) *api.Term { return &e.Note.Term })
	node          = number("node", 0, math.MaxUint64, func(e *Event) *api.NodeID { return &e.Note.Node })
	noteGroup     = text("group", func(e *Event) *string { return &e.Note.Group })
	noteMember    = number("member", 1, math.MaxUint64, func(e *Event) *uint64 { return &e.Note.Member })
	noteTopic     = text("topic", func(e *Event) *string { return &e.Note.Topic })
	notePartition = number("partition", 0, math.MaxInt32, func(e *Event) *api.Partition { return &e.Note.Partition })
	noteOffset    = number("offset", 0, math.MaxInt64, func(e *Event) *api.Offset { return &e.Note.Offset })
	noteNext      = number("next", 0, math.MaxInt64, func(e *Event) *api.Offset { return &e.Note.Next })
	wasCommitted  = flag("committed", func(e *Event) *bool { return &e.Note.Committed })
	isStale       = flag("stale", func(e *Event) *bool { return &e.Note.Stale })
	tombstoneTime = optional(number("delete_retention", 1, math.MaxInt64, func(e *Event) *Time { return &e.Note.DeleteRetention }))
	notes         = map[Op][]field{
		Fault: {faultName, target, phase}, Leader: {ledTopic, ledPartition, term, node},
		Assigned:   {noteGroup, noteMember, noteTopic, notePartition, noteOffset, wasCommitted, isStale},
		Processed:  {noteGroup, noteMember, noteTopic, notePartition, noteOffset},
		Revoked:    {noteGroup, noteMember, noteTopic, notePartition},
		Lost:       {noteGroup, noteMember, noteTopic, notePartition},
		Retention:  {ledTopic},
		Allowed:    {faultName, ledTopic, optional(target)},
		Occasion:   {faultName, target},
		Compaction: {ledTopic, tombstoneTime},
		Share:      {noteGroup, deliveryLimit, lockTime},
		Drained:    {noteGroup, noteTopic, notePartition, noteOffset},
		Recovered:  {noteTopic, notePartition, noteOffset, noteNext},
		Jepsen:     {optional(target)}, OpenTransactions: {}, LoadEnded: {},
	}
	failedFetch   = append([]field{code}, answers[Fetch]...)
	failedAnother = []field{code}
)

// fieldNames are the names of all fields of all events.
var fieldNames = func() map[string]bool {
	all := slices.Concat([][]field{header, failedFetch}, calls[:], answers[:])
	for op := range opNames {
		all = append(all, notes[Op(op)])
	}
	names := make(map[string]bool)
	for _, fields := range all {
		for _, f := range fields {
			names[f.name] = true
		}
	}
	return names
}()

// number makes a field that holds an integer from low to high.
func number[T ~int16 | ~int32 | ~int64 | ~uint64](name string, low int64, high uint64, at func(*Event) *T) field {
	return field{
		name: name,
		zero: func(e *Event) bool { return *at(e) == 0 },
		put: func(b []byte, e *Event) []byte {
			v := *at(e)
			if v > 0 {
				return strconv.AppendUint(b, uint64(v), 10)
			}
			return strconv.AppendInt(b, int64(v), 10)
		},
		get: func(raw []byte, e *Event) error {
			if v, err := strconv.ParseUint(string(raw), 10, 64); err == nil && v <= high && (low <= 0 || v >= uint64(low)) {
				*at(e) = T(v)
				return nil
			}
			if v, err := strconv.ParseInt(string(raw), 10, 64); err == nil && v < 0 && v >= low {
				*at(e) = T(v)
				return nil
			}
			return fmt.Errorf("is %s and should be an integer from %d to %d", shortText(raw), low, high)
		},
	}
}

// enum makes a field that holds one of the given names.
func enum[T ~uint8 | ~int32](name string, names []string, at func(*Event) *T) field {
	return field{
		name: name,
		zero: func(e *Event) bool { return *at(e) == 0 },
		put:  func(b []byte, e *Event) []byte { return strconv.AppendQuote(b, names[*at(e)]) },
		get: func(raw []byte, e *Event) error {
			for i, n := range names {
				if n != "" && len(raw) == len(n)+2 && raw[0] == '"' && string(raw[1:len(raw)-1]) == n {
					*at(e) = T(i)
					return nil
				}
			}
			known := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == "" })
			return fmt.Errorf("is %s and should be one of %q", shortText(raw), known)
		},
	}
}

// text makes a field that holds a string of valid UTF-8.
func text(name string, at func(*Event) *string) field {
	return field{
		name: name,
		zero: func(e *Event) bool { return *at(e) == "" },
		put: func(b []byte, e *Event) []byte {
			quoted, err := json.Marshal(*at(e))
			if err != nil {
				panic(fmt.Sprintf("histories: string cannot be encoded: %q", *at(e)))
			}
			return append(b, quoted...)
		},
		get: func(raw []byte, e *Event) error {
			if c := (cursor{text: raw}); len(raw) > 0 && raw[0] == '"' && c.skipString() && c.isAtEnd() {
				*at(e) = string(raw[1 : len(raw)-1])
				return nil
			}
			if len(raw) == 0 || raw[0] != '"' || json.Unmarshal(raw, at(e)) != nil {
				return fmt.Errorf("is %s and should be a string", shortText(raw))
			}
			return nil
		},
	}
}

// flag makes a field that is either true or left out.
func flag(name string, at func(*Event) *bool) field {
	return optional(field{
		name: name,
		zero: func(e *Event) bool { return !*at(e) },
		put:  func(b []byte, _ *Event) []byte { return append(b, "true"...) },
		get: func(raw []byte, e *Event) error {
			if string(raw) != "true" {
				return fmt.Errorf("is %s and should be true, or left out", shortText(raw))
			}
			*at(e) = true
			return nil
		},
	})
}

func optional(f field) field {
	f.optional = true
	return f
}

// ofProducer makes a field that is written if and only if the call names a producer.
func ofProducer(f field) field {
	f.optional = true
	f.zero = func(e *Event) bool { return e.Call.Producer == 0 }
	return f
}

// ofTopic makes a field that is written if and only if the event's Note.Topic is set.
func ofTopic(f field) field {
	f.optional = true
	f.zero = func(e *Event) bool { return e.Note.Topic == "" }
	return f
}

func putValues(b []byte, e *Event) []byte { return putIntegers(b, e.Call.Values) }

func putIntegers[T ~int64](b []byte, list []T) []byte {
	b = append(b, '[')
	for i, v := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, int64(v), 10)
	}
	return append(b, ']')
}

func getValues(raw []byte, e *Event) error {
	if !integers(raw, &e.Call.Values) || len(e.Call.Values) == 0 {
		return fmt.Errorf("is %s and should be a list of at least one integer", shortText(raw))
	}
	return nil
}

// perValue makes an optional field of a produce that has one integer for each value. It must follow
// the values in the table of fields.
func perValue[T ~int64](name string, at func(*Event) *[]T) field {
	return optional(field{
		name: name,
		zero: func(e *Event) bool { return *at(e) == nil },
		put:  func(b []byte, e *Event) []byte { return putIntegers(b, *at(e)) },
		get: func(raw []byte, e *Event) error {
			if !integers(raw, at(e)) || len(*at(e)) != len(e.Call.Values) {
				return fmt.Errorf("is %s and should be a list of as many integers as there are values", shortText(raw))
			}
			return nil
		},
	})
}

// tombstonesField makes the field of a produce's tombstones. It must follow the values.
func tombstonesField() field {
	f := perValue("tombstones", func(e *Event) *[]Value { return &e.Call.Tombstones })
	f.zero = func(e *Event) bool { return len(e.Call.Tombstones) == 0 }
	f.get = func(raw []byte, e *Event) error {
		ok := integers(raw, &e.Call.Tombstones)
		rest := e.Call.Tombstones
		for _, v := range e.Call.Values {
			if len(rest) > 0 && rest[0] == v {
				rest = rest[1:]
			}
		}
		if !ok || len(rest) > 0 {
			return fmt.Errorf("is %s and should be a list of some of the values, in their order", shortText(raw))
		}
		return nil
	}
	return f
}

func putDecision(b []byte, e *Event) []byte { return strconv.AppendBool(b, e.Call.Commit) }

func getDecision(raw []byte, e *Event) error {
	if e.Call.Commit = string(raw) == "true"; !e.Call.Commit && string(raw) != "false" {
		return fmt.Errorf("is %s and should be true or false", shortText(raw))
	}
	return nil
}

// stableField makes the field of the stable offset, where 0 differs from none.
func stableField() field {
	f := optional(number("stable", 0, math.MaxInt64, func(e *Event) *api.Offset {
		if e.Answer.Stable == nil {
			e.Answer.Stable = new(api.Offset)
		}
		return e.Answer.Stable
	}))
	f.zero = func(e *Event) bool { return e.Answer.Stable == nil }
	return f
}

// integers parses a JSON list of integers, and stores them in list. It returns false for anything
// else, null included.
func integers[T ~int64](raw []byte, list *[]T) bool {
	if plain, ok := plainIntegers[T](raw); ok {
		*list = plain
		return true
	}
	var read []*T
	if json.Unmarshal(raw, &read) != nil || slices.Contains(read, nil) {
		return false
	}
	for _, v := range read {
		*list = append(*list, *v)
	}
	return true
}

func putRecords(b []byte, e *Event) []byte {
	b = append(b, '[')
	for i, r := range e.Answer.Records {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, '['), int64(r.Offset), 10)
		b = strconv.AppendInt(append(b, ','), int64(r.Value), 10)
		if r.Corrupt {
			b = append(b, `,"corrupt"`...)
		} else if r.Changed != 0 {
			b = strconv.AppendQuote(append(b, ','), r.Changed.String())
		}
		b = append(b, ']')
	}
	return append(b, ']')
}

func getRecords(raw []byte, e *Event) error {
	bad := func() error {
		return fmt.Errorf(`is %s and should be a list of [offset,value] or [offset,value,"corrupt"]`, shortText(raw))
	}
	if plain, ok := plainRecords(raw); ok {
		e.Answer.Records = plain
		return nil
	}
	var list [][]json.RawMessage
	if json.Unmarshal(raw, &list) != nil || list == nil {
		return bad()
	}
	e.Answer.Records = make([]Record, 0, len(list))
	for _, parts := range list {
		if len(parts) != 2 && len(parts) != 3 {
			return bad()
		}
		offset, err := strconv.ParseInt(string(parts[0]), 10, 64)
		value, err2 := strconv.ParseInt(string(parts[1]), 10, 64)
		if errors.Join(err, err2) != nil {
			return bad()
		}
		record := Record{Offset: api.Offset(offset), Value: Value(value)}
		if len(parts) == 3 && !record.mark(string(parts[2])) {
			return bad()
		}
		e.Answer.Records = append(e.Answer.Records, record)
	}
	return nil
}

// mark takes the quoted word that says what is wrong with a record, and reports whether it knows the word.
func (r *Record) mark(quoted string) bool {
	for part := KeyPart; part <= ValuePart; part++ {
		if quoted == strconv.Quote(part.String()) {
			r.Changed = part
			return true
		}
	}
	r.Corrupt = quoted == `"corrupt"`
	return r.Corrupt
}

func putOffsets(b []byte, e *Event) []byte {
	b = append(b, '[')
	for i, o := range e.Call.Offsets {
		if i > 0 {
			b = append(b, ',')
		}
		topic, err := json.Marshal(o.Topic)
		if err != nil {
			panic(fmt.Sprintf("histories: string cannot be encoded: %q", o.Topic))
		}
		b = append(append(b, '['), topic...)
		b = strconv.AppendInt(append(b, ','), int64(o.Partition), 10)
		b = strconv.AppendInt(append(b, ','), int64(o.Offset), 10)
		b = append(b, ']')
	}
	return append(b, ']')
}

func getOffsets(raw []byte, e *Event) error {
	bad := func() error {
		return fmt.Errorf("is %s and should be a list of at least one [topic,partition,offset]", shortText(raw))
	}
	var list [][]json.RawMessage
	if json.Unmarshal(raw, &list) != nil || len(list) == 0 {
		return bad()
	}
	for _, parts := range list {
		var o GroupOffset
		null := func(part json.RawMessage) bool { return string(part) == "null" }
		if len(parts) != 3 || slices.ContainsFunc(parts, null) || json.Unmarshal(parts[0], &o.Topic) != nil ||
			json.Unmarshal(parts[1], &o.Partition) != nil || json.Unmarshal(parts[2], &o.Offset) != nil || o.Partition < 0 || o.Offset < 0 {
			return bad()
		}
		e.Call.Offsets = append(e.Call.Offsets, o)
	}
	return nil
}

func getCode(raw []byte, e *Event) error {
	var s string
	if json.Unmarshal(raw, &s) == nil {
		if v, ok := api.Code_value[s]; ok && v != int32(api.Code_OK) {
			e.Code = api.Code(v)
			return nil
		}
	}
	return fmt.Errorf("is %s and should be the name of an error code", shortText(raw))
}

// shortText shortens a text that an error message quotes.
func shortText(raw []byte) string {
	const most = 60
	if len(raw) <= most {
		return string(raw)
	}
	cut := slices.Clone(raw[:most])
	for !utf8.Valid(cut) && len(cut) > most-utf8.UTFMax {
		cut = cut[:len(cut)-1]
	}
	return string(cut) + "..."
}
