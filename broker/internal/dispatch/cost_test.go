package dispatch

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// crowd is a node with many partitions or many groups. steps counts the sources of requests, and the
// dispatcher's calls for configs and logs, of which each visit of a queue makes some.
type crowd struct {
	*world
	tb         testing.TB
	partitions []*Partition
	steps      int
	// pending has the reads and the confirmations that have not ended, oldest first.
	pending []func()
}

// countedLog commits at once, and ends reads and confirmations later.
type countedLog struct {
	*fakeLog
	crowd *crowd
}

func (l countedLog) State() *partition.State {
	l.crowd.steps++
	return l.state
}

func (l countedLog) Propose(changes []byte, done func(*api.Error)) {
	l.apply(partition.EncodeShares(partition.Tag{}, 0, changes))
	done(nil)
}

func (l countedLog) Fetch(client env.Endpoint, q *api.FetchRequest, answer func(*api.Response, []byte)) {
	l.crowd.pending = append(l.crowd.pending, func() {
		l.fakeLog.Fetch(client, q, answer)
		l.advance(false)
	})
}

func (l countedLog) ConfirmGroup(_ *api.AcquireRequest, done func(*api.Error)) {
	l.crowd.pending = append(l.crowd.pending, func() { done(&api.Error{Code: api.Code_NOT_READY}) })
}

// newCrowd gives each partition a record. Group "0" has not read that record, and all other groups have.
func newCrowd(tb testing.TB, partitions, groups int) *crowd {
	c := &crowd{world: &world{now: 1}, tb: tb}
	config := meta.GroupConfig{LockDuration: 1, DeliveryLimit: 5, MaxLocks: 10}
	c.dispatcher = &Dispatcher{Clock: c, Timers: c, Limits: limits.DefaultNode(), MaxBytes: 1 << 30}
	c.dispatcher.Config = func(string) meta.GroupConfig {
		c.steps++
		return config
	}
	for range partitions {
		l := countedLog{&fakeLog{world: c.world, state: partition.New(api.ShareLevel, 1<<20)}, c}
		l.produce(1, false)
		l.partition = c.dispatcher.Open(l, l)
		c.logs = append(c.logs, l.fakeLog)
		c.partitions = append(c.partitions, l.partition)
	}
	c.finish()
	for group := range groups {
		c.reset(fmt.Sprint(group), min(int64(group), 1))
	}
	for group := 1; group < groups; group++ {
		c.ask(&api.AcquireRequest{Group: fmt.Sprint(group), MaxWaitMs: 1000})
	}
	return c
}

func (c *crowd) reset(group string, next int64) {
	for _, p := range c.partitions {
		p.Alter(&api.AlterShareRequest{Group: group, Next: next}, func(*api.Response) {})
	}
	c.finish()
}

// finish ends what is pending, each in a burst of its own.
func (c *crowd) finish() {
	for c.dispatcher.Flush(); len(c.pending) > 0; c.dispatcher.Flush() {
		next := c.pending[0]
		c.pending = c.pending[1:]
		next()
	}
}

// ask sends a request for all partitions, from a client with the group's name. It returns nil if the request waits.
func (c *crowd) ask(q *api.AcquireRequest) (got *api.Acquisition) {
	q.Member = "m"
	q.MaxRecords = 1
	c.steps += len(c.partitions)
	c.dispatcher.Acquire(env.Endpoint(q.Group), q, c.partitions, func(out *api.FetchResponse, _ []byte) bool {
		got = out.Acquisition
		return true
	})
	c.finish()
	return got
}

// lock acquires a record for group "0".
func (c *crowd) lock() {
	if got := c.ask(&api.AcquireRequest{Group: "0", MaxWaitMs: 1000}); len(got.GetRanges()) != 1 {
		c.tb.Fatalf("the member gets %v", got)
	}
}

func (c *crowd) expectNoLocks() {
	c.finish()
	if s, _ := c.logs[0].state.Shares().Get("0"); hasLocks(s) {
		c.tb.Fatalf("the share is %v", s)
	}
	c.reset("0", 0)
}

