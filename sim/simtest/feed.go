package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// FeedRecord is a record of a feed.
type FeedRecord struct {
	client.Record
	// Partition is nil if the key chooses the partition. Records with neither go to each partition in turn.
	Partition *int32
}

// feed is a call of Cluster.Feed. Only the world's goroutine may change it.
type feed struct {
	cluster    *Cluster
	topic      string
	partitions int32
	random     *prng.Stream
	// left has the records that are not sent yet. The last ones, as many as reserve, follow the faults.
	left    []FeedRecord
	reserve int
	// credit is the number of records that are due.
	credit float64
	// burstAt is when a fault last got a burst, and wanted says that one waits for it.
	burstAt env.Time
	wanted  bool
	// begunAt is when the feed found the program at work, and closingAt when it found the faults over.
	begunAt, closingAt env.Time
	// closingRate is the number of records in a tick from then on.
	closingRate int
	hadBacklog  bool
	done        bool
	finale      finale
}

const (
	maxFeeds, maxFeedRecords = 1_000, 100_000
	feedTick                 = 50 * env.Millisecond
	// autoCommitEvery is the default of Kafka's clients.
	autoCommitEvery = 5 * env.Second
)

// Feed writes records to an existing topic, each once and in order, and returns at once. Settle waits for it.
//
// The feed begins when the program is at work, unless the seed has a Backlog. It spreads the records over
// the time in which faults strike, with a burst for each fault, and keeps an eighth for afterwards. A few
// hundred records are enough for that. Under a rule 'last value' it keeps fewer, so that the last fault meets
// the last updates of some keys.
// A run can have 1,000 feeds of 100,000 records each, but in real time its topics hold 400,000 in all.
// The caller must not change the bytes of the records.
func (c *Cluster) Feed(topic string, records []FeedRecord) {
	c.do(func(r *run) {
		j := &r.faults
		f := &feed{cluster: c, topic: topic, left: slices.Clone(records), reserve: (len(records) + 6) / 8}
		if err := f.place(r); err != nil {
			r.Fail(misuse, "the feed of topic %q: %v", topic, err)
			return
		}
		f.random = prng.New(r.Plan.Seed).Split(fmt.Sprint("feed ", len(j.feeds)))
		f.planFinale(r)
		j.feeds = append(j.feeds, f)
		c.self.spawn(f.write, func(err error) {
			if f.done = true; err != nil {
				r.Fail(misuse, "the feed of topic %q: %v", topic, err)
			}
		})
	})
}

// place checks the feed, and gives each record a Partition, which may be client.AnyPartition.
func (f *feed) place(r *run) error {
	t := r.Oracle.Meta().TopicByName(f.topic)
	switch {
	case t == nil:
		return errors.New("there is no such topic; create it first")
	case len(f.left) > maxFeedRecords || len(r.faults.feeds) == maxFeeds:
		return fmt.Errorf("at most %d feeds of %d records are possible", maxFeeds, maxFeedRecords)
	}
	f.partitions = int32(len(t.Partitions))
	for i, record := range f.left {
		switch p := record.Partition; {
		case p == nil && record.Key == nil:
			f.left[i].Partition = new(int32(i) % f.partitions)
		case p == nil:
			f.left[i].Partition = new(client.AnyPartition)
		case *p < 0 || *p >= f.partitions:
			return fmt.Errorf("record %d is for partition %d, but the topic has partitions 0 to %d", i+1, *p, f.partitions-1)
		}
	}
	return nil
}

// write is the feed's goroutine.
func (f *feed) write() error {
	c := f.cluster
	ctx, cancel := context.WithTimeout(c.Context(), maxTime) // no fault makes the client give up
	defer cancel()
	for written, more := 0, true; more; c.Sleep(time.Duration(feedTick)) {
		var due []FeedRecord
		c.do(func(r *run) {
			n := min(f.due(&r.faults), len(f.left))
			due, f.left, more = f.left[:n], f.left[n:], n < len(f.left)
		})
		// The client takes only so many calls at one instant.
		for chunk := range slices.Chunk(due, maxCallsAtOnce/10) {
			n, err := f.produce(ctx, chunk)
			if written += n; err != nil {
				return fmt.Errorf("cannot write its record %d, with key %.40q and a value of %d bytes: %w", written+1, chunk[n].Key, len(chunk[n].Value), err)
			}
		}
	}
	return nil
}

func (f *feed) produce(ctx context.Context, records []FeedRecord) (written int, err error) {
	var results []*client.Produced
	for _, r := range records {
		results = append(results, f.cluster.Client().ProduceAsync(ctx, client.Idempotent, f.topic, *r.Partition, r.Record))
	}
	for i, result := range results {
		if _, err := result.Wait(ctx); err != nil {
			return i, err
		}
	}
	return len(records), nil
}

// due returns the number of records to write in this tick.
func (f *feed) due(j *injector) int {
	const closingTicks = 10
	r := j.run
	if j.backlog && !f.hadBacklog && len(f.left) > 0 {
		return f.backlog(j)
	}
	if j.workAt == 0 {
		return 0
	}
	f.begunAt = cmp.Or(f.begunAt, r.worldTime())
	window := max(f.begunAt+env.Time(r.config.FaultTime), j.loadUntil) - r.worldTime()
	if f.closingAt == 0 && (r.Healed() || window <= 0 && j.areOver()) {
		f.closingAt, f.closingRate = r.worldTime(), len(f.left)/closingTicks+1
	}
	switch {
	case f.closingAt == 0 && f.finale.records > 0:
		return f.towardsFinale(j)
	case f.closingAt == 0:
		return f.amidFaults(j, window)
	case !j.isSteady() && r.since(f.closingAt) < recoveryTime:
		return 0 // the last records are for the members that have got their partitions back
	}
	return f.closingRate
}

