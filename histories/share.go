package histories

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
)

// Ack is what a member of a share group says about a record that it holds.
type Ack uint8

// Values of Ack. They have Kafka's numbers.
const (
	// Accept: the record is processed.
	Accept Ack = iota + 1
	// Release: the record is to be delivered again.
	Release
	// Reject: the record cannot be processed, and is not to be delivered again.
	Reject
	// Renew: the member needs more time.
	Renew
)

var ackNames = [...]string{Accept: "accept", Release: "release", Reject: "reject", Renew: "renew"}

// String returns the name as it is written in a history.
func (a Ack) String() string { return name(ackNames[:], int(a)) }

// JSON fields of share groups. The deliveries must follow the records.
var (
	session          = number("member", 1, math.MaxUint64, func(e *Event) *uint64 { return &e.Call.Member })
	acknowledgements = field{name: "offsets", put: putAcks, get: getAcks}
	deliveries       = field{name: "deliveries", put: putDeliveries, get: getDeliveries}
	leaderTerm       = optional(number("term", 1, math.MaxInt32, func(e *Event) *int32 { return &e.Answer.Term }))
	deliveryLimit    = optional(number("delivery_limit", 1, math.MaxInt16, func(e *Event) *int16 { return &e.Note.DeliveryLimit }))
	lockTime         = optional(number("lock", 1, math.MaxInt64, func(e *Event) *Time { return &e.Note.Lock }))
)

func putAcks(b []byte, e *Event) []byte {
	b = append(b, '[')
	for i, o := range e.Call.Offsets {
		if i > 0 {
			b = append(b, ',')
		}
		b = fmt.Appendf(b, "[%d,%q]", o.Offset, o.Ack)
	}
	return append(b, ']')
}

func getAcks(raw []byte, e *Event) error {
	bad := func() error {
		return fmt.Errorf("is %s and should be a list of [offset,type], with the types %q", shortText(raw), ackNames[Accept:])
	}
	var list [][]json.RawMessage
	if json.Unmarshal(raw, &list) != nil || list == nil {
		return bad()
	}
	for _, parts := range list {
		var word string
		if len(parts) != 2 || json.Unmarshal(parts[1], &word) != nil {
			return bad()
		}
		offset, err := strconv.ParseInt(string(parts[0]), 10, 64)
		ack := slices.Index(ackNames[:], word)
		if err != nil || ack < int(Accept) {
			return bad()
		}
		e.Call.Offsets = append(e.Call.Offsets, GroupOffset{Offset: api.Offset(offset), Ack: Ack(ack)})
	}
	return nil
}

func putDeliveries(b []byte, e *Event) []byte {
	counts := make([]int64, len(e.Answer.Records))
	for i, r := range e.Answer.Records {
		counts[i] = int64(r.Deliveries)
	}
	return putIntegers(b, counts)
}

func getDeliveries(raw []byte, e *Event) error {
	var counts []int64
	tooLarge := func(n int64) bool { return n != int64(int16(n)) }
	if !integers(raw, &counts) || len(counts) != len(e.Answer.Records) || slices.ContainsFunc(counts, tooLarge) {
		return fmt.Errorf("is %s and should be a list of one 16-bit count for each record", shortText(raw))
	}
	for i, n := range counts {
		e.Answer.Records[i].Deliveries = int16(n)
	}
	return nil
}
