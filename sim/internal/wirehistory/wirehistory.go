// Package wirehistory makes a history of the produces, fetches, offset look-ups and ends of transactions
// that clients send to nodes. It needs no help from them, so it serves any program, in either protocol.
//
// The checker needs a unique value for each record, but a program may send equal records. So the
// records are numbered as they are sent, and recognized by the headers of their batches. The package
// never decodes a record.
package wirehistory

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Recorder adds operations to the history of a run.
type Recorder struct {
	run *testbed.Run
	// asked has the operation of each request without a response.
	asked map[testbed.RequestKey]*operation
	// open has the operations that have not ended.
	open map[histories.Process]*operation
	// free has the processes whose operations have ended with a known outcome.
	free    []histories.Process
	records records
	// transactions has the latest transaction of each producer id and epoch.
	transactions map[batch.Producer]*transaction
	// restored has the partitions that the history leaves to the oracles, because no produce explains
	// their records.
	restored map[api.GroupID]bool
}

// operation is a request. All attempts to produce an idempotent batch are one operation.
type operation struct {
	histories.Call
	client  env.Endpoint
	process histories.Process
	group   api.GroupID
	// placed: the batch of this produce is known to be at some offset.
	placed bool
	batch  batchKey
	// ends is the transaction of an EndTxn.
	ends *transaction
}

// New begins the history of a run whose cluster is ready.
func New(run *testbed.Run) *Recorder {
	r := &Recorder{
		run: run, asked: make(map[testbed.RequestKey]*operation), open: make(map[histories.Process]*operation), records: newRecords(run.Oracle.Codecs),
		transactions: make(map[batch.Producer]*transaction), restored: make(map[api.GroupID]bool),
	}
	// A program may delete records or set a retention at any time. The oracles judge what is deleted.
	run.Recorder.Note(run.Now(), histories.Note{Op: histories.Retention})
	run.Recording.NumberRecordsBy(r.records.valuesOf)
	return r
}

// Request is called when a client sends a request on a connection.
func (r *Recorder) Request(client env.Endpoint, q *api.Request) {
	o := &operation{client: client}
	var topic *api.TopicRef
	var partition int32
	switch body := q.Body.(type) {
	case *api.Request_Produce:
		topic, partition = body.Produce.Topic, body.Produce.Partition
		o.Op, o.Acks = histories.Produce, body.Produce.Acks
	case *api.Request_Fetch:
		topic, partition = body.Fetch.Topic, body.Fetch.Partition
		o.Op, o.Offset, o.Isolation = histories.Fetch, api.Offset(body.Fetch.Offset), body.Fetch.Isolation
	case *api.Request_ListOffsets:
		topic, partition = body.ListOffsets.Topic, body.ListOffsets.Partition
		o.Op, o.Spec, o.Isolation = histories.ListOffsets, body.ListOffsets.Spec, body.ListOffsets.Isolation
		if o.Spec != api.OffsetSpec_EARLIEST && o.Spec != api.OffsetSpec_LATEST {
			return
		}
	case *api.Request_DeleteTopic:
		topic, o.Op = body.DeleteTopic.Topic, histories.DeleteTopic
	case *api.Request_EndTransaction:
		r.asked[testbed.RequestKey{Client: client, ID: q.Id}] = r.ending(client, body.EndTransaction)
		return
	case *api.Request_RestoreRecords:
		_, group := r.nameOf(body.RestoreRecords.Topic, body.RestoreRecords.Partition)
		r.restored[group] = true
		return
	default:
		return
	}
	o.Partition = api.Partition(partition)
	if o.Topic, o.group = r.nameOf(topic, partition); o.Topic == "" || o.Offset < 0 || r.restored[o.group] {
		return
	}
	first := o
	if o.Op == histories.Produce {
		first = r.records.sent(o, q.GetProduce().Batch)
	}
	if first == o {
		o.Txn = r.txnOf(q.GetProduce().GetTransactor())
		r.invoke(o)
	}
	r.asked[testbed.RequestKey{Client: client, ID: q.Id}] = first
}

