package story

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// namer replaces numbers by names that people know, in the messages of the checker and the oracles.
// For example, "group 7" becomes "orders/2".
type namer struct {
	recording *recording.Recording
	history   *histories.History
}

var (
	groupNumber = regexp.MustCompile(`\bgroup (\d+)\b`)
	valueNumber = regexp.MustCompile(`\b[vV]alue (\d+)\b`)
	// namedGroup matches the number of a raft group after the name of its partition.
	namedGroup = regexp.MustCompile(`(/\d+) \(group \d+\)`)
	// aloneNumber matches a record's value without the word "value" before it, as in "produce
	// 5497558146560". Timestamps and epochs may have as many digits.
	aloneNumber = regexp.MustCompile(`\b\d{13,15}\b`)
	// operationNumber matches text such as "operation 12 (process 3: " in the checker's messages.
	operationNumber = regexp.MustCompile(`\boperation (\d+) \(process \d+: `)
	eventNumber     = regexp.MustCompile(`\bevent \d+(?: to \d+)?`)
	memberNumber    = regexp.MustCompile(`\bmember \d+\b`)
	nodeNumber      = regexp.MustCompile(`\bnode \d+\b`)
	digitsOnly      = regexp.MustCompile(`\d+`)
	// longID matches the id of a cluster. Its first digits suffice to tell two clusters apart.
	longID = regexp.MustCompile(`\b([0-9a-f]{8})[0-9a-f]{24}\b`)
)

func (n namer) text(message string) string {
	message = namedGroup.ReplaceAllString(message, "$1")
	message = groupNumber.ReplaceAllStringFunc(message, func(found string) string {
		number, err := strconv.ParseUint(strings.TrimPrefix(found, "group "), 10, 64)
		if name := n.recording.Names[api.GroupID(number)]; err == nil && name != "" {
			return name
		}
		return found
	})
	message = valueNumber.ReplaceAllStringFunc(message, func(found string) string {
		word, digits, _ := strings.Cut(found, " ")
		number, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return found
		}
		record := "record "
		if word == "Value" {
			record = "Record "
		}
		return record + recording.RecordName(histories.Value(number))
	})
	message = aloneNumber.ReplaceAllStringFunc(message, func(digits string) string {
		number, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || !n.isRecord(histories.Value(number)) {
			return digits
		}
		return recording.RecordName(histories.Value(number))
	})
	message = operationNumber.ReplaceAllStringFunc(message, n.operation)
	message = nodeNumber.ReplaceAllStringFunc(message, n.node)
	message = memberNumber.ReplaceAllStringFunc(message, n.member)
	message = eventNumber.ReplaceAllStringFunc(message, func(found string) string {
		return digitsOnly.ReplaceAllStringFunc(strings.TrimPrefix(found, "event "), n.time)
	})
	message = longID.ReplaceAllString(message, "$1")
	return plain(hostName.ReplaceAllString(message, "$1"))
}

// operation rewrites a match such as "operation 12 (process 3: " to name the client instead.
func (n namer) operation(found string) string {
	index, _ := strconv.Atoi(digitsOnly.FindString(found)) // too large a number matches no event
	for i := range n.recording.Events {
		if e := &n.recording.Events[i]; e.Kind == recording.Asked && int(e.Index) == index {
			return e.Host + " ("
		}
	}
	return found
}

// node replaces the id of a node by the name of its host. Nodes get their ids in the order in which
// they join, so node 3 need not be n3.
func (n namer) node(found string) string {
	serves := testbed.NodeServes + ": " + found + " "
	for i := range n.recording.Events {
		if e := &n.recording.Events[i]; strings.HasPrefix(e.Text, serves) {
			return e.Host
		}
	}
	return found
}

// member appends the client's name to a member's id: "member 4" becomes "member 4 (m4)".
func (n namer) member(found string) string {
	id, _ := strconv.ParseUint(digitsOnly.FindString(found), 10, 64) // too large a number matches no member
	for i := range n.recording.Events {
		if e := &n.recording.Events[i]; e.Kind == recording.Owned && n.history.Events[e.Index].Note.Member == id {
			return found + " (" + e.Host + ")"
		}
	}
	return found
}

// time replaces the index of an event of the history by its time.
func (n namer) time(digits string) string {
	if i, err := strconv.Atoi(digits); err == nil && i < len(n.history.Events) {
		return millis(int64(env.Time(n.history.Events[i].Time) / env.Microsecond))
	}
	return "event " + digits
}

// isRecord reports whether a client sent or read a record with this value.
func (n namer) isRecord(value histories.Value) bool {
	return slices.ContainsFunc(n.history.Events, func(e histories.Event) bool {
		return e.Call != nil && slices.Contains(e.Call.Values, value) ||
			e.Answer != nil && slices.ContainsFunc(e.Answer.Records, func(r histories.Record) bool { return r.Value == value })
	})
}
