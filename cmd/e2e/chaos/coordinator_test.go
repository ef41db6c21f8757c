package chaos

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// The coordinator of a consumer group is killed several times. The group keeps its committed
// offsets, its member continues to read and commit, and another member can join.
func TestCoordinatorKilled(t *testing.T) {
	const (
		topic, group = "t", "g"
		rounds       = 4
		records      = 50
	)
	c := newCluster(t, 3)
	c.Command("topic", "create", topic, "--partitions", "2")
	// Create __groups explicitly, to check that it works with a non-default number of partitions.
	c.Command("topic", "create", api.GroupsTopic, "--partitions", "2")
	g := &groupRun{chaos: &chaos{cluster: c, topic: topic}, group: group, topicID: c.Metadata(topic).Topics[0].Id, partitions: 2}
	cl := c.NewClient(client.Config{})
	g.onlooker = cl
	lost := 0
	s, err := cl.Subscribe(t.Context(), client.SubscribeOptions{
		Group: group, Topics: []string{topic}, Session: memberSession, Lost: func(l []core.TopicPartition) { lost += len(l) },
	})
	if err != nil {
		t.Fatal(err)
	}
	read := &commitReader{t: t, s: s}
	for range rounds {
		committed := read.next + records
		produceValues(t, cl, topic, read.next, committed, 100)
		read.consumeUntil(committed)
		if err := s.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		produceValues(t, cl, topic, committed, committed+1, 100)
		read.consumeUntil(committed + 1)
		victim := g.coordinator()
		victim.Process.Kill()
		killed := time.Now()
		g.wantCommitted(committed)
		told := time.Since(killed)
		if err := s.Commit(t.Context()); err != nil {
			t.Errorf("the first commit after the kill: %v", err)
		}
		acked := time.Since(killed)
		g.wantCommitted(committed + 1)
		newcomer := g.comeIn()
		entered := time.Since(killed)
		read.poll() // polling lets the first member release partitions to the newcomer
		t.Logf("kill -9 of coordinator %d: offsets are told after %d ms, a commit is acknowledged after %d ms, and a new member is one after %d ms",
			victim.ID, told.Milliseconds(), acked.Milliseconds(), entered.Milliseconds())
		if err := newcomer.Close(t.Context()); err != nil {
			t.Error(err)
		}
		c.Serve(victim)
		c.AwaitCaughtUp(victim)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if lost > 0 {
		t.Errorf("the member that was there all the time lost %d partitions", lost)
	}
}

// wantCommitted checks the group's committed offset in partition 0.
func (g *groupRun) wantCommitted(want int) {
	g.T.Helper()
	if at, err := g.committed(g.T.Context(), 0); err != nil || at != int64(want) {
		g.T.Errorf("committed is %d, %v; %d was acknowledged", at, err, want)
	}
}

// comeIn subscribes another member, and waits until it belongs to the group.
func (g *groupRun) comeIn() *client.Subscription {
	g.T.Helper()
	cl := g.NewClient(client.Config{})
	s, err := cl.Subscribe(g.T.Context(), client.SubscribeOptions{Group: g.group, Topics: []string{g.topic}, Session: memberSession})
	if err != nil {
		g.T.Fatal(err)
	}
	processtest.Await(g.T, "a second member", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		d, err := g.Client.DescribeGroup(ctx, g.group)
		if err == nil && len(d.Members) < 2 {
			err = fmt.Errorf("there is %d", len(d.Members))
		}
		return err
	})
	return s
}

// commitReader reads records whose values are their offsets.
type commitReader struct {
	t    *testing.T
	s    *client.Subscription
	next int
}

// consumeUntil consumes the records of partition 0 below the offset end, and marks them as
// processed.
func (r *commitReader) consumeUntil(end int) {
	r.t.Helper()
	processtest.Await(r.t, fmt.Sprintf("records up to offset %d", end), func() error {
		r.poll()
		if r.next != end {
			return fmt.Errorf("there are %d", r.next)
		}
		return nil
	})
	r.poll()
}

func (r *commitReader) poll() {
	r.t.Helper()
	records, err := pollFor(r.t.Context(), r.s, 100*time.Millisecond)
	if err != nil {
		r.t.Log(err) // the coordinator may be down
	}
	for _, record := range records {
		if got := histories.ParsePayload(record.Offset, record.Value); got.Corrupt || int(got.Value) != r.next {
			r.t.Fatalf("%+v is handed out, and %d is next", got, r.next)
		}
		r.next++
	}
}
