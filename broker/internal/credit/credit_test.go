package credit

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/internal/budget"
)

const serverWindow, maxBytes = 1 << 20, 4 << 20

// socket delivers what the test has put into the reader's buffer, and records writes.
type socket struct {
	net.Conn
	written []byte
	evicted chan struct{}
}

func (*socket) Read(b []byte) (int, error) { return len(b), nil }
func (*socket) Close() error               { return nil }
func (s *socket) Write(b []byte) (int, error) {
	s.written = append(s.written, b...)
	return len(b), nil
}

func frame(kind, flags byte, payload ...byte) []byte {
	return append(header{len(payload), kind, flags, 1}.appendTo(nil), payload...)
}

func prefix(size int) []byte { return order.AppendUint32([]byte{0}, uint32(size)) }

func nothingFree() int { return 0 }

func open(budgets *budget.Set) (*Conn, *Stream) {
	s := &socket{evicted: make(chan struct{}, 100)}
	c := NewConn(s, Config{Budgets: budgets, MaxBytes: maxBytes, Trusted: func() bool { return true }, Evict: func() { s.evicted <- struct{}{} }})
	c.Write(frame(frameSettings, 0, order.AppendUint32([]byte{0, settingInitialWindow}, serverWindow)...))
	c.Read(append(make([]byte, prefaceBytes), frame(frameHeaders, flagEndHeaders)...))
	return c, c.Meter(false)
}

// seen returns the credit that the client has got, and all other frames.
func seen(c *Conn) (credit int, others []byte) {
	c.Write(nil)
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	for b, continued := c.Conn.(*socket).written, false; len(b) > 0; {
		h := parseHeader(b)
		if size := headerBytes + h.length; h.setsWindow() && !continued {
			credit += int(order.Uint32(b[size-4:]))
		} else {
			others = append(others, b[:size]...)
		}
		b, continued = b[headerBytes+h.length:], h.isContinued()
	}
	return credit, others
}

func inPieces(t *rapid.T, b []byte, do func([]byte)) {
	for len(b) > 0 {
		n := rapid.IntRange(1, len(b)).Draw(t, "piece")
		do(b[:n])
		b = b[n:]
	}
}

func TestSizesAreFoundHoweverFramesAreCut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, s := open(budget.NewSet(0))
		sizes := rapid.SliceOfN(rapid.Uint32Range(0, 40), 0, 8).Draw(t, "sizes")
		var messages, frames []byte
		for _, size := range sizes {
			messages = slices.Concat(messages, prefix(int(size)), bytes.Repeat([]byte{7}, int(size)))
		}
		padding := 0
		inPieces(t, messages, func(data []byte) {
			var flags byte
			if n := rapid.IntRange(-1, 9).Draw(t, "padding"); n >= 0 {
				flags, data, padding = flagPadded, slices.Concat([]byte{byte(n)}, data, make([]byte, n)), padding+1+n
			}
			frames = appendWindowUpdate(append(frames, frame(frameData, flags, data...)...), 1, 5)
		})
		inPieces(t, append(frames, frame(frameData, flagEndStream)...), func(b []byte) { c.Read(b) })
		if credit, _ := seen(c); !slices.Equal(s.sizes, sizes) || !s.complete || credit != initialWindow+padding {
			t.Fatalf("sizes %v, complete %t, credit %d", s.sizes, s.complete, credit)
		}
	})
}

func TestCreditGoesBetweenFrames(t *testing.T) {
	update, data := appendWindowUpdate(nil, 1, 1000), frame(frameData, 0, 1, 2, 3)
	headers := append(frame(frameHeaders, 0, 4), frame(frameContinuation, flagEndHeaders, 5)...)
	rapid.Check(t, func(t *rapid.T) {
		c, _ := open(budget.NewSet(0))
		frames, want := slices.Concat(rapid.SliceOf(rapid.SampledFrom([][]byte{update, data, headers})).Draw(t, "frames")...), initialWindow
		inPieces(t, frames, func(b []byte) {
			c.Write(b)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.grant(1, 1)
			want++
		})
		if credit, others := seen(c); credit != want || !bytes.Equal(others, bytes.ReplaceAll(frames, update, nil)) {
			t.Fatalf("credit %d, want %d; other frames %x", credit, want, others)
		}
	})
}

func TestCreditFollowsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2 * serverWindow
		budgets := budget.NewSet(1 << 20)
		stalled, first := open(budgets)
		c, second := open(budgets)
		expect := func(when string, least, most int) {
			synctest.Wait()
			if credit, _ := seen(c); credit < least || credit > most {
				t.Fatalf("%s, the client has %d bytes of credit", when, credit)
			}
		}
		stalled.Read(frame(frameData, 0, prefix(size)...))
		c.Read(frame(frameData, 0, prefix(size)...))
		lease, _ := first.Admit(t.Context(), nothingFree)
		go second.Admit(t.Context(), nothingFree)
		<-stalled.Conn.(*socket).evicted
		expect("without memory", initialWindow, initialWindow)
		lease.Release()
		expect("with memory", serverWindow, serverWindow)
		c.Write(appendWindowUpdate(nil, 1, 2*size))
		expect("when the server reads", size+initialWindow, size+256<<10)
		time.Sleep(time.Second) // for the last sweep
	})
}

func TestOversizedMessageGetsNothing(t *testing.T) {
	c, s := open(budget.NewSet(0))
	c.Read(frame(frameData, 0, prefix(maxBytes+1)...))
	if lease, _ := s.Admit(t.Context(), nothingFree); lease != nil {
		t.Error("it has a lease")
	}
	if _, err := c.Read(frame(frameData, 0, make([]byte, initialWindow)...)); !errors.Is(err, errOverdrawn) {
		t.Errorf("bytes beyond the window: %v", err)
	}
}

// Whatever a client sends, the end of its connection returns all memory.
func FuzzRead(f *testing.F) {
	f.Add(frame(frameData, flagPadded, 200, 0))
	f.Add(append(frame(frameData, 0, prefix(1<<20)...), frame(frameReset, 0, 0, 0, 0, 0)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		budgets := budget.NewSet(0)
		c, s := open(budgets)
		s.Queue(1 << 20)
		s.QueueListing(1<<20, true)
		c.Read(data)
		c.Close()
		s.QueueListing(1<<20, true)
		s.Queue(1 << 20)
		lease, _ := s.Admit(t.Context(), nothingFree)
		if lease.Release(); budgets.HeldBytes() != 0 {
			t.Errorf("%d bytes are held", budgets.HeldBytes())
		}
	})
}

// A client that reads at once still has its large listing unsent when the node gives the next answer.
func TestAnAnswerWithAnEffectPassesBehindALargeListing(t *testing.T) {
	const bytes = maxUnread / 2
	c, s := open(budget.NewSet(8 << 20))
	defer c.Close()
	for range 2 {
		if !s.QueueListing(5<<20, true) {
			t.Fatal("an idle node has no room for a listing")
		}
		for i, want := range []bool{true, true, true, false} {
			if got := s.QueueListing(bytes, false); got != want {
				t.Fatalf("answer %d with an effect is queued: %v, want %v", i, got, want)
			}
		}
		c.mu.Lock()
		s.sent(s.listed)
		c.mu.Unlock()
	}
}
