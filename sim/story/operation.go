package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// operation describes an event of the history in words: what a client asked for, or what it
// learned. If the result includes the given record, the text mentions no other records.
func operation(h *histories.History, host string, index histories.Index, record histories.Value) string {
	e, call := &h.Events[index], findCall(h, index)
	if e.Kind == histories.Invoke {
		return fmt.Sprintf("%s asks to %s%s", host, Request(call, recording.RecordName), partitionInBrackets(call))
	}
	return host + " " + learned(call, e, record, recording.RecordName)
}

// findCall returns the call with which an operation began. index is the event that began or ended
// it.
func findCall(h *histories.History, index histories.Index) *histories.Call {
	process := h.Events[index].Process
	for i := index; i >= 0; i-- {
		if e := &h.Events[i]; e.Process == process && e.Call != nil {
			return e.Call
		}
	}
	return &histories.Call{Op: h.Events[index].Op}
}

// Request says what an operation asks for. The text names partitions only for a commit.
func Request(c *histories.Call, name recording.Naming) string {
	switch c.Op {
	case histories.Produce:
		return "produce " + name.Records(c.Values) + inTransaction(c)
	case histories.EndTxn:
		return fmt.Sprintf("%s transaction %d", recording.Decision(c.Commit), c.Txn)
	case histories.Fetch:
		return fmt.Sprintf("fetch from offset %d", c.Offset)
	case histories.ListOffsets:
		return fmt.Sprintf("list offsets (%s)", strings.ToLower(c.Spec.String()))
	case histories.DeleteRecords:
		return fmt.Sprintf("delete the records before %d", c.Offset)
	case histories.Acquire:
		return "acquire records for group " + c.Group
	case histories.Acknowledge:
		return checker.DescribeAcks(c.Offsets)
	case histories.Registry:
		return checker.DescribeRegistryCall(c.Registry)
	case histories.Commit:
		var all []string
		for _, o := range c.Offsets {
			all = append(all, fmt.Sprintf("%s at %d", Place(o.Topic, o.Partition), o.Offset))
		}
		if c.Txn != 0 {
			return "stage the offsets " + strings.Join(all, ", ") + inTransaction(c)
		}
		return "commit " + strings.Join(all, ", ")
	}
	return strings.ReplaceAll(c.Op.String(), "_", " ")
}

func inTransaction(c *histories.Call) string {
	if c.Txn == 0 {
		return ""
	}
	return fmt.Sprintf(" in transaction %d", c.Txn)
}

// Outcome says how an operation ended. e is the event that ended it.
func Outcome(e *histories.Event) string {
	switch e.Kind {
	case histories.Fail:
		return "failed, " + e.Code.String()
	case histories.Info:
		return "outcome unknown, " + e.Code.String()
	}
	a := e.Answer
	switch e.Op {
	case histories.Fetch, histories.Acquire:
		if len(a.Records) == 0 {
			return "nothing there"
		}
		return offsets(a.Records)
	case histories.Registry:
		return checker.DescribeRegistryAnswer(a.Registry)
	case histories.InitProducer:
		return fmt.Sprintf("producer %d, epoch %d", a.Producer, a.Epoch)
	case histories.Produce, histories.ListOffsets, histories.FetchOffset:
		if a.Offset == histories.NoOffset {
			return "none"
		}
		return fmt.Sprintf("offset %d", a.Offset)
	}
	return "done"
}

// offsets lists the offsets of some records in their order, so that a gap or a step back shows.
func offsets(records []histories.Record) string {
	if len(records) == 1 {
		return fmt.Sprintf("offset %d", records[0].Offset)
	}
	var all []string
	for _, run := range Consecutive(records) {
		text := fmt.Sprint(run[0].Offset)
		if len(run) > 1 {
			text += fmt.Sprintf(" to %d", run[len(run)-1].Offset)
		}
		all = append(all, text)
	}
	if most := 8; len(all) > most {
		all = append(all[:most-2], "...", all[len(all)-1])
	}
	return "offsets " + strings.Join(all, ", ")
}

// Consecutive splits records into runs with consecutive offsets.
func Consecutive(records []histories.Record) (runs [][]histories.Record) {
	first := 0
	for i := range records {
		if i+1 == len(records) || records[i+1].Offset != records[i].Offset+1 {
			runs, first = append(runs, records[first:i+1]), i+1
		}
	}
	return runs
}

