package clients

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const (
	keys      = 12
	wavePause = 100 * time.Millisecond
)

// flow feeds a pipeline, and watches its output. The input comes in waves, which count from 1. A wave
// has a record for each key, with the wave's number as the value.
type flow struct {
	*processtest.Cluster
	// fed is the last wave that was acknowledged.
	fed    atomic.Int64
	output tally
	// stopFeeding returns when the last wave is acknowledged.
	stopFeeding func()
}

func startFlow(c *processtest.Cluster, input, output string) *flow {
	f := &flow{Cluster: c}
	cl := c.NewClient(client.Config{Timeout: processtest.Patience})
	feeding, stop := context.WithCancel(c.T.Context())
	var feeder, watcher sync.WaitGroup
	feeder.Go(func() { f.feed(feeding, cl, input) })
	watcher.Go(func() { f.watch(cl, output) })
	f.stopFeeding = func() {
		stop()
		feeder.Wait()
	}
	c.T.Cleanup(f.stopFeeding)
	c.T.Cleanup(watcher.Wait)
	return f
}

func (f *flow) feed(feeding context.Context, cl *client.Client, topic string) {
	for ; feeding.Err() == nil; time.Sleep(wavePause) {
		var wave []client.Record
		for key := range keys {
			wave = append(wave, client.Record{Key: fmt.Append(nil, key), Value: fmt.Append(nil, f.fed.Load()+1)})
		}
		if _, err := cl.ProduceAll(f.T.Context(), topic, wave...); err != nil {
			if f.T.Context().Err() == nil {
				f.T.Error(err)
			}
			return
		}
		f.fed.Add(1)
	}
}

// watch reads the output as it comes, so it also sees a record that is visible only for a while.
func (f *flow) watch(cl *client.Client, topic string) {
	for r, err := range cl.Read(f.T.Context(), topic, client.ReadOptions{}) {
		if err != nil {
			continue // the client tries again
		}
		if err := f.output.add(r.Key, r.Value); err != nil {
			f.T.Errorf("%s/%d at offset %d: %v", topic, r.Partition, r.Offset, err)
			return
		}
	}
}

// checkStored checks that a topic has the whole input, once and in order.
func (f *flow) checkStored(topic string) {
	var stored tally
	for p := range partitions {
		for _, m := range processtest.Messages(f.T, f.Client, topic, p) {
			if err := stored.add(m.Key, m.Value); err != nil {
				f.T.Fatalf("%s/%d at offset %d: %v", topic, p, m.Offset, err)
			}
		}
	}
	check(f.T, stored.reached(f.fed.Load()))
}

// tally has the last wave that was read of each key.
type tally [keys]atomic.Int64

// add counts a record. It returns an error unless the record is the next one of its key.
func (t *tally) add(key, value []byte) error {
	k, err := strconv.Atoi(string(key))
	if err != nil || k < 0 || k >= keys {
		return fmt.Errorf("no input has the key %q", key)
	}
	if want := t[k].Add(1); string(value) != fmt.Sprint(want) {
		return fmt.Errorf("key %d has the value %q, want %d", k, value, want)
	}
	return nil
}

// reached returns an error unless all records of a wave were read.
func (t *tally) reached(wave int64) error {
	for k := range t {
		if last := t[k].Load(); last < wave {
			return fmt.Errorf("key %d is at wave %d of %d", k, last, wave)
		}
	}
	return nil
}
