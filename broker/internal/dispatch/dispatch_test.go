package dispatch

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

const lockTime = 100 * env.Millisecond

// world is a node with two partitions, whose reads and commits end when the test says so.
type world struct {
	env.Clock
	timers.Queue
	t          *rapid.T
	now        env.Time
	dispatcher *Dispatcher
	logs       []*fakeLog
	// open counts the unanswered requests of each member.
	open map[string]int
	// hands have the records that members have got, and not acknowledged.
	hands []*api.AcknowledgeRequest
}

func (w *world) Now() env.Time                        { return w.now }
func (w *world) Wall() int64                          { return 0 }
func (w *world) Start(t *timers.Timer, wait env.Time) { w.Set(t, w.now+wait) }

type fakeLog struct {
	*world
	Mail
	state     *partition.State
	partition *Partition
	batches   [][]byte
	// records has an element for each offset.
	records    []record
	proposed   []proposal
	reads      []func()
	overloaded bool
}

type proposal struct {
	changes []byte
	done    func(*api.Error)
}

// record is what members know of an offset. A gap counts as accepted.
type record struct {
	delivered, accepted bool
}

func (l *fakeLog) State() *partition.State { return l.state }
func (l *fakeLog) AppendedBytes() int64    { return int64(len(slices.Concat(l.batches...))) }
func (l *fakeLog) CheckSpace() *api.Error  { return nil }
func (l *fakeLog) NotLeader() *api.Error   { return &api.Error{Code: api.Code_NOT_LEADER} }
func (l *fakeLog) TraceMark(string)        {}
func (l *fakeLog) Trace(trace.Event)       {}

func (l *fakeLog) ConfirmGroup(_ *api.AcquireRequest, done func(*api.Error)) { done(nil) }

func (l *fakeLog) Propose(changes []byte, done func(*api.Error)) {
	if l.overloaded {
		done(&api.Error{Code: api.Code_OVERLOADED})
		return
	}
	l.proposed = append(l.proposed, proposal{changes, done})
}

func (l *fakeLog) ListOffsets(_ *api.ListOffsetsRequest, answer func(*api.Response)) {
	l.reads = append(l.reads, func() { answer(api.NewResponse(&api.ListOffsetsResponse{})) })
}

func (l *fakeLog) Fetch(_ env.Endpoint, q *api.FetchRequest, answer func(*api.Response, []byte)) {
	out := &api.FetchResponse{NextOffset: int64(l.state.End())}
	for _, data := range l.batches {
		if len(out.Batches) > 0 && len(out.Batches)+len(data) > int(q.MaxBytes) {
			out.NextOffset = 0
			break
		} else if int64(batch.End(data)) > q.Offset {
			out.Batches = append(out.Batches, data...)
		}
	}
	if read := func() { answer(api.NewResponse(out), nil) }; q.Offset%2 == 0 {
		read()
	} else {
		l.reads = append(l.reads, read)
	}
}

func (l *fakeLog) serving() *Partition {
	if l.partition == nil || l.partition.Closed() {
		l.partition = l.dispatcher.Open(l, l)
	}
	return l.partition
}

func (l *fakeLog) apply(command []byte) {
	if out := l.state.Apply(command); out.Code != api.Code_OK {
		l.t.Fatalf("the log refuses %+v: %s", partition.ShareChanges(command), out.Message)
	}
	if l.partition != nil {
		l.partition.Look()
	}
}

func (l *fakeLog) produce(count int, gap bool) {
	data, _ := batch.Encode(make([]batch.Record, count), batch.NoProducer, batch.Plain{})
	l.apply(partition.EncodeProduce(partition.Tag{}, 0, 0, data))
	if batch.SetBaseOffset(data, api.Offset(len(l.records))); !gap {
		l.batches = append(l.batches, data)
	}
	l.records = append(l.records, slices.Repeat([]record{{gap, gap}}, count)...)
}

// advance ends a commit, or else a read, and reports whether there was one.
func (l *fakeLog) advance(commit bool) bool {
	switch {
	case commit && len(l.proposed) > 0:
		p := l.proposed[0]
		l.proposed = l.proposed[1:]
		l.apply(partition.EncodeShares(partition.Tag{}, 0, p.changes))
		p.done(nil)
	case len(l.reads) > 0:
		read := l.reads[0]
		l.reads = l.reads[1:]
		read()
	default:
		return false
	}
	return true
}

