package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
)

// patience is how long a test waits for something before it fails.
const patience = time.Minute

// called is the result of a command that ran in this process.
type called struct {
	code         int
	stdout, says string
}

// call runs a command line in this process.
func call(ctx context.Context, in io.Reader, args ...string) called {
	var out, errs bytes.Buffer
	root := newRoot()
	root.SetIn(in)
	root.SetOut(&out)
	root.SetErr(&errs)
	code := cli.Run(ctx, root, args)
	return called{code, out.String(), errs.String()}
}

// startCall starts a command line in this process, and returns a channel for its result. After the
// command has ended, writes to its input fail.
func startCall(ctx context.Context, in *io.PipeReader, args ...string) <-chan called {
	done := make(chan called, 1)
	go func() {
		done <- call(ctx, in, args...)
		in.Close()
	}()
	return done
}

// awaitCall waits for the end of a command.
func awaitCall(t *testing.T, done <-chan called) called {
	t.Helper()
	select {
	case c := <-done:
		return c
	case <-time.After(patience):
		t.Fatalf("the command still runs after %v", patience)
		return called{}
	}
}

// oneTopic starts a one-node cluster with a topic t of one partition. It also returns a client, and
// the flags that connect a command to this cluster.
func oneTopic(t *testing.T) (*embed.Cluster, *client.Client, []string) {
	t.Helper()
	c := embed.Run(t, embed.Config{Nodes: 1})
	cl, err := client.New(client.Config{Bootstrap: c.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close(context.Background()) })
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	return c, cl, []string{"--bootstrap", strings.Join(c.Bootstrap(), ","), "--timeout", "60s"}
}

// awaitEnd waits until partition 0 of the topic "t" has the wanted number of records.
func awaitEnd(t *testing.T, cl *client.Client, want int64) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		end, err := cl.ListOffsets(t.Context(), "t", 0, api.OffsetSpec_LATEST)
		if err == nil && end == want {
			return
		}
		if time.Since(begun) > patience {
			t.Fatalf("the end is %d, %v; want %d", end, err, want)
		}
	}
}

// 'reprise produce' with an endless standard input stops at the first signal. It waits for the
// records in flight, and counts them.
func TestProduceIsStopped(t *testing.T) {
	c, cl, flags := oneTopic(t)
	in, lines := io.Pipe()
	defer lines.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	done := startCall(ctx, in, append(flags, "produce", "--topic", "t", "--partition", "0")...)
	fmt.Fprintln(lines, "one")
	awaitEnd(t, cl, 1)
	c.Node(1).Unplug()
	// A write to the pipe blocks until the command reads it. The command reads the third write, an
	// unfinished line, only after it has accepted "two" for sending. So "two" is in flight at the
	// interrupt.
	for _, line := range []string{"two\n", "three\n", "begun"} {
		io.WriteString(lines, line)
	}
	interrupt()
	c.Node(1).Plug()
	got := awaitCall(t, done)
	end, err := cl.ListOffsets(t.Context(), "t", 0, api.OffsetSpec_LATEST)
	if err != nil || end < 2 {
		t.Errorf("%d records are there, %v; want 2 at least", end, err)
	}
	if want := fmt.Sprintf("%d records acknowledged\n", end); got.code != cli.Failed || got.stdout != want || !strings.Contains(got.says, "stopped before the end") {
		t.Errorf("%+v; want %q and exit code %d", got, want, cli.Failed)
	}
}

