package client_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/reprise-mq/reprise/broker/client"
)

// Records of two contexts wait for the same partition. Cancelling one context fails all records
// produced with it. The records of the other context are still appended, in order.
func TestSharedContextGivesUpOnlyItsRecords(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{AttemptTimeout: 200 * time.Millisecond})
	stays := within(t, time.Minute)
	ends, cancel := context.WithCancel(stays)
	defer cancel()
	if _, err := c.Produce(ends, "t", 1, client.Record{}); err != nil {
		t.Fatal(err)
	}
	k.mute.Store(true) // the writer of partition 0 gets no producer id, so it sends nothing
	var givenUp, kept []*client.Produced
	for range 100 {
		givenUp = append(givenUp, c.ProduceAsync(ends, client.Idempotent, "t", 0, client.Record{}))
		kept = append(kept, c.ProduceAsync(stays, client.Idempotent, "t", 0, client.Record{}))
	}
	c.AwaitDriver()
	cancel()
	for _, p := range givenUp {
		_, err := p.Wait(stays)
		if why := (&client.Error{}); !errors.As(err, &why) || !why.Definite || !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	k.mute.Store(false)
	for i, p := range kept {
		if offset, err := p.Wait(stays); err != nil || offset != int64(i) {
			t.Fatal(i, offset, err)
		}
	}
}

// Neither the client nor a Produced keeps the value of an answered record in memory.
func TestAnsweredValueIsReleased(t *testing.T) {
	c, ctx := newCluster(t).client(client.Config{}), within(t, time.Minute)
	value := new([1024]byte)
	left := weak.Make(value)
	p := c.ProduceAsync(ctx, client.Idempotent, "t", 0, client.Record{Value: value[:]})
	if _, err := p.Wait(ctx); err != nil {
		t.Fatal(err)
	}
	c.AwaitDriver()
	if runtime.GC(); left.Value() != nil {
		t.Error("the value is still in memory")
	}
	runtime.KeepAlive(p)
}