// stepDown fails the proposals. Some of them are committed later all the same.
func (l *fakeLog) stepDown(kept int) {
	for i, p := range l.proposed {
		l.proposed[i].done = func(*api.Error) {}
		p.done(&api.Error{Code: api.Code_LEADERSHIP_LOST})
	}
	l.proposed = l.proposed[:min(kept, len(l.proposed))]
	l.serving().Close()
}

func (w *world) acquire(q *api.AcquireRequest, sources []int, sends bool) {
	var partitions []*Partition
	for _, i := range sources {
		partitions = append(partitions, w.logs[i].serving())
	}
	w.open[q.Member]++
	w.dispatcher.Acquire(env.Endpoint(q.Member), q, partitions, func(out *api.FetchResponse, _ []byte) bool {
		if w.open[q.Member]--; sends && out.Acquisition.Ranges != nil {
			w.receive(q, sources[out.Acquisition.Source], out)
		}
		return sends
	})
}

func (w *world) receive(q *api.AcquireRequest, source int, out *api.FetchResponse) {
	hand, count := &api.AcknowledgeRequest{Group: q.Group, Member: q.Member, Partition: int32(source)}, int32(0)
	batches := newChunk(0, out, nil).batches
	for _, r := range out.Acquisition.Ranges {
		for o := api.Offset(r.First); o <= api.Offset(r.Last); o, count = o+1, count+1 {
			known := &w.logs[source].records[o]
			if known.delivered = true; known.accepted || !slices.ContainsFunc(batches, func(b located) bool { return b.from <= o && o < b.to }) {
				w.t.Fatalf("offset %d is %+v, and comes in the batches %v", o, *known, batches)
			}
			hand.Acknowledgements = append(hand.Acknowledgements, &api.Acknowledgement{First: int64(o), Last: int64(o), Type: api.Acknowledgement_ACCEPT})
		}
	}
	if q.Exact && count > q.MaxRecords || len(batches) > 1 && len(out.Batches) > int(q.MaxBytes) {
		w.t.Fatalf("%v gets %d records in %d bytes", q, count, len(out.Batches))
	}
	w.hands = append(w.hands, hand)
}

func (w *world) acknowledge(i int) {
	q := w.hands[i]
	w.hands = slices.Delete(w.hands, i, i+1)
	w.open[q.Member]++
	l := w.logs[q.Partition]
	l.serving().Acknowledge(env.Endpoint(q.Member), q, func(r *api.Response) {
		w.open[q.Member]--
		for _, a := range q.Acknowledgements {
			l.records[a.First].accepted = l.records[a.First].accepted || r.Error == nil && a.Type == api.Acknowledgement_ACCEPT
		}
	})
}

func (w *world) tick() {
	w.now += lockTime / 2
	w.dispatcher.Tick()
	for t := w.PopDue(w.now); t != nil; t = w.PopDue(w.now) {
		t.Do()
	}
}

func (w *world) settle() {
	for w.dispatcher.Flush(); w.logs[0].advance(true) || w.logs[1].advance(true); {
		w.dispatcher.Flush()
	}
}

func (w *world) actions() map[string]func(*rapid.T) {
	upTo := func(n int, label string) int { return rapid.IntRange(0, n).Draw(w.t, label) }
	log := func() *fakeLog { return w.logs[upTo(1, "partition")] }
	return map[string]func(*rapid.T){
		"produce": func(*rapid.T) { log().produce(1+upTo(5, "count"), upTo(3, "gap") == 3) },
		"acquire": func(t *rapid.T) {
			w.acquire(&api.AcquireRequest{
				Group: "g", Member: fmt.Sprint(upTo(2, "member")), MaxRecords: int32(1 + upTo(8, "records")), Exact: upTo(1, "exact") == 1,
				MaxBytes: int32(400 - upTo(399, "bytes")), MaxWaitMs: int32(100 * upTo(1, "wait")), MinBytes: int32(150 * upTo(2, "minimum")),
			}, rapid.SliceOfN(rapid.IntRange(0, 1), 1, 3).Draw(t, "sources"), upTo(7, "withheld") < 7)
		},
		"acknowledge": func(*rapid.T) {
			if w.settle(); len(w.hands) > 0 {
				i := upTo(len(w.hands)-1, "hand")
				for _, a := range w.hands[i].Acknowledgements {
					a.Type = api.Acknowledgement_Type(1 + upTo(4, "type"))
				}
				w.hands[i].ReleaseRest = upTo(3, "leaves") == 3
				w.acknowledge(i)
			}
		},
		"advance": func(*rapid.T) { log().advance(upTo(1, "read") == 0) },
		"tick":    func(*rapid.T) { w.tick() },
		"fault": func(*rapid.T) {
			switch l := log(); upTo(3, "kind") {
			case 0:
				w.dispatcher.Drop("2")
			case 1:
				l.stepDown(upTo(2, "kept"))
			case 2:
				l.apply(partition.EncodeTrim(partition.Tag{}, 0, l.state.End()/2))
			default:
				l.overloaded = !l.overloaded
			}
		},
		"": func(*rapid.T) { w.dispatcher.Flush() },
	}
}

