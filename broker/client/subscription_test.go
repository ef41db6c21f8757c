package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
)

func groupCluster(t *testing.T) (*cluster, *client.Client) {
	c := newCluster(t)
	return c, c.client(client.Config{})
}

func TestSubscription(t *testing.T) {
	c, cl := groupCluster(t)
	ctx := within(t, time.Minute)
	for i := range 5 {
		if _, err := cl.Produce(ctx, "t", 0, client.Record{Value: fmt.Append(nil, i)}); err != nil {
			t.Fatal(err)
		}
	}
	told := map[string]int{}
	options := client.SubscribeOptions{
		Group: "g", Topics: []string{"t"}, MaxPoll: 3,
		Assigned: func(list []core.AssignedPartition) { told["assigned"] += len(list) },
		Revoked:  func(list []core.TopicPartition) { told["revoked"] += len(list) },
	}
	s, err := cl.Subscribe(ctx, options)
	if err != nil {
		t.Fatal(err)
	}
	for want := 3; want >= 2; want-- {
		records, err := s.Poll(ctx)
		if err != nil || len(records) != want {
			t.Fatalf("%d records, error %v; want %d", len(records), err, want)
		}
	}
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if records, err := s.Poll(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%d records, error %v", len(records), err)
	}
	if err := s.Commit(ctx); err != nil {
		t.Error(err)
	}
	offsets, err := cl.FetchOffsets(ctx, "g")
	if err != nil || len(offsets) == 0 || offsets[0].Offset != 5 {
		t.Errorf("committed %v, error %v", offsets, err)
	}
	if err := cl.DeleteGroup(ctx, "g"); !errors.Is(err, client.ErrGroupNotEmpty) {
		t.Errorf("delete of a group with a member: %v", err)
	}
	if err := s.Close(ctx); err != nil || told["assigned"] != 3 || told["revoked"] != 3 {
		t.Errorf("closed with %v, told %v", err, told)
	}
	if _, err := s.Poll(ctx); err == nil {
		t.Error("polled after the close")
	}
	administer(ctx, t, c, cl)
}

// administer lists, resets and deletes a group without members.
func administer(ctx context.Context, t *testing.T, c *cluster, cl *client.Client) {
	t.Helper()
	list, err := cl.ListGroups(ctx)
	if err != nil || len(list) != 1 || list[0].Group != "g" {
		t.Errorf("groups %v, error %v", list, err)
	}
	id := c.topicID("t")
	if err := cl.ResetOffsets(ctx, "g", []*api.GroupOffset{{Partition: &api.GroupPartition{TopicId: id}, Offset: 1}}); err != nil {
		t.Error(err)
	}
	if d, err := cl.DescribeGroup(ctx, "g"); err != nil || len(d.Members) != 0 || d.Offsets[0].Offset != 1 {
		t.Errorf("described %v, error %v", d, err)
	}
	if err := cl.DeleteGroup(ctx, "g"); err != nil {
		t.Error(err)
	}
	if _, err := cl.DescribeGroup(ctx, "g"); !errors.Is(err, client.ErrUnknownGroup) {
		t.Errorf("described a group that was deleted: %v", err)
	}
}

func TestSubscribeRefuses(t *testing.T) {
	_, cl := groupCluster(t)
	ctx := within(t, time.Minute)
	for _, o := range []client.SubscribeOptions{{Group: "g"}, {Topics: []string{"t"}}, {Group: "g", Pattern: "("}} {
		if _, err := cl.Subscribe(ctx, o); !errors.Is(err, &client.Error{Code: api.Code_INVALID_REQUEST}) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// Subscribe with an ended context fails, and creates no member.
func TestSubscribeTooLate(t *testing.T) {
	_, cl := groupCluster(t)
	ctx := within(t, time.Minute)
	late, cancel := context.WithCancel(ctx)
	cancel()
	for range 20 {
		if _, err := cl.Subscribe(late, client.SubscribeOptions{Group: "g", Topics: []string{"t"}}); !errors.Is(err, client.ErrTimedOut) || !errors.Is(err, context.Canceled) {
			t.Errorf("subscribed with a context that had ended: %v", err)
		}
	}
	// Join once more, successfully. If a failed call had created a member, the group would then
	// have more than one.
	s, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"t"}})
	if err != nil {
		t.Fatal(err)
	}
	var d *api.DescribeGroupResponse
	for err = nil; len(d.GetMembers()) == 0 && ctx.Err() == nil; d, err = cl.DescribeGroup(ctx, "g") {
		_, _ = s.Poll(within(t, 100*time.Millisecond)) // the member joins meanwhile
	}
	if err != nil || len(d.GetMembers()) != 1 {
		t.Errorf("members %v, error %v; want one", d.GetMembers(), err)
	}
}

