package watchdog

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

const (
	// maxDumpBytes bounds the stacks that are read at once. It is enough for about 100,000 goroutines.
	maxDumpBytes = 128 << 20
	// maxNamed bounds the goroutines that an error names.
	maxNamed = 5
)

// goroutine is an entry of the runtime's stack dump.
type goroutine struct {
	id, state, stack string
	bubble           uint64 // 0 outside of bubbles
}

// header matches a line such as "goroutine 7 [sync.Mutex.Lock, 2 minutes, synctest bubble 1]:".
var header = regexp.MustCompile(`^goroutine (\d+) [^\[]*\[([^,\]]*)(?:.*?, synctest bubble (\d+))?`)

// goroutines returns the calling goroutine, and then all others if asked to.
func goroutines(all bool) []goroutine {
	var list []goroutine
	for entry := range strings.SplitSeq(dump(all), "\n\n") {
		first, stack, _ := strings.Cut(entry, "\n")
		if m := header.FindStringSubmatch(first); m != nil {
			bubble, _ := strconv.ParseUint(m[3], 10, 64)
			list = append(list, goroutine{id: m[1], state: m[2], stack: strings.TrimSpace(stack), bubble: bubble})
		}
	}
	return list
}

func dump(all bool) string {
	for size := 32 << 10; ; size *= 8 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, all); n < size || size >= maxDumpBytes {
			return string(buffer[:n])
		}
	}
}

func (g goroutine) durable() bool { return strings.Contains(g.state, "(durable)") }

func (g goroutine) computes() bool { return g.cause() == computing }

// cause is what a goroutine does that stops the clock, and what the user can do about it.
type cause struct{ does, advice string }

var (
	computing = cause{"runs without ever waiting", "Let its loop sleep, or end when its context is done."}
	locking   = cause{"waits for a mutex", "The holder probably waits for the network or sleeps. " +
		"Under \"reprise-sim test\", in place of \"go test\", time passes during such a wait, unless the holder is outside the run."}
	realIO  = cause{"waits for real I/O", "Give Kafka clients the simulated dialer, and replace other services with fakes in memory."}
	outside = cause{"waits for a channel or WaitGroup from outside the run", "Create it inside the test's function. Use c.Context, not t.Context."}
)

func (g goroutine) cause() cause {
	switch word, _, _ := strings.Cut(g.state, " "); word {
	case "sync.Mutex.Lock", "sync.RWMutex.Lock", "sync.RWMutex.RLock":
		return locking
	case "IO", "syscall":
		return realIO
	case "chan", "select", "sync.WaitGroup.Wait":
		return outside
	}
	return computing // includes waits inside the runtime, such as for the garbage collector
}

func explain(culprits []goroutine) error {
	var b strings.Builder
	b.WriteString("virtual time advances only while every goroutine waits for the cluster, or for a timer, channel, WaitGroup or Cond of the run")
	for _, g := range culprits[:min(len(culprits), maxNamed)] {
		c := g.cause()
		fmt.Fprintf(&b, "\n\ngoroutine %s %s. %s\n%s", g.id, c.does, c.advice, g.stack)
	}
	if more := len(culprits) - maxNamed; more > 0 {
		fmt.Fprintf(&b, "\n\nand %d more", more)
	}
	return errors.New(b.String())
}
