package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Blame identifies the record that a failure is about: by its value if that is known, or else by its place.
type Blame struct {
	Value     histories.Value
	Partition string
	Offset    api.Offset
	// Txn is the transaction that the failure is about, or 0. It need not be the record's.
	Txn histories.Txn
}

// Transactions says in which transaction the record was written, and how that and b.Txn ended. It also
// returns their clients. The text is "" if there is no transaction.
func (b Blame) Transactions(r *recording.Recording, h *histories.History, name recording.Naming) (text string, clients []string) {
	operations, _ := h.Operations() // a malformed history has none
	return b.describe(operations, r, h, name)
}

// inHistory is like Transactions for a history without a recording, whose operations may be too many to list.
func (b Blame) inHistory(h *histories.History) string {
	var operations []histories.Operation
	for o := range Completed(h) {
		if _, txn := b.find([]histories.Operation{o}); txn != 0 || o.Call.Op == histories.EndTxn {
			operations = append(operations, o)
		}
	}
	text, _ := b.describe(operations, &recording.Recording{}, h, recording.ByValue)
	return text
}

func (b Blame) describe(operations []histories.Operation, r *recording.Recording, h *histories.History, name recording.Naming) (text string, clients []string) {
	value, written := b.find(operations)
	var sentences []string
	for _, txn := range slices.Compact([]histories.Txn{written, b.Txn}) {
		if txn == 0 {
			continue
		}
		client := clientOf(r, h, txn)
		if txn == written {
			sentences = append(sentences, fmt.Sprintf("Record %s belongs to transaction %d.", name(value), txn))
		}
		sentences = append(sentences, fmt.Sprintf("Transaction %d of %s %s%s.", txn, client, ending(operations, txn), firstMarker(r, h, txn)))
		clients = append(clients, client)
	}
	return strings.Join(sentences, " "), clients
}

// find returns the record and the transaction that wrote it, or 0.
func (b Blame) find(operations []histories.Operation) (histories.Value, histories.Txn) {
	for _, o := range operations {
		c := o.Call
		nth := slices.Index(c.Values, b.Value)
		if b.Value < 0 && o.Answer != nil && o.Answer.Offset >= 0 && Place(c.Topic, c.Partition) == b.Partition {
			nth = int(b.Offset - o.Answer.Offset)
		}
		if nth >= 0 && nth < len(c.Values) {
			return c.Values[nth], c.Txn
		}
	}
	return histories.Unreadable, 0
}

func clientOf(r *recording.Recording, h *histories.History, txn histories.Txn) string {
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == recording.Asked && findCall(h, e.Index).Txn == txn {
			return e.Host
		}
	}
	return "a client"
}

// ending says what a client has learned about the end of its transaction.
func ending(operations []histories.Operation, txn histories.Txn) string {
	text, inDoubt := "was left open by its client", false
	for _, o := range operations {
		switch c := o.Call; {
		case c.Op != histories.EndTxn || c.Txn != txn:
		case o.Outcome == histories.Ok && c.Commit:
			return "was committed"
		case o.Outcome == histories.Ok:
			return "was aborted"
		case inDoubt: // a later refusal does not undo the earlier attempt
		case o.Outcome == histories.Fail:
			text = fmt.Sprintf("failed to %s (%v)", recording.Decision(c.Commit), o.Code)
		default:
			text, inDoubt = fmt.Sprintf("was asked to %s, with an unknown outcome", recording.Decision(c.Commit)), true
		}
	}
	return text
}

// firstMarker says how the cluster ended a transaction. It returns "" if the recording has no marker.
func firstMarker(r *recording.Recording, h *histories.History, txn histories.Txn) string {
	for _, s := range r.Steps(h) {
		if s.Txn == txn && s.Write != nil && s.Write.Marker {
			return fmt.Sprintf("; its first %s marker is written at %s", recording.Decision(s.Write.Commit), millis(r.Micros(&r.Events[s.Event])))
		}
	}
	return ""
}
