package flow

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

func newGate() *Gate {
	return &Gate{MaxBytes: 1 << 20, Disk: NewWindow(1<<30, 0, 0, 0), Limits: limits.DefaultNode()}
}

func newPartition() *Partition { return &Partition{Paused: func() bool { return false }} }

// Each write ends once, a client's writes to a partition keep their order, and the started bytes have a bound.
func TestGateKeepsOrderAndBound(t *testing.T) {
	const largest = 300 << 10
	rapid.Check(t, func(t *rapid.T) {
		g, partitions := newGate(), []*Partition{newPartition(), newPartition(), newPartition()}
		clients, which := rapid.SampledFrom([]env.Endpoint{"a", "b", "c"}), rapid.IntRange(0, 2)
		var started []func()
		last, entered, ended, bytes := map[string]int{}, 0, 0, 0
		answer := func(i int) { started[i](); started = slices.Delete(started, i, i+1) }
		t.Repeat(map[string]func(*rapid.T){
			"enter": func(t *rapid.T) {
				entered++
				w := Write{Client: clients.Draw(t, "client"), Bytes: largest >> (4 * which.Draw(t, "size")), Key: uint64(which.Draw(t, "key"))}
				number, p := entered, which.Draw(t, "partition")
				w.Cancel = func() { ended++ }
				w.Start = func(leave func()) {
					line := fmt.Sprint(w.Client, p)
					if bytes += w.Bytes; number < last[line] || bytes > g.MaxBytes*5/4+largest {
						t.Fatalf("write %d starts after %d, with %d bytes", number, last[line], bytes)
					}
					last[line], started = number, append(started, func() { leave(); bytes -= w.Bytes; ended++ })
				}
				g.Enter(partitions[p], w)
			},
			"serve": func(t *rapid.T) {
				if len(started) > 0 && rapid.Bool().Draw(t, "answer") {
					answer(rapid.IntRange(0, len(started)-1).Draw(t, "write"))
				}
				g.Serve()
			},
			"close":  func(t *rapid.T) { g.Close(partitions[which.Draw(t, "partition")]) },
			"forget": func(t *rapid.T) { g.Forget(clients.Draw(t, "client")) },
		})
		for g.Serve(); len(started) > 0; g.Serve() {
			answer(0)
		}
		if ended != entered || g.Bytes() != 0 {
			t.Fatalf("%d of %d writes have ended, and %d bytes are left", ended, entered, g.Bytes())
		}
	})
}

func TestWhoGoesFirstAtAFullGate(t *testing.T) {
	g, busy, order := newGate(), newPartition(), ""
	var started []func()
	enter := func(client env.Endpoint, p *Partition, bytes int) {
		g.Enter(p, Write{Client: client, Bytes: bytes, Cancel: func() {}, Start: func(leave func()) {
			order, started = order+string(client), append(started, leave)
		}})
	}
	g.Pace(1)
	for _, client := range "aaaabbxx" {
		enter(env.Endpoint(client), busy, least)
	}
	enter("q", newPartition(), 100)
	for g.Forget("x"); len(started) > 0; started = started[1:] {
		started[0]()
		g.Serve()
	}
	if order != "aqababa" {
		t.Errorf("the writes start in the order %s", order)
	}
}

func TestRetryWaitsForItsFirstAttempt(t *testing.T) {
	g, p := newGate(), newPartition()
	var started []func()
	for range 2 {
		g.Enter(p, Write{Bytes: least, Key: 7, Start: func(leave func()) { started = append(started, leave) }})
	}
	if g.Serve(); len(started) != 1 {
		t.Fatalf("%d attempts are under way", len(started))
	}
	started[0]()
	if g.Serve(); len(started) != 2 {
		t.Error("the retry does not start")
	}
}

func TestDecidedWritesPassAFullGateWithinItsBound(t *testing.T) {
	g, p := newGate(), newPartition()
	g.Pace(0)
	var started []func()
	enter := func(client env.Endpoint, decided bool) bool {
		return g.Enter(p, Write{Client: client, Bytes: 1 << 20, Decided: decided, Cancel: func() {}, Start: func(leave func()) {
			started = append(started, leave)
		}})
	}
	enter("a", false)
	if enter("a", true); len(started) > 0 {
		t.Fatal("a write overtakes an earlier one of its client")
	}
	g.Forget("a")
	want := (g.Limits.UncheckedBytes + 2*g.MaxBytes) >> 20
	for range 2 * want {
		enter("b", true)
	}
	for _, leave := range started {
		leave()
	}
	if len(started) != want || g.Bytes() != 0 {
		t.Errorf("%d writes have started, want %d; %d bytes are left", len(started), want, g.Bytes())
	}
}

func TestQuietPartitionHasRoomForSeveralSmallWrites(t *testing.T) {
	l := limits.DefaultNode()
	for bytes, want := range map[int]int{l.WindowBytes / 8: 8, l.WindowBytes / 4: 1} {
		g := &Gate{MaxBytes: most, Disk: NewWindow(most, most, target, 0), Limits: l}
		g.Disk.Add(most)
		p, started := &Partition{Paused: func() bool { return false }}, 0
		for range 10 {
			g.Enter(p, Write{Bytes: bytes, Start: func(func()) { started++ }})
		}
		if started != want {
			t.Errorf("%d writes of %d bytes pass a full disk, want %d", started, bytes, want)
		}
	}
}
