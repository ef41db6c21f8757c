package pipeline

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// history records a client's operations. Each is a process of the history, because they overlap.
type history struct {
	run *testbed.Run
	// open are the operations under way, oldest first.
	open []histories.Process
}

// invoke records that an operation begins. It returns the function that records its end.
func (h *history) invoke(call histories.Call) func(histories.Answer, Outcome) {
	r, op := h.run.Recorder, h.run.Recorder.NewProcess()
	r.Invoke(h.run.Now(), op, call)
	h.open = append(h.open, op)
	return func(a histories.Answer, o Outcome) {
		h.open = slices.DeleteFunc(h.open, func(other histories.Process) bool { return other == op })
		switch {
		case o.OK():
			r.Ok(h.run.Now(), op, a)
		case o.Unknown:
			r.Info(h.run.Now(), op, o.Code)
		default:
			r.Fail(h.run.Now(), op, o.Code)
		}
	}
}

// abandon ends all operations with an unknown outcome.
func (h *history) abandon() {
	for _, op := range h.open {
		h.run.Recorder.Info(h.run.Now(), op, api.Code_DISCONNECTED)
	}
	h.open = nil
}

func (h *history) produce(call histories.Call) func(api.Offset, Outcome) {
	ended := h.invoke(call)
	return func(offset api.Offset, o Outcome) {
		if o.OK() && offset == histories.NoOffset {
			o = Outcome{Code: api.Code_DUPLICATE_SEQUENCE, Unknown: true}
		}
		ended(histories.Answer{Offset: offset, LogStart: histories.NoOffset}, o)
	}
}

func (h *history) stage(txn histories.Txn, group string, offsets []histories.GroupOffset) func(Outcome) {
	ended := h.invoke(histories.Call{Op: histories.Commit, Txn: txn, Group: group, Offsets: offsets})
	return func(o Outcome) { ended(histories.Answer{}, o) }
}

func (h *history) end(txn histories.Txn, commit bool) func(Outcome) {
	ended := h.invoke(histories.Call{Op: histories.EndTxn, Txn: txn, Commit: commit})
	return func(o Outcome) {
		o.Unknown = o.Unknown || !commit && !o.OK() // the timeout makes up for an abort that has failed
		if !o.OK() && !o.Unknown && !o.Code.Definite() {
			o.Code = api.Code_TRANSACTION_ABORTED // the code was that of the write which made the commit an abort
		}
		ended(histories.Answer{}, o)
	}
}

// polled records what a poll has handed out, as a fetch that takes no time.
func (h *history) polled(txn histories.Txn, topic string, p Polled) {
	ended := h.invoke(histories.Call{Op: histories.Fetch, Txn: txn, Topic: topic, Partition: p.Partition, Offset: p.Records[0].Offset})
	ended(histories.Answer{Records: p.Records, HighWatermark: histories.NoOffset, LogStart: histories.NoOffset}, Outcome{})
}

// fetch records a committed read, by our protocol or by Kafka's.
func (h *history) fetch(at histories.GroupOffset, kafka bool) func(Fetched, Outcome) {
	call := histories.Call{Op: histories.Fetch, Topic: at.Topic, Partition: at.Partition, Offset: at.Offset}
	if kafka {
		call.Isolation = api.Isolation_READ_COMMITTED
	}
	ended := h.invoke(call)
	return func(f Fetched, o Outcome) {
		a := histories.Answer{Records: f.Records, HighWatermark: f.Stable, LogStart: f.LogStart}
		if kafka {
			a.HighWatermark, a.Stable = histories.NoOffset, &f.Stable
		}
		if n := len(f.Records); f.Next > at.Offset && (n == 0 || f.Next > f.Records[n-1].Offset+1) {
			a.Next = f.Next
		}
		if o.OK() && f.MaybeStale && len(f.Records) == 0 {
			o.Code = api.Code_TIMED_OUT
		}
		ended(a, Outcome{Code: o.Code})
	}
}