// nameOf returns the name of a topic in the history, or "" if the partition does not exist. It also
// returns the partition's raft group.
func (r *Recorder) nameOf(ref *api.TopicRef, partition int32) (string, api.GroupID) {
	for _, t := range slices.Backward(r.run.Oracle.Topics()) {
		if t.ID != api.TopicID(ref.GetId()) && (ref.GetId() != 0 || t.Name != ref.GetName()) {
			continue
		}
		if partition < 0 || int(partition) >= len(t.Groups) || t.Name == api.GroupsTopic {
			break
		}
		return r.run.RecordedTopic(t.Name, t.Nth), t.Groups[partition]
	}
	return "", 0
}

func (r *Recorder) invoke(o *operation) {
	// Each produce gets a new process, because the checker expects a process's batches to be in order.
	if n := len(r.free); n > 0 && o.Op != histories.Produce {
		o.process, r.free = r.free[n-1], r.free[:n-1]
	} else {
		o.process = r.run.Recorder.NewProcess()
	}
	r.open[o.process] = o
	r.run.Recorder.Invoke(r.run.Now(), o.process, o.Call)
	r.run.Recording.Returned(o.client)
}

// Response is called when a node sends a response on a client's connection.
func (r *Recorder) Response(client env.Endpoint, a *api.Response) {
	key := testbed.RequestKey{Client: client, ID: a.Id}
	o := r.asked[key]
	delete(r.asked, key)
	if o != nil && o.ends != nil && a.Error == nil {
		r.ended(o)
	}
	switch {
	case o == nil || r.open[o.process] != o:
		return
	case a.Error == nil && (o.Op != histories.Produce || o.Acks != api.Acks_NONE):
		r.noteCompaction(o)
		r.run.Recorder.Ok(r.run.Now(), o.process, r.answer(o, a))
	case o.reads():
		r.run.Recorder.Fail(r.run.Now(), o.process, a.Error.Code)
	default:
		return // another attempt may succeed
	}
	r.run.Recording.Returned(client)
	delete(r.open, o.process)
	r.free = append(r.free, o.process)
}

func (o *operation) reads() bool { return o.Op == histories.Fetch || o.Op == histories.ListOffsets }

func (o *operation) partition() checker.Key {
	return checker.Key{Topic: o.Topic, Partition: o.Partition}
}

func (r *Recorder) answer(o *operation, a *api.Response) histories.Answer {
	switch o.Op {
	case histories.Produce:
		base := api.Offset(a.GetProduce().GetBaseOffset())
		r.records.place(o, base)
		return histories.Answer{Offset: base, LogStart: api.Offset(a.GetProduce().GetLogStart())}
	case histories.Fetch:
		f := a.GetFetch()
		records, next := r.records.fetched(o, f)
		return histories.Answer{
			Records: records, Next: next, Stable: (*api.Offset)(f.StableOffset),
			HighWatermark: api.Offset(f.GetHighWatermark()), LogStart: api.Offset(f.GetLogStart()),
		}
	}
	return histories.Answer{Offset: api.Offset(a.GetListOffsets().GetOffset())}
}

// Close ends the operations that are under way.
func (r *Recorder) Close() {
	for _, process := range slices.Sorted(maps.Keys(r.open)) {
		if r.open[process].reads() {
			r.run.Recorder.Fail(r.run.Now(), process, api.Code_TIMED_OUT)
		} else {
			r.run.Recorder.Info(r.run.Now(), process, api.Code_TIMED_OUT)
		}
		r.run.Recording.Returned(r.open[process].client)
	}
	clear(r.open)
}

// Logs returns the oracle's copy of all partitions, and fills in the values of the fetched records.
func (r *Recorder) Logs() *checker.Facts {
	facts := &checker.Facts{}
	for _, t := range r.run.Oracle.Topics() {
		for i, group := range t.Groups {
			if r.restored[group] {
				continue
			}
			log := checker.Log{Topic: r.run.RecordedTopic(t.Name, t.Nth), Partition: api.Partition(i)}
			add := func(base api.Offset, data []byte) {
				info, _ := batch.Parse(data) // the oracle has checked the batch
				if info.Control {
					return
				}
				at := location{keyOf(checker.Key{Topic: log.Topic, Partition: log.Partition}, info, data), base}
				log.Records = r.records.appendBatch(log.Records, at, base)
			}
			r.run.Oracle.Batches(group, add)
			r.run.Oracle.Unwritten(group, add)
			r.records.learn(log)
			facts.Logs = append(facts.Logs, log)
		}
	}
	r.records.identifyFetched()
	return facts
}
