package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Testimony describes an event in the proof of an anomaly, with the details that matter for this
// anomaly. The text lacks its subject.
func Testimony(h *histories.History, index histories.Index, a *checker.Anomaly, name recording.Naming) string {
	e := &h.Events[index]
	if e.Note != nil {
		return Ownership(e.Note)
	}
	c := findCall(h, index)
	acked := slices.IndexFunc(c.Offsets, func(o histories.GroupOffset) bool { return o.Offset == a.Offset })
	switch {
	case c.Op == histories.Acknowledge && e.Kind == histories.Ok && acked >= 0:
		return fmt.Sprintf("learns that its %v of offset %d of %s is confirmed", c.Offsets[acked].Ack, a.Offset, Place(c.Topic, c.Partition))
	case e.Kind == histories.Invoke:
		return fmt.Sprintf("asks to %s%s, and never gets an answer", Request(c, name), partitionInBrackets(c))
	case e.Answer == nil:
		return learned(c, e, a.Value, name) + sequenceRemark(c, a)
	case len(e.Answer.Records) > 0:
		return readTestimony(c, e, a, name) + answerRemark(c, e.Answer, a)
	}
	return learned(c, e, a.Value, name) + sequenceRemark(c, a) + answerRemark(c, e.Answer, a)
}

// readTestimony describes a fetch that returned records.
func readTestimony(c *histories.Call, e *histories.Event, a *checker.Anomaly, name recording.Naming) string {
	records := e.Answer.Records
	text := fmt.Sprintf("reads %s from offset %d, and gets %s", Place(c.Topic, c.Partition), c.Offset, offsets(records))
	there := slices.IndexFunc(records, func(r histories.Record) bool { return r.Offset == a.Offset })
	if c.Op == histories.Acquire {
		r := records[max(there, 0)]
		return fmt.Sprintf("acquires record %s at offset %d of %s, as delivery %d", name(r.Value), r.Offset, Place(c.Topic, c.Partition), r.Deliveries)
	}
	switch a.Name {
	case checker.PollSkip, checker.NonmonotonicPoll, checker.IntPollSkip, checker.IntNonmonotonicPoll:
		return text
	case checker.Corrupted:
		if there >= 0 && records[there].Changed != 0 {
			return fmt.Sprintf("%s: the record at offset %d has a change in its %v", text, a.Offset, records[there].Changed)
		}
		return fmt.Sprintf("%s: the record at offset %d fails its checksum", text, a.Offset)
	case checker.LostWrite, checker.TornTransaction, checker.Unseen, checker.InconsistentOffsets:
		if there >= 0 && c.Topic == a.Topic && c.Partition == a.Partition {
			return fmt.Sprintf("%s: offset %d has record %s", text, a.Offset, name(records[there].Value))
		}
		if e.Index != a.Culprit {
			return text
		}
		return fmt.Sprintf("%s: record %s at offset %d is missing", text, name(a.Value), a.Offset)
	}
	return learned(c, e, a.Value, name)
}

// sequenceRemark tells how a producer has numbered a batch, if the anomaly is about that.
func sequenceRemark(c *histories.Call, a *checker.Anomaly) string {
	if c.Producer == 0 || a.Name != checker.BrokenSequence && a.Name != checker.Unfenced && a.Name != checker.NonmonotonicSend {
		return ""
	}
	return fmt.Sprintf("; the batch has sequence %d of producer %d, epoch %d", c.Sequence, c.Producer, c.Epoch)
}

// answerRemark tells the high watermark, log start or timestamp that the anomaly is about.
func answerRemark(c *histories.Call, answer *histories.Answer, a *checker.Anomaly) string {
	search := c.Op == histories.ListOffsets && c.Spec == api.OffsetSpec_AT_TIME
	switch a.Name {
	case checker.UncommittedRead, checker.FutureEnd, checker.EndInsideBatch, checker.EndOffsetRegress, checker.StaleRead, checker.OffsetGap, checker.Stuck:
		if answer.Stable != nil && *answer.Stable < answer.HighWatermark {
			return fmt.Sprintf("; the stable offset is %d, and the high watermark %d", *answer.Stable, answer.HighWatermark)
		}
		if c.Op == histories.Fetch && answer.HighWatermark >= 0 {
			return fmt.Sprintf("; the high watermark is %d", answer.HighWatermark)
		}
	case checker.LogStartRegress, checker.UnexplainedLogStart, checker.LostDelete:
		if (search || c.Op != histories.ListOffsets) && answer.LogStart >= 0 {
			return fmt.Sprintf("; the log start is %d", answer.LogStart)
		}
	case checker.WrongTimeOffset:
		if search {
			return fmt.Sprintf("; it searched for timestamp %d", c.Time)
		}
		if nth := slices.Index(c.Values, a.Value); nth >= 0 && nth < len(c.Times) {
			return fmt.Sprintf("; its timestamp is %d", c.Times[nth])
		}
	}
	return ""
}
