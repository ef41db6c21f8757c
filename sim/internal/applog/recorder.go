package applog

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// The limits of an account.
const (
	// MaxEntries limits the sum of events, records sent and records delivered.
	MaxEntries = 4_000_000
	// MaxBytes limits the keys, values and headers of the records sent.
	MaxBytes = 512 << 20
)

// Recorder writes a Log. It asks the oracle for what no answer tells, such as the fate of a request whose
// node has crashed. The cluster must keep all groups in one shard.
type Recorder struct {
	// Decode, if not nil, replaces each key and value as it enters the account.
	Decode func([]byte) []byte

	run            *testbed.Run
	log            Log
	entries, bytes int
	closed         bool
	// asked has what to do with the answer to each request.
	asked map[testbed.RequestKey]func(*api.Response)
	// partitions has the values of byGroup, oldest first.
	partitions   []*partition
	byGroup      map[api.GroupID]*partition
	groups       map[string]*Group
	transactions map[oracle.Transaction]*Transaction
	open         []oracle.Transaction
	shares       []*share
	// lagging has the partitions in which an answer has been ahead of the oracle.
	lagging []*partition
	// doubtful has the commits that may yet take effect without an answer.
	doubtful []*Event
	// shard is the raft group of the coordinator, and applied its last entry that Sync has seen.
	shard   api.GroupID
	applied api.Index
}

// NewRecorder begins the account of a run.
func NewRecorder(run *testbed.Run) Recorder {
	return Recorder{
		run: run, log: Log{Stored: map[Partition][]*Record{}, Compacted: map[Partition]bool{}},
		asked: map[testbed.RequestKey]func(*api.Response){}, byGroup: map[api.GroupID]*partition{},
		groups: map[string]*Group{}, transactions: map[oracle.Transaction]*Transaction{},
	}
}

// Log brings the account up to date and returns it. Later calls of the recorder change it.
func (r *Recorder) Log() *Log {
	for _, p := range r.partitions {
		r.readTail(p)
		r.log.Compacted[p.Partition] = r.run.Oracle.Compacted(p.group)
	}
	r.Sync()
	r.log.Now = r.run.World.Agenda.Now()
	return &r.log
}

// Close is Log, but ends the account.
func (r *Recorder) Close() *Log {
	log := r.Log()
	r.closed = true
	return log
}

// Note adds Started, Stopping, Exited or Killed. It ignores an instance that has ended.
func (r *Recorder) Note(in *Instance, kind Kind) {
	if r.closed || in.End != nil || kind == Stopping && in.Stopping != nil {
		return
	}
	switch e := r.add(Event{Kind: kind, By: in}); kind {
	case Stopping:
		in.Stopping = e
	case Exited, Killed:
		in.End = e
	}
}

// Request is called when an instance sends a request on a connection.
func (r *Recorder) Request(in *Instance, connection env.Endpoint, q *api.Request) {
	if r.closed {
		return
	}
	var then func(*api.Response)
	switch {
	case q.GetProduce() != nil:
		then = r.produce(in, connection, q.GetProduce())
	case in.Harness:
	case q.GetFetch() != nil:
		then = r.fetch(in, q.GetFetch())
	case q.GetAwaitRecords() != nil:
		for _, at := range q.GetAwaitRecords().Positions {
			r.seek(in, r.partition(at.Topic, at.Partition), api.Offset(at.Offset))
		}
	case q.GetAcquire() != nil:
		then = r.acquire(in, q.GetAcquire())
	case q.GetAcknowledge() != nil:
		then = r.acknowledge(in, q.GetAcknowledge())
	case q.GetListOffsets() != nil:
		then = r.listOffsets(in, q.GetListOffsets())
	case q.GetCommitOffsets() != nil:
		then = r.commit(in, q.GetCommitOffsets())
	default:
		then = r.membership(in, q)
	}
	if then != nil {
		r.asked[testbed.RequestKey{Client: connection, ID: q.Id}] = then
	}
}

// Response is called when a node sends an answer on a connection.
func (r *Recorder) Response(connection env.Endpoint, a *api.Response) {
	key := testbed.RequestKey{Client: connection, ID: a.Id}
	if then := r.asked[key]; then != nil && !r.closed {
		then(a)
	}
	delete(r.asked, key)
}

// Sync adds what the oracle has learned since the last call. Call it before each message of the run.
// It does nothing on the zero Recorder.
func (r *Recorder) Sync() {
	r.lagging = slices.DeleteFunc(r.lagging, func(p *partition) bool {
		r.readTail(p)
		return p.tail > p.newest
	})
	for _, s := range r.shares {
		r.syncShare(s)
	}
	if len(r.groups)+len(r.open) == 0 || r.closed || r.coordinator() == nil {
		return
	}
	if last := r.run.Oracle.LastCommitted(r.shard); last != r.applied {
		r.applied = last
		r.syncTransactions()
		r.syncCommits()
		r.syncMembers()
	}
}

func (r *Recorder) add(e Event) *Event {
	e.Index, e.At = len(r.log.Events), r.run.World.Agenda.Now()
	r.log.Events = append(r.log.Events, &e)
	r.spend(1, 0)
	return &e
}

// follow adds an event that a request has led to.
func (r *Recorder) follow(request *Event, kind Kind, offset api.Offset) *Event {
	e := *request
	e.Kind, e.Offset, e.Request = kind, offset, request
	return r.add(e)
}

func (r *Recorder) spend(entries, bytes int) {
	r.entries, r.bytes = r.entries+entries, r.bytes+bytes
	if r.entries > MaxEntries || r.bytes > MaxBytes {
		r.log.Truncated, r.closed = true, true
	}
}

// partition is what the recorder keeps for a partition.
type partition struct {
	Partition
	group api.GroupID
	// tail is where readTail goes on. newest is the highest key of stored.
	tail, newest api.Offset
	// sent has each idempotent batch, and the others until they are stored or refused.
	sent   map[batchKey][]*Batch
	stored map[api.Offset]*Batch
	// attempts and lastOn recognize retries without idempotence. lastOn has each connection's last batch.
	attempts map[content]attempt
	lastOn   map[env.Endpoint]*Batch
	readers  map[*Instance]*reader
	shares   map[*Group]*share
}

// partition returns nil if there is no such partition. A topic that is created again replaces the old one.
func (r *Recorder) partition(ref *api.TopicRef, index int32) *partition {
	t := r.run.Oracle.Meta().TopicByName(ref.GetName())
	if ref.GetId() != 0 {
		t = r.run.Oracle.Meta().TopicByID(api.TopicID(ref.GetId()))
	}
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil
	}
	group := t.Partitions[index].Group
	if r.byGroup[group] == nil {
		p := &partition{
			Partition: Partition{t.Name, index}, group: group, sent: map[batchKey][]*Batch{}, stored: map[api.Offset]*Batch{},
			attempts: map[content]attempt{}, lastOn: map[env.Endpoint]*Batch{}, readers: map[*Instance]*reader{}, shares: map[*Group]*share{},
		}
		r.byGroup[group], r.partitions = p, append(r.partitions, p)
		delete(r.log.Stored, p.Partition)
	}
	return r.byGroup[group]
}
