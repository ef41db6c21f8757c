// Command worker is an application for tests of a cluster: it produces with idempotent producers,
// reads every partition with plain consumers, and joins a consumer group, where it commits offsets.
// It writes a history of its operations, which package checker can judge.
//
// The tests build this file twice: with the client of an earlier release, and with the current one.
// So it uses only the API of the earlier release.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
)

// plan is a worker's task. The program gets it as JSON in its only argument.
type plan struct {
	Bootstrap []string
	// User and Password authenticate the client; "" without authentication.
	User, Password string
	Topic, Group   string
	Partitions     int
	// Lease, unless it is 0, replaces the session and rebalance timeouts of the group's member.
	Lease time.Duration
	// First is the value of this worker's first record. Each worker counts up in its own range, so
	// that values are unique across workers.
	First histories.Value
	// Begun is the machineTime at which the history starts.
	Begun histories.Time
	// Events is the file to which the worker writes its history.
	Events string
}

const (
	payloadBytes  = 200
	producePeriod = 20 * time.Millisecond
	session       = 6 * time.Second
	pollTime      = 200 * time.Millisecond
	// closeTime is how long a stopping worker waits for the answers to its last requests.
	closeTime = time.Minute
)

func main() {
	var p plan
	err := json.Unmarshal([]byte(os.Args[1]), &p)
	if err == nil {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		err = p.run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "worker:", err)
		os.Exit(1)
	}
}

// run produces and consumes until ctx ends, and then waits for the requests still in flight.
func (p *plan) run(ctx context.Context) error {
	file, err := os.Create(p.Events)
	if err != nil {
		return err
	}
	w := histories.NewWriter(file)
	history := client.NewHistory(func(e histories.Event) {
		e.Time = machineTime() - p.Begun
		if err := w.Write(e); err != nil {
			panic(err)
		}
	})
	cl, err := client.New(client.Config{Bootstrap: p.Bootstrap, User: p.User, Password: p.Password, History: history})
	if err != nil {
		return err
	}
	var work sync.WaitGroup
	for i := range p.Partitions {
		work.Go(func() { p.produce(ctx, cl, i) })
		work.Go(func() { read(ctx, cl.Consume(p.Topic, int32(i), client.Earliest)) })
	}
	member := p.member(ctx, cl)
	work.Wait()
	last, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	return errors.Join(member, cl.Close(last), w.Flush(), file.Close())
}

// produce appends one record after the other to a partition.
func (p *plan) produce(ctx context.Context, cl *client.Client, partition int) {
	for value := p.First + histories.Value(partition); ctx.Err() == nil; value += histories.Value(p.Partitions) {
		record := client.Record{Value: histories.Payload(value, payloadBytes)}
		// Do not pass ctx: when ctx ends, this call should still wait for its answer.
		if _, err := cl.Produce(context.Background(), p.Topic, int32(partition), record); err != nil {
			fmt.Fprintf(os.Stderr, "produce %d: %v\n", value, err)
		}
		time.Sleep(producePeriod)
	}
}

func read(ctx context.Context, consumer *client.Consumer) {
	for ctx.Err() == nil {
		// After an error the consumer continues at its position.
		if _, err := consumer.Next(ctx); err != nil && ctx.Err() == nil {
			fmt.Fprintln(os.Stderr, "read:", err)
		}
	}
}

// member joins the consumer group, and polls and commits until ctx ends.
func (p *plan) member(ctx context.Context, cl *client.Client) error {
	var s *client.Subscription
	s, err := cl.Subscribe(ctx, client.SubscribeOptions{
		Group: p.Group, Topics: []string{p.Topic}, Session: cmp.Or(p.Lease, session), Rebalance: p.Lease,
		Revoked: func([]core.TopicPartition) { commit(s) },
	})
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, pollTime)
		_, err := s.Poll(limited)
		if err != nil && limited.Err() == nil {
			fmt.Fprintln(os.Stderr, "poll:", err)
		}
		cancel()
		commit(s)
	}
	limited, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	return s.Close(limited)
}

// commit commits the processed records. If it fails, the next commit covers them.
func commit(s *client.Subscription) {
	limited, cancel := context.WithTimeout(context.Background(), session)
	defer cancel()
	if err := s.Commit(limited); err != nil {
		fmt.Fprintln(os.Stderr, "commit:", err)
	}
}

// machineTime reads a monotonic clock that all processes of the machine share.
func machineTime() histories.Time {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err)
	}
	return histories.Time(now.Nano())
}