// When its context ends, Close no longer waits for the last commit. The member still leaves the
// group after the commit, so its partitions become free.
func TestCloseGivesUp(t *testing.T) {
	c, cl := groupCluster(t)
	ctx := within(t, time.Minute)
	left := make(chan struct{})
	var once sync.Once
	c.ignore(func(q *api.Request) bool {
		if q.GetLeaveGroup() != nil {
			once.Do(func() { close(left) })
		}
		return false
	})
	if _, err := cl.Produce(ctx, "t", 0, client.Record{Value: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	s, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"t"}, AutoCommit: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if records, err := s.Poll(ctx); err != nil || len(records) != 1 {
		t.Fatalf("%d records, error %v", len(records), err)
	}
	s.Done()
	over, cancel := context.WithCancel(ctx)
	cancel()
	if err := s.Close(over); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("closed with %v", err)
	}
	select {
	case <-left:
	case <-time.After(time.Minute):
		t.Fatal("the member does not leave")
	}
	if offsets, err := cl.FetchOffsets(ctx, "g"); err != nil || len(offsets) == 0 || offsets[0].Offset != 1 {
		t.Errorf("committed %v, error %v", offsets, err)
	}
}

// The nodes stop answering heartbeats, so the member's lease runs out. That must cancel
// Subscription.Context with ErrLeaseOver. In the second round the member has rejoined, and has a
// new context and a higher epoch.
func TestContextEndsWithTheLease(t *testing.T) {
	c, cl := groupCluster(t)
	ctx := within(t, 60*time.Second)
	if _, err := cl.Produce(ctx, "t", 0, client.Record{Value: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	s, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"t"}, Session: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	var last uint64
	for range 2 {
		records, err := s.Poll(ctx)
		if err != nil || len(records) != 1 {
			t.Fatalf("%d records, error %v", len(records), err)
		}
		if records[0].Epoch <= last {
			t.Errorf("epoch %d after %d", records[0].Epoch, last)
		}
		last = records[0].Epoch
		lease := s.Context()
		c.mute.Store(true)
		select {
		case <-lease.Done():
		case <-ctx.Done():
			t.Fatal("the lease does not end")
		}
		if !errors.Is(context.Cause(lease), client.ErrLeaseOver) {
			t.Errorf("it ends because of %v", context.Cause(lease))
		}
		c.mute.Store(false)
	}
	if err := s.Close(ctx); err != nil || s.Context().Err() == nil {
		t.Errorf("closed with %v, and the context says %v", err, s.Context().Err())
	}
}

// If the client is closed while a commit is unanswered, the error says that the commit may have
// happened. A commit after Close definitely fails.
func TestCommitUnderWayAtClose(t *testing.T) {
	c, cl := groupCluster(t)
	ctx := within(t, time.Minute)
	sent := make(chan struct{})
	var once sync.Once
	c.ignore(func(q *api.Request) bool {
		offsets := q.GetCommitOffsets().GetOffsets()
		unanswered := len(offsets) > 0 && offsets[0].Offset == 1 // a commit of offset 0 is answered
		if unanswered {
			once.Do(func() { close(sent) })
		}
		return unanswered
	})
	if _, err := cl.Produce(ctx, "t", 0, client.Record{Value: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	s, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"t"}})
	if err != nil {
		t.Fatal(err)
	}
	records, err := s.Poll(ctx)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- s.CommitOffsets(ctx, []core.CommitPosition{{TopicPartition: records[0].TopicPartition, Offset: 1}})
	}()
	<-sent
	if err := cl.Close(ctx); err != nil {
		t.Error(err)
	}
	var e *client.Error
	if err := <-ended; !errors.As(err, &e) || e.Definite || e.Code != api.Code_DISCONNECTED || !errors.Is(err, client.ErrClosed) {
		t.Errorf("commit under way: %v", err)
	}
	if err := s.Commit(ctx); !errors.As(err, &e) || !e.Definite || e.Code != api.Code_SHUTTING_DOWN || !errors.Is(err, client.ErrClosed) {
		t.Errorf("commit after the client was closed: %v", err)
	}
}

// The package-level Subscribe creates its own Client. Closing the subscription closes that client.
func TestSubscribeWithoutClient(t *testing.T) {
	k, _ := groupCluster(t)
	ctx := within(t, time.Minute)
	config := client.Config{Bootstrap: []string{k.Bootstrap()[0]}}
	s, err := client.Subscribe(ctx, config, client.SubscribeOptions{Group: "g", Topics: []string{"t"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
	if _, err := s.Poll(ctx); !errors.Is(err, client.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if s, err := client.Subscribe(ctx, config, client.SubscribeOptions{Group: "g", Pattern: "("}); err == nil {
		t.Errorf("a bad pattern made %v", s)
	}
	if s, err := client.Subscribe(ctx, client.Config{}, client.SubscribeOptions{Group: "g"}); err == nil {
		t.Errorf("no address made %v", s)
	}
}