// job is some work that leaves a crowd as it has found it.
type job struct {
	name string
	do   func(*crowd)
}

var jobsOnAllPartitions = []job{
	{"fetch", fetchAndRelease},
	{"minimum", func(c *crowd) {
		if got := c.ask(&api.AcquireRequest{Group: "0", MaxWaitMs: 1000, MinBytes: 1 << 20}); got != nil {
			c.tb.Fatalf("the member gets %v", got)
		}
		c.dispatcher.Drop("0")
		c.dispatcher.Tick()
		c.finish()
	}},
	{"refusals", func(c *crowd) {
		// The gateway asks again for the partitions that an answer does not refuse.
		all := c.partitions
		for len(c.partitions) > 0 {
			c.partitions = c.partitions[len(c.ask(&api.AcquireRequest{Group: "stranger"}).Refusals):]
		}
		c.partitions = all
	}},
}

var jobsOfOneGroup = []job{
	{"fetch", fetchAndRelease},
	{"expiry", func(c *crowd) {
		c.lock()
		c.now += env.Millisecond
		c.dispatcher.Tick()
		c.expectNoLocks()
	}},
	{"disconnect", func(c *crowd) {
		c.lock()
		c.dispatcher.Drop("0")
		c.expectNoLocks()
	}},
}

func fetchAndRelease(c *crowd) {
	c.lock()
	c.partitions[0].Acknowledge("0", &api.AcknowledgeRequest{Group: "0", Member: "m", ReleaseRest: true}, func(*api.Response) {})
	c.expectNoLocks()
}

func (j job) steps(c *crowd) int {
	c.steps = 0
	j.do(c)
	return c.steps
}

func TestWorkIsLinearInPartitions(t *testing.T) {
	for _, j := range jobsOnAllPartitions {
		few, many := j.steps(newCrowd(t, 30, 1)), j.steps(newCrowd(t, 300, 1))
		if many > 11*few {
			t.Errorf("%s takes %d steps with 30 partitions, and %d with 300", j.name, few, many)
		}
	}
}

func TestOtherGroupsCostNothing(t *testing.T) {
	for _, j := range jobsOfOneGroup {
		few, many := j.steps(newCrowd(t, 1, 2)), j.steps(newCrowd(t, 1, share.MaxGroups))
		if many != few {
			t.Errorf("%s takes %d steps with 2 groups, and %d with %d", j.name, few, many, share.MaxGroups)
		}
	}
}

// A search through all shares makes no calls that could be counted. But it would find this lock, which
// the dispatcher has not given out.
func TestEndsOfLocksSearchNoOtherShare(t *testing.T) {
	for _, j := range jobsOfOneGroup {
		c, bait := newCrowd(t, 1, 2), &share.Lock{Client: "0", Until: 1}
		steps := []share.Step{{From: 1, To: 2, Action: share.Deliver}}
		c.partitions[0].decide(&share.Change{Group: "1", Member: "m", Steps: steps, Lock: bait})
		j.do(c)
		if bait.Ended {
			t.Errorf("%s visits the share of another group", j.name)
		}
	}
}

func BenchmarkPartitions(b *testing.B) {
	benchmark(b, jobsOnAllPartitions, func(b *testing.B, n int) *crowd { return newCrowd(b, n, 1) })
}

func BenchmarkGroups(b *testing.B) {
	benchmark(b, jobsOfOneGroup, func(b *testing.B, n int) *crowd { return newCrowd(b, 1, n) })
}

func benchmark(b *testing.B, jobs []job, crowdOf func(*testing.B, int) *crowd) {
	for _, j := range jobs {
		for _, n := range []int{100, 1000} {
			b.Run(fmt.Sprint(j.name, "/", n), func(b *testing.B) {
				c := crowdOf(b, n)
				c.steps = 0
				for b.Loop() {
					j.do(c)
				}
				b.ReportMetric(float64(c.steps)/float64(b.N), "steps/op")
			})
		}
	}
}
