package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
)

// scripted is a group member whose polls are scripted by the test.
type scripted struct {
	polls    []func() []client.GroupRecord
	closing  func()
	commits  [][]core.CommitPosition
	refusing error
}

// Poll runs the next scripted poll.
func (s *scripted) Poll(context.Context) ([]client.GroupRecord, error) {
	next := s.polls[0]
	s.polls = s.polls[1:]
	return next(), nil
}

func (s *scripted) CommitOffsets(ctx context.Context, list []core.CommitPosition) error {
	s.commits = append(s.commits, list)
	return cmp.Or(ctx.Err(), s.refusing)
}

// Done does nothing, because the consumer itself says which offsets to commit.
func (s *scripted) Done() {}

func (s *scripted) Close(context.Context) error {
	s.closing()
	return nil
}

func partition(n int) core.TopicPartition {
	return core.TopicPartition{Topic: "t", Partition: api.Partition(n)}
}

// recordsAt returns one record at an offset for each given partition.
func recordsAt(offset api.Offset, partitions ...int) (list []client.GroupRecord) {
	for _, n := range partitions {
		list = append(list, client.GroupRecord{TopicPartition: partition(n), Offset: offset})
	}
	return list
}

// scriptedConsumer returns a consumer that owns partitions 0 and 1, its fake group member, and a
// function that cancels its context. The consumer commits after its first poll, because lastTime is
// zero, and gives up its partitions when it closes.
func scriptedConsumer(t *testing.T) (*groupConsumer, *scripted, func()) {
	ctx, stop := context.WithCancel(t.Context())
	m := &scripted{}
	g := &groupConsumer{
		ctx: ctx, member: m, log: &bytes.Buffer{}, owned: map[core.TopicPartition]bool{}, printed: map[core.TopicPartition]api.Offset{},
		printer: &printer{out: bufio.NewWriter(&bytes.Buffer{}), format: recordtext.ParseFormat("%v")},
		ask:     func(context.Context) error { return nil },
	}
	g.assigned([]core.AssignedPartition{{TopicPartition: partition(0)}, {TopicPartition: partition(1)}})
	m.closing = func() {
		var owned []core.TopicPartition
		for p := range g.owned {
			owned = append(owned, p)
		}
		g.revoked(owned)
	}
	return g, m, stop
}

// If a partition is lost before its last records are printed, the commit leaves it out. Otherwise
// the commit would fail for all partitions.
func TestGroupConsumerLosesAPartition(t *testing.T) {
	g, m, stop := scriptedConsumer(t)
	m.polls = []func() []client.GroupRecord{
		func() []client.GroupRecord {
			g.lost([]core.TopicPartition{partition(1)})
			return recordsAt(4, 0, 1)
		},
		func() []client.GroupRecord {
			stop()
			return nil
		},
	}
	if err := g.run(time.Second); err != nil {
		t.Error(err)
	}
	want := []core.CommitPosition{{TopicPartition: partition(0), Offset: 5}}
	if len(m.commits) != 1 || !slices.Equal(m.commits[0], want) {
		t.Errorf("committed %v, want %v", m.commits, want)
	}
}

// Printing the last of --max records cancels the consumer's context. The final commit must still
// succeed, so it needs a context of its own.
func TestGroupConsumerHasEnough(t *testing.T) {
	g, m, stop := scriptedConsumer(t)
	log := &bytes.Buffer{}
	g.log, g.printer.max, g.printer.stop = log, 1, stop
	m.polls = []func() []client.GroupRecord{func() []client.GroupRecord { return recordsAt(4, 0, 1) }}
	if err := g.run(time.Second); err != nil || len(m.commits) != 1 || len(m.commits[0]) != 1 || strings.Contains(log.String(), "not committed") {
		t.Errorf("%v, committed %v, and it said %q", err, m.commits, log)
	}
}

// A reader that has ended may not have read the last records, so they are not committed.
func TestGroupConsumerLosesItsReader(t *testing.T) {
	g, m, _ := scriptedConsumer(t)
	ctx, end := context.WithCancelCause(t.Context())
	g.ctx, g.lastTime = ctx, time.Now().Add(time.Hour)
	g.printer.max, g.printer.stop = 1, func() { end(cli.ErrUnread) }
	m.polls = []func() []client.GroupRecord{func() []client.GroupRecord { return recordsAt(4, 0, 1) }}
	if err := g.run(time.Second); !errors.Is(err, cli.ErrUnread) || len(m.commits) > 0 || len(g.owned) > 0 {
		t.Errorf("%v, committed %v, and still owns %v", err, m.commits, g.owned)
	}
}

// The command fails if the last commit failed. A later success makes up for an earlier failure.
func TestGroupConsumerFailsToCommit(t *testing.T) {
	refusal := errors.New("refused")
	for _, last := range []error{nil, refusal} {
		g, m, stop := scriptedConsumer(t)
		m.refusing = refusal
		m.polls = []func() []client.GroupRecord{
			func() []client.GroupRecord { return recordsAt(4, 0) },
			func() []client.GroupRecord {
				stop()
				m.refusing = last
				return nil
			},
		}
		err := g.run(time.Second)
		if !errors.Is(err, last) || last != nil && !strings.Contains(err.Error(), "printed last") {
			t.Errorf("%v, want %v", err, last)
		}
		if len(m.commits) != 2 || len(g.printed) != 0 {
			t.Errorf("committed %v, and %v is left", m.commits, g.printed)
		}
	}
}

// A member without partitions probes the cluster before each poll. When two probes in a row fail,
// it prints the error only once, and prints "going on" once when a probe succeeds again.
func TestGroupConsumerSaysThatItWaits(t *testing.T) {
	for _, code := range []api.Code{api.Code_TIMED_OUT, api.Code_UNKNOWN_TOPIC_OR_PARTITION} {
		g, m, stop := scriptedConsumer(t)
		log, away := &bytes.Buffer{}, &client.Error{Code: code}
		answers := []error{nil, away, away, nil, nil}
		g.log, g.outage = log, outage{says: log, lacks: func(context.Context) string { return "" }}
		g.ask = func(context.Context) error {
			answer := answers[0]
			answers = answers[1:]
			return answer
		}
		clear(g.owned)
		nothing := func() []client.GroupRecord { return nil }
		m.polls = []func() []client.GroupRecord{nothing, nothing, nothing, func() []client.GroupRecord {
			g.assigned([]core.AssignedPartition{{TopicPartition: partition(0)}})
			return nil
		}, func() []client.GroupRecord {
			stop()
			return nil
		}}
		if err := g.run(time.Second); err != nil {
			t.Error(err)
		}
		if said := log.String(); strings.Count(said, code.String()) != 1 || strings.Count(said, "going on") != 1 || len(answers) != 1 {
			t.Errorf("it said %q, and %d answers are left", said, len(answers))
		}
	}
}