// A produce stops at the first failure that would also apply to the next records, although its
// input is still open.
func TestProduceGivesUp(t *testing.T) {
	_, _, flags := oneTopic(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := taken.Addr().String()
	taken.Close()
	for _, test := range []struct {
		args []string
		says string
	}{
		{append(flags, "--topic", "nowhere"), "UNKNOWN_TOPIC_OR_PARTITION: there is no such topic; create it"},
		{[]string{"--topic", "t", "--bootstrap", nobody, "--timeout", "100ms"}, `cannot look up the topic's partitions: `},
	} {
		in, lines := io.Pipe()
		done := startCall(t.Context(), in, append([]string{"produce"}, test.args...)...)
		if _, err := io.WriteString(lines, "line\n"); err != nil {
			t.Fatal(err)
		}
		got := awaitCall(t, done)
		if got.code != cli.Failed || got.stdout != "0 records acknowledged\n" || !strings.Contains(got.says, "1 of 1 records were not acknowledged, and no more were sent") || !strings.Contains(got.says, test.says) {
			t.Errorf("%v: %+v; want %q", test.args, got, test.says)
		}
	}
}

// After a record that is too large, a produce continues with the next one.
func TestProduceGoesOnAfterALargeRecord(t *testing.T) {
	_, cl, flags := oneTopic(t)
	if err := cl.AlterTopic(t.Context(), "t", client.TopicChange{Set: map[string]string{"max.message.bytes": "1024"}}); err != nil {
		t.Fatal(err)
	}
	// The new limit takes effect after a delay, so produce large records until one is refused.
	var end int64
	for begun := time.Now(); ; end++ {
		_, err := cl.Produce(t.Context(), "t", 0, client.Record{Value: make([]byte, 4096)})
		if err != nil {
			break
		}
		if time.Since(begun) > patience {
			t.Fatal("a large record is still taken")
		}
	}
	in, lines := io.Pipe()
	done := startCall(t.Context(), in, append(flags, "produce", "--topic", "t", "--partition", "0")...)
	fmt.Fprintln(lines, strings.Repeat("x", 4096))
	for i := range int64(3) {
		fmt.Fprintln(lines, "small")
		awaitEnd(t, cl, end+i+1)
	}
	lines.Close()
	got := awaitCall(t, done)
	if got.code != cli.Failed || got.stdout != "3 records acknowledged\n" || !strings.Contains(got.says, "1 of 4 records were not acknowledged, the first: ") {
		t.Errorf("%+v", got)
	}
}

// The value of a record is exactly its line: empty lines and carriage returns are kept.
func TestProduceKeepsLines(t *testing.T) {
	_, cl, flags := oneTopic(t)
	if got := call(t.Context(), strings.NewReader("\n\r\none\r\ntwo"), append(flags, "produce", "--topic", "t")...); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	awaitEnd(t, cl, 4)
	var values []string
	for consumer := cl.Consume("t", 0, client.Earliest); len(values) < 4; {
		m, err := consumer.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if m.Value == nil {
			t.Errorf("the value at offset %d is null", m.Offset)
		}
		values = append(values, string(m.Value))
	}
	if want := []string{"", "\r", "one\r", "two"}; !slices.Equal(values, want) {
		t.Errorf("%q, want %q", values, want)
	}
}

// A line may be as long as the largest max.message.bytes. A longer line is an error, and ends the
// command.
func TestProduceOfLongLines(t *testing.T) {
	for length, want := range map[int]int{recordtext.MaxLine: 2, recordtext.MaxLine + 3: 0} {
		got := 0
		f := produceFlags{format: "%v"}
		lines, err := f.input()
		if err != nil {
			t.Fatal(err)
		}
		for l := range lines.read(t.Context(), strings.NewReader(strings.Repeat("x", length)+"\nand more\n")) {
			if l.err == nil {
				got++
			}
		}
		if got != want {
			t.Errorf("%d lines, the first of %d bytes, want %d", got, length, want)
		}
	}
}

// Records that wait for a quota never time out, so only closeAfter ends an interrupted produce.
func TestCloseAfterGivesUpThrottledRecords(t *testing.T) {
	_, cl, _ := oneTopic(t)
	if err := cl.AlterQuotas(t.Context(), &client.Quota{DefaultUser: true, ProducerByteRate: new(int64(1))}); err != nil {
		t.Fatal(err)
	}
	limit, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	produce := func() *client.Produced {
		return cl.ProduceAsync(t.Context(), client.Idempotent, "t", 0, client.Record{Value: make([]byte, 10_000)})
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	defer closeAfter(ctx, cl, time.Millisecond)()
	if _, err := produce().Wait(limit); err != nil {
		t.Fatalf("before the interrupt: %v", err)
	}
	throttled := produce()
	interrupt()
	if _, err := throttled.Wait(limit); !errors.Is(err, client.ErrClosed) {
		t.Errorf("after the interrupt: %v", err)
	}
}
