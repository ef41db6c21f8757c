package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// fill appends four records to each partition of topic t. Their timestamps are 1, 2, 3 and 4 s.
func fill(ctx context.Context, t *testing.T, c *client.Client) {
	for p := range int32(3) {
		for i := range 4 {
			r := record(fmt.Sprintf("%c%d", 'a'+p, i))
			r.Timestamp = api.Milliseconds(1000 * (i + 1))
			if _, err := c.Produce(ctx, "t", p, r); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// readAll reads until the end. It returns the sorted values, and the errors.
func readAll(ctx context.Context, c *client.Client, options client.ReadOptions) (string, []error) {
	var values []string
	var errs []error
	for r, err := range c.Read(ctx, "t", options) {
		if err != nil {
			errs = append(errs, err)
			continue
		}
		values = append(values, string(r.Value))
	}
	slices.Sort(values)
	return strings.Join(values, " "), errs
}

func TestReadUntilEnd(t *testing.T) {
	c := newCluster(t).client(client.Config{})
	ctx := within(t, time.Minute)
	fill(ctx, t, c)
	for want, options := range map[string]client.ReadOptions{
		"a0 a1 a2 a3 b0 b1 b2 b3 c0 c1 c2 c3": {},
		"a0 a1 a2 a3 c0 c1 c2 c3":             {From: client.Earliest, Partitions: []int32{2, 0, 2}},
		"a3 b3 c3":                            {From: 3},
		"a2 a3 b2 b3 c2 c3":                   {Since: time.Unix(3, 0)},
		"b3":                                  {Last: 1, Partitions: []int32{1}},
		"":                                    {From: client.Latest},
	} {
		options.UntilEnd = true
		if got, errs := readAll(ctx, c, options); got != want || errs != nil {
			t.Errorf("%+v: %q and %v, want %q", options, got, errs, want)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	c := newCluster(t).client(client.Config{})
	for _, options := range []client.ReadOptions{
		{From: 1, Last: 1}, {From: 1, Since: time.Unix(1, 0)}, {Last: 1, Since: time.Unix(1, 0)}, {From: -3}, {Last: -1},
	} {
		if _, errs := readAll(t.Context(), c, options); len(errs) != 1 || !errors.Is(errs[0], &client.Error{Code: api.Code_INVALID_REQUEST}) {
			t.Errorf("%+v: %v", options, errs)
		}
	}
	c.Close(t.Context())
	if _, errs := readAll(t.Context(), c, client.ReadOptions{}); len(errs) != 1 || !errors.Is(errs[0], client.ErrClosed) {
		t.Errorf("after Close: %v", errs)
	}
}

// A loop over a topic waits for new records until its context or its client ends.
func TestReadFollows(t *testing.T) {
	k := newCluster(t)
	for name, end := range map[string]func(cancel func(), c *client.Client){
		"context": func(cancel func(), _ *client.Client) { cancel() },
		"client":  func(_ func(), c *client.Client) { c.Close(t.Context()) },
	} {
		c := k.client(client.Config{})
		ctx, cancel := context.WithCancel(within(t, time.Minute))
		fill(ctx, t, c)
		var last error
		for r, err := range c.Read(ctx, "t", client.ReadOptions{Last: 1, Partitions: []int32{1}}) {
			if last = err; err == nil && string(r.Value) == "b3" {
				if _, err := c.Produce(ctx, "t", 1, record("new")); err != nil {
					t.Fatal(err)
				}
			} else if err == nil {
				time.AfterFunc(time.Millisecond, func() { end(cancel, c) })
			}
		}
		if !errors.Is(last, context.Canceled) && !errors.Is(last, client.ErrClosed) {
			t.Errorf("at the end of the %s: %v", name, last)
		}
		cancel()
	}
}

// A range loop over Client.Read survives an outage if it continues after errors. If the topic is
// deleted and created again, the loop reads the new topic.
func TestReadGoesOn(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Timeout: time.Second, AttemptTimeout: 200 * time.Millisecond})
	ctx := within(t, time.Minute)
	fill(ctx, t, k.admin)
	var says []string
	for r, err := range c.Read(ctx, "t", client.ReadOptions{Last: 1, Partitions: []int32{0}}) {
		switch {
		case errors.Is(err, client.ErrTopicReplaced):
			says = append(says, "replaced")
		// Ignore timeouts outside the planned outage. They can happen on a busy machine.
		case errors.Is(err, client.ErrTimedOut) && len(says) != 1:
		case errors.Is(err, client.ErrTimedOut):
			says = append(says, "waits")
			k.recreate("t", 3)
			fill(ctx, t, k.admin)
			k.mute.Store(false)
		case err != nil:
			t.Fatal(err)
		default:
			says = append(says, string(r.Value))
			k.mute.Store(len(says) == 1)
		}
		if string(r.Value) == "a3" && len(says) > 1 {
			break
		}
	}
	if got := strings.Join(says, " "); got != "a3 waits replaced a0 a1 a2 a3" {
		t.Error(got)
	}
}