// learned describes the result of a client operation, given its call c and its completion e. If the
// result includes the given record, the text reports only that record's offset. Pass
// histories.Unreadable if no record is of special interest.
func learned(c *histories.Call, e *histories.Event, record histories.Value, name recording.Naming) string {
	place := Place(c.Topic, c.Partition)
	if found := find(e.Answer, record, name); found != "" {
		return fmt.Sprintf("reads %s of %s", found, place)
	}
	nth := slices.Index(c.Values, record)
	if len(c.Values) == 1 {
		nth = 0
	}
	switch {
	case e.Kind != histories.Ok:
	case c.Op == histories.Produce && nth >= 0:
		return fmt.Sprintf("learns that record %s is at offset %d of %s", name(c.Values[nth]), e.Answer.Offset+api.Offset(nth), place) + inTransaction(c)
	case c.Op == histories.Fetch && len(e.Answer.Records) == 0 && e.Answer.Next > c.Offset:
		return fmt.Sprintf("reads %s from offset %d, and finds nothing below %d", place, c.Offset, e.Answer.Next)
	case c.Op == histories.Fetch && len(e.Answer.Records) == 0:
		return fmt.Sprintf("reads %s from offset %d, and finds nothing", place, c.Offset)
	case c.Op == histories.Fetch:
		return fmt.Sprintf("reads %s of %s, from record %s on", offsets(e.Answer.Records), place, name(e.Answer.Records[0].Value))
	case c.Op == histories.ListOffsets && c.Spec == api.OffsetSpec_EARLIEST:
		return fmt.Sprintf("learns that %s begins at offset %d", place, e.Answer.Offset)
	case c.Op == histories.ListOffsets && c.Spec == api.OffsetSpec_LATEST:
		return fmt.Sprintf("learns that %s ends at offset %d", place, e.Answer.Offset)
	}
	return fmt.Sprintf("asked to %s: %s%s", Request(c, name), Outcome(e), partitionInBrackets(c))
}

// find looks for a record in an answer. It returns the record's name and its offsets, or "" if the
// record is not there. If the answer has only one record, find describes that record and ignores
// the parameter record.
func find(a *histories.Answer, record histories.Value, name recording.Naming) string {
	switch {
	case a == nil:
		return ""
	case len(a.Records) == 1:
		record = a.Records[0].Value
	case record == histories.Unreadable:
		return ""
	}
	var places []string
	for _, r := range a.Records {
		if r.Value == record {
			places = append(places, fmt.Sprintf("at offset %d", r.Offset))
		}
	}
	if len(places) == 0 {
		return ""
	}
	return fmt.Sprintf("record %s %s", name(record), strings.Join(places, " and "))
}

// partitionInBrackets returns the partition of a call in brackets. The function Event writes the
// partitions of messages in the same way.
func partitionInBrackets(c *histories.Call) string {
	if c.Topic == "" {
		return ""
	}
	return fmt.Sprintf(" [%s]", Place(c.Topic, c.Partition))
}

// Ownership says what a member of a consumer group does with a partition. The text lacks its subject.
func Ownership(n *histories.Note) string {
	place := Place(n.Topic, n.Partition)
	switch n.Op {
	case histories.Assigned:
		return fmt.Sprintf("begins to read %s at offset %d, as a member of group %s", place, n.Offset, n.Group)
	case histories.Processed:
		return fmt.Sprintf("has processed %s up to offset %d", place, n.Offset)
	case histories.Drained:
		return fmt.Sprintf("has nothing left to deliver of %s below offset %d", place, n.Offset)
	case histories.Revoked:
		return fmt.Sprintf("gives %s up", place)
	}
	return "has lost " + place
}

// Concerns reports whether an event of the history is about a partition.
func Concerns(h *histories.History, index histories.Index, partition string) bool {
	if n := h.Events[index].Note; n != nil {
		return Place(n.Topic, n.Partition) == partition
	}
	call := findCall(h, index)
	return Place(call.Topic, call.Partition) == partition || slices.ContainsFunc(call.Offsets, func(o histories.GroupOffset) bool {
		return Place(o.Topic, o.Partition) == partition
	})
}

// Place returns the name of a partition, or "" if there is no topic.
func Place(topic string, partition api.Partition) string {
	if topic == "" {
		return ""
	}
	return checker.Key{Topic: topic, Partition: partition}.String()
}