// backlog carries out a Backlog, and returns how many records are due.
func (f *feed) backlog(j *injector) int {
	p := j.planned(Fault{Kind: Backlog})
	f.hadBacklog, p.Length = true, 0
	j.note(Backlog, p)
	j.run.LogFault(p, bodyName, histories.Point)
	return (len(f.left) + 1) / 2
}

// amidFaults is due while faults may strike. Nobody knows how long that is, so each tick takes a share of
// what is left. window is what remains of Config.FaultTime, or of a RollingRestart.
func (f *feed) amidFaults(j *injector, window env.Time) int {
	const burstShare, burstEvery = 10, 500 * env.Millisecond
	aftermath := 10 * env.Second
	if f.finale.inLongFault && j.loadUntil > j.run.worldTime() {
		aftermath = max(feedTick-window, -window/10) // the last of them come while the fault still lasts
	}
	spare := max(len(f.left)-f.reserve, 0)
	if j.heavyLoads == 0 && (window > 0 || j.isSteady()) {
		f.credit += float64(spare) * float64(feedTick) / float64(max(window, 0)+aftermath)
	}
	wanted := f.wanted && j.run.since(f.burstAt) >= burstEvery
	switch f.wanted = false; {
	case wanted && j.heavyLoads > 0:
		f.credit += float64(spare/heavyShare + 1)
		f.burstAt = j.run.worldTime()
	case wanted:
		f.credit, f.burstAt = f.credit+float64(spare/burstShare+1), j.run.worldTime()
	case j.expectsAutoCommit():
		f.credit += float64(spare/burstShare/2 + 1)
	case f.random.Chance(2, 3):
		return 0
	}
	n := min(int(f.credit), spare)
	f.credit -= float64(n)
	return n
}

// burst asks the feeds for records, so that the program has work in hand.
func (j *injector) burst() {
	for _, f := range j.feeds {
		f.wanted = true
	}
}

// expectsAutoCommit reports whether a fault waits for a commit that a client's timer is about to send.
func (j *injector) expectsAutoCommit() bool {
	const lead = 3 * feedTick
	return j.isSteady() && slices.ContainsFunc(j.waiting, func(a aim) bool { return a.Kind == KillAfterCommit }) &&
		slices.ContainsFunc(j.members, func(m member) bool {
			return !m.isDead() && j.run.since(cmp.Or(m.in.committedAt, m.in.connectedAt))%autoCommitEvery >= autoCommitEvery-lead
		})
}

func (j *injector) isFed(topic string) bool {
	return slices.ContainsFunc(j.feeds, func(f *feed) bool { return f.topic == topic })
}

// abortInput carries out AbortedInput. It copies records of the feed's reserve. So the program can parse
// them, and a result of them comes before its committed input.
func (j *injector) abortInput(f Fault) {
	const maxCopies = 5
	r := j.run
	fit := slices.DeleteFunc(slices.Clone(j.feeds), func(d *feed) bool {
		return len(d.left) == 0 || !(f.Target == "" || f.Target == d.topic || f.Target == ifTransactional && r.readersTransact(d.topic))
	})
	if len(fit) == 0 {
		return
	}
	d, p := pick(j.random(f), fit), j.planned(f)
	copies := d.left[len(d.left)-min(len(d.left), max(d.reserve, 1), maxCopies):]
	id, ended := fmt.Sprint("simtest-aborted-input-", j.asks), make(chan struct{})
	j.asks++
	j.unfinished++
	written := false
	d.cluster.self.spawn(func() error {
		return d.writeAndAbort(id, copies, func() {
			d.cluster.do(func(*run) {
				written = true
				j.unfinished--
				j.note(f.Kind, p)
				r.LogFault(p, bodyName, histories.Begin)
				j.last(f, p, bodyName, effect{undo: func() { close(ended); r.scheduler.yield() }})
			})
			await(d.cluster, ended)
		})
	}, func(error) {
		if !written { // another fault was in the way
			j.unfinished--
		}
	})
}

// readersTransact reports whether a topic has readers, and all of them use transactions.
func (r *run) readersTransact(topic string) bool {
	readers := slices.DeleteFunc(slices.Clone(r.processes[1:]), func(p *process) bool { return !p.inputs[topic] })
	return len(readers) > 0 && !slices.ContainsFunc(readers, func(p *process) bool { return !p.transacts })
}

// writeAndAbort writes records in a transaction, calls meanwhile, and aborts.
func (f *feed) writeAndAbort(id string, records []FeedRecord, meanwhile func()) error {
	ctx := f.cluster.Context()
	t, err := f.cluster.Client().Transactor(ctx, id)
	if err != nil {
		return err
	}
	return t.Transact(ctx, func(tx *client.Tx) error {
		for _, r := range records {
			if _, err := tx.ProduceTo(f.topic, *r.Partition, r.Record).Wait(ctx); err != nil {
				return err
			}
		}
		meanwhile()
		return client.ErrAborted
	})
}
