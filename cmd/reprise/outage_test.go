package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// spoken is the output of a command so far.
type spoken struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *spoken) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *spoken) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func (s *spoken) await(t *testing.T, what string) {
	t.Helper()
	for begun := time.Now(); !strings.Contains(s.String(), what); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatalf("it says %q, and not %q", s.String(), what)
		}
	}
}

// 'reprise consume' survives an outage longer than --timeout. It says once that it waits, and once
// that it continues, even if several partitions are affected.
func TestConsumeOutlivesAnOutage(t *testing.T) {
	c, cl, args := oneTopic(t)
	if err := cl.AddPartitions(t.Context(), "t", 3); err != nil {
		t.Fatal(err)
	}
	produce := func(value string) {
		t.Helper()
		if _, err := cl.Produce(t.Context(), "t", 2, client.Record{Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	produce("before")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var out, says spoken
	root := newRoot()
	root.SetArgs([]string{"consume", "--topic", "t", "--from", "earliest", args[0], args[1], "--timeout", "1s"})
	root.SetOut(&out)
	root.SetErr(&says)
	done := make(chan error, 1)
	go func() { done <- root.ExecuteContext(ctx) }()
	out.await(t, "before\n")
	c.Node(1).Kill()
	says.await(t, "waiting since ")
	says.await(t, "no node answers: "+c.Node(1).Address())
	if err := c.Node(1).Start(); err != nil {
		t.Fatal(err)
	}
	produce("after")
	out.await(t, "before\nafter\n")
	says.await(t, "going on after ")
	stop()
	if err := <-done; err != nil {
		t.Errorf("stopped, it ends with %v", err)
	}
	if text := says.String(); strings.Count(text, "waiting since") != 1 || strings.Count(text, "\n") != 2 {
		t.Errorf("it says %q", text)
	}
}

// 'reprise consume' fails at once if the topic, the partition or the offset does not exist. It
// waits for the first answer no longer than --timeout.
func TestConsumeGivesUp(t *testing.T) {
	c, _, args := oneTopic(t)
	for _, more := range [][]string{{"--topic", "ordres"}, {"--topic", "t", "--partition", "7"}, {"--topic", "t", "--from", "99"}} {
		if got := call(t.Context(), nil, append(append([]string{"consume"}, more...), args...)...); got.code != 1 {
			t.Errorf("consume %v: %+v", more, got)
		}
	}
	until := []string{"consume", "--topic", "t", "--until-end"}
	if got := call(t.Context(), nil, append(until, args...)...); got.code != 0 || got.stdout != "" {
		t.Errorf("--until-end: %+v", got)
	}
	c.Node(1).Kill()
	args[3] = "1s"
	if got := call(t.Context(), nil, append(until, args...)...); got.code != 1 {
		t.Errorf("--until-end, and nobody answers: %+v", got)
	}
	if got := call(t.Context(), nil, append([]string{"consume", "--topic", "t", "--partition", "0", "--from", "0"}, args...)...); got.code != 1 {
		t.Errorf("nobody answers: %+v", got)
	}
}

// During an outage, 'reprise produce' keeps the lines from standard input until the cluster answers
// again, if --timeout is long enough.
func TestProduceSaysThatItWaits(t *testing.T) {
	c, cl, args := oneTopic(t)
	in, lines := io.Pipe()
	var out, says spoken
	root := newRoot()
	root.SetArgs([]string{"produce", "--topic", "t", args[0], args[1], "--timeout", "1h"})
	root.SetIn(in)
	root.SetOut(&out)
	root.SetErr(&says)
	done := make(chan error, 1)
	go func() { done <- root.ExecuteContext(t.Context()) }()
	write := func(line string) {
		t.Helper()
		if _, err := io.WriteString(lines, line); err != nil {
			t.Fatal(err)
		}
	}
	write("a\n")
	awaitEnd(t, cl, 1)
	c.Node(1).Kill()
	write("b\nc\n")
	says.await(t, "waiting since ")
	if err := c.Node(1).Start(); err != nil {
		t.Fatal(err)
	}
	says.await(t, "going on after ")
	lines.Close()
	if err := <-done; err != nil || out.String() != "3 records acknowledged\n" {
		t.Errorf("%v, %q", err, out.String())
	}
	awaitEnd(t, cl, 3)
}

// Partition t/1 has lost its only replica. 'topic describe' says that t/1 has no majority, and
// succeeds without waiting for the 10-minute timeout.
func TestWaitingIsExplained(t *testing.T) {
	nodes := startWithoutLeader(t, func(*client.Client) {})
	got := call(t.Context(), nil, "topic", "describe", "t", "--timeout", "10m", "--bootstrap", nodes)
	if got.code != 0 || !strings.Contains(got.says, "no majority in 1 of 3 partitions: t/1; see cluster status") {
		t.Errorf("%+v", got)
	}
}