// drain lets all locks expire, and then accepts records for as long as any come.
func (w *world) drain() {
	w.logs[0].overloaded, w.logs[1].overloaded = false, false
	for range 8 {
		w.tick()
		w.settle()
	}
	for w.hands = nil; ; w.acknowledge(0) {
		w.acquire(&api.AcquireRequest{Group: "g", Member: "0", MaxRecords: 3, MaxBytes: 200, MaxWaitMs: 1}, []int{0, 1}, true)
		if w.settle(); len(w.hands) == 0 {
			w.tick()
			w.settle()
			return
		}
	}
}

// Whatever the order of events, each record is delivered, none after its accept, and nothing is left over.
func TestQueuesDrain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, l := &world{t: t, now: 1, open: make(map[string]int)}, limits.DefaultNode()
		l.ShareEntryBytes, l.MinLoadBytes = rapid.IntRange(1, 200).Draw(t, "entry bytes"), 1
		config := meta.GroupConfig{
			LockDuration: api.Milliseconds(lockTime / env.Millisecond), Renew: true,
			DeliveryLimit: rapid.IntRange(1, 5).Draw(t, "limit"), MaxLocks: rapid.IntRange(1, 20).Draw(t, "locks"),
		}
		w.dispatcher = &Dispatcher{Clock: w, Timers: w, Limits: l, MaxBytes: rapid.IntRange(1, 2000).Draw(t, "memory"), Config: func(string) meta.GroupConfig { return config }}
		for i := range 2 {
			w.logs = append(w.logs, &fakeLog{world: w, state: partition.New(api.ShareLevel, 1<<20)})
			w.logs[i].produce(5, false)
		}
		t.Repeat(w.actions())
		w.drain()
		for _, l := range w.logs {
			if info := l.state.DescribeShares("g", true)[0]; info.Lag != 0 || slices.Contains(l.records[l.state.LogStart():], record{}) {
				t.Errorf("the share is %v, and the records are %v", info, l.records)
			}
		}
		if w.open["0"] != 0 || w.open["1"] != 0 || w.open["2"] < 0 || w.Len() != 0 {
			t.Errorf("the members wait for %v answers, with %d timers", w.open, w.Len())
		}
		w.dispatcher.Backlog(func(what string, amount int) {
			if amount != 0 {
				t.Errorf("%d %s are left", amount, what)
			}
		})
	})
}

// The coordinator's consent is older than the deletion, so it must not serve a later request.
func TestDeletionOvertakesABeginning(t *testing.T) {
	w := &world{open: make(map[string]int)}
	w.dispatcher = &Dispatcher{Clock: w, Timers: w, Limits: limits.DefaultNode(), Config: func(string) (c meta.GroupConfig) { return c }}
	l := &fakeLog{world: w, state: partition.New(api.ShareLevel, 1<<20)}
	w.logs = []*fakeLog{l}
	q := &api.AcquireRequest{Group: "g", Member: "zombie", MaxRecords: 1}
	w.acquire(q, []int{0}, true)
	w.dispatcher.Flush()
	l.advance(true)
	w.dispatcher.Flush()
	l.serving().Alter(&api.AlterShareRequest{Group: "g", Delete: true, Epoch: 1}, func(*api.Response) {})
	w.acquire(q, []int{0}, true)
	if !l.advance(false) || len(l.partition.draft.All()) > 0 {
		t.Errorf("the shares are %v", l.partition.draft.All())
	}
}
