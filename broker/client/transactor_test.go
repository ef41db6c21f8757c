package client_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/histories"
)

// copier copies the one record of topic "in" to topic "out".
type copier struct {
	*client.Client
	t          *testing.T
	transactor *client.Transactor
	member     *client.Subscription
	history    *histories.History
	last       histories.Value
}

func newCopier(t *testing.T) *copier {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"in": 1, "out": 1}})
	h := &histories.History{}
	c, err := client.New(client.Config{Bootstrap: cluster.Bootstrap(), History: client.NewHistory(h.Append)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	_, produceErr := c.Produce(t.Context(), "in", 0, client.Record{Value: histories.Payload(1, 20)})
	member, subscribeErr := c.Subscribe(t.Context(), client.SubscribeOptions{Group: "g", Topics: []string{"in"}})
	transactor, err := c.Transactor(t.Context(), "w")
	if err := errors.Join(produceErr, subscribeErr, err); err != nil {
		t.Fatal(err)
	}
	return &copier{c, t, transactor, member, h, 1}
}

// copyThen copies the record, and calls then inside the same transaction.
func (c *copier) copyThen(ctx context.Context, then func(*client.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return c.transactor.Transact(ctx, func(tx *client.Tx) error {
		if _, err := tx.Poll(ctx, c.member); err != nil {
			c.t.Fatal(err)
		}
		c.last++
		if _, err := tx.Produce("out", client.Record{Value: histories.Payload(c.last, 20)}).Wait(ctx); err != nil {
			c.t.Fatal(err)
		}
		return then(tx)
	})
}

// finish commits, tries to use the Tx afterwards, and expects one record in the output.
func (c *copier) finish() {
	ctx, kept := c.t.Context(), (*client.Tx)(nil)
	if err := c.copyThen(ctx, func(tx *client.Tx) error { kept = tx; return nil }); err != nil {
		c.t.Fatal(err)
	}
	_, produceErr := kept.Produce("out", client.Record{}).Wait(ctx)
	if _, pollErr := kept.Poll(ctx, c.member); produceErr == nil || pollErr == nil {
		c.t.Errorf("after the end, Produce says %v and Poll %v", produceErr, pollErr)
	}
	if f, err := c.Fetch(ctx, "out", 0, 0, client.FetchOptions{}); err != nil || len(f.Messages) != 1 {
		c.t.Errorf("the output is %+v, %v", f, err)
	}
}

// The topic "out" has an aborted record, a committed one, and a marker after each.
func TestHistoryHasAllReads(t *testing.T) {
	t.Parallel()
	c, ctx, out := newCopier(t), t.Context(), client.TopicPartition{Topic: "out"}
	if err := c.copyThen(ctx, func(*client.Tx) error { return io.EOF }); !errors.Is(err, client.ErrAborted) {
		t.Fatal(err)
	}
	c.finish()
	var errs [7]error
	for _, err := range c.Read(ctx, "out", client.ReadOptions{UntilEnd: true}) {
		errs[0] = errors.Join(errs[0], err)
	}
	_, errs[1] = c.FetchBatches(ctx, out, 0, 0)
	_, errs[2] = c.FetchUncommitted(ctx, out, 0, 0)
	_, errs[3] = c.FetchUncommitted(ctx, out, 3, 0)
	_, errs[4] = c.Bounds(ctx, out)
	var asked []*api.GroupPartition
	for _, topic := range []string{"out", "in"} {
		f, err := c.Fetch(ctx, topic, 0, 0, client.FetchOptions{})
		asked, errs[5] = append(asked, &api.GroupPartition{Topic: topic, TopicId: f.Topic}), errors.Join(errs[5], err)
	}
	_, errs[6] = c.FetchOffsets(ctx, "g", asked...)
	closeErr := c.Close(ctx)
	operations, err := c.history.Operations()
	if err := errors.Join(append(errs[:], closeErr, err)...); err != nil {
		t.Fatal(err)
	}
	calls, reads := map[histories.Op]int{}, map[histories.Value]int{}
	for _, o := range operations {
		if calls[o.Call.Op]++; o.Answer != nil && o.Call.Topic == "out" {
			for _, r := range o.Answer.Records {
				reads[r.Value]++
			}
		}
	}
	if !maps.Equal(reads, map[histories.Value]int{2: 1, 3: 5}) || calls[histories.ListOffsets] != 3 || calls[histories.FetchOffset] != 2 || verdicts(c.history) != "" {
		t.Errorf("reads by value %v, calls %v\n%s", reads, calls, verdicts(c.history))
	}
}

func TestTransactAborts(t *testing.T) {
	t.Parallel()
	c := newCopier(t)
	auto, err := c.Subscribe(t.Context(), client.SubscribeOptions{Group: "auto", Topics: []string{"in"}, AutoCommit: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	invalid := &client.Error{Code: client.CodeInvalidRequest}
	for i, test := range []struct {
		cause error
		then  func(*client.Tx) error
	}{
		{io.EOF, func(*client.Tx) error { return io.EOF }},
		{client.ErrTimedOut, func(*client.Tx) error { return &client.Error{Code: client.CodeTimedOut} }},
		{client.ErrUnknownTopic, func(tx *client.Tx) error { tx.Produce("missing", client.Record{}); return nil }},
		{client.ErrUnknownTopic, func(tx *client.Tx) error { tx.ProduceTo("out", 7, client.Record{}); return nil }},
		{&client.Error{Code: client.CodeBatchTooLarge}, func(tx *client.Tx) error { tx.Produce("out", client.Record{Value: make([]byte, 2<<20)}); return nil }},
		{invalid, func(tx *client.Tx) error { _, err := tx.Poll(ctx, auto); return err }},
		{invalid, func(*client.Tx) error { _, err := c.member.Poll(ctx); return err }},
		{invalid, func(*client.Tx) error { return c.transactor.Transact(ctx, nil) }},
		{context.Canceled, func(*client.Tx) error { cancel(); return nil }},
	} {
		err, e := c.copyThen(ctx, test.then), (*client.Error)(nil)
		if !errors.Is(err, client.ErrAborted) || !errors.Is(err, test.cause) || !errors.As(err, &e) || !e.Definite {
			t.Errorf("case %d: %v", i, err)
		}
		if client.IsTransient(err) != (test.cause == client.ErrTimedOut) {
			t.Errorf("case %d: IsTransient is wrong about %v", i, err)
		}
	}
	defer func() {
		if got := recover(); got != io.EOF {
			t.Errorf("recovered %v", got)
		}
		c.finish()
	}()
	_ = c.copyThen(t.Context(), func(*client.Tx) error { panic(io.EOF) })
}

func TestTransactAbortedByOthers(t *testing.T) {
	t.Parallel()
	c, ctx := newCopier(t), t.Context()
	err := c.copyThen(ctx, func(*client.Tx) error {
		info, err := c.DescribeTransaction(ctx, "w")
		return errors.Join(err, c.AbortTransaction(ctx, "w", info.GetNumber()))
	})
	if !errors.Is(err, client.ErrAborted) || !client.IsTransient(err) {
		t.Errorf("after an operator's abort: %v", err)
	}
	err = c.copyThen(ctx, func(*client.Tx) (err error) {
		c.transactor, err = c.Transactor(ctx, "w")
		return err
	})
	if !errors.Is(err, client.ErrFenced) || errors.Is(err, client.ErrAborted) || client.IsTransient(err) {
		t.Errorf("after a takeover: %v", err)
	}
	c.finish()
	s, err := c.Subscribe(ctx, client.SubscribeOptions{Group: "plain", Topics: []string{"out"}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Poll(ctx)
	s.Done()
	if err := errors.Join(err, s.Commit(ctx), c.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	if got := verdicts(c.history); got != "" {
		t.Errorf("the checker says %s", got)
	}
}
