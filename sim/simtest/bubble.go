package simtest

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/reprise-mq/reprise/sim/testbed"
)

// seeder is what reprise-sim test adds to Go's runtime.
type seeder interface {
	// SeedNextBubble makes the caller's next bubble follow a seed. A crash in it prints the note.
	SeedNextBubble(seed uint64, note string)
}

// overlay is nil under plain go test.
var overlay, _ = any(new(runtime.Frames)).(seeder)

// breakdown is a failure of a bubble as a whole.
type breakdown struct{ name, message string }

// enclose runs f in a new bubble. It returns nil if f and all its goroutines have ended. A frozen bubble
// is left behind.
func (s *search) enclose(turns *scheduler, f func()) *breakdown {
	// synctest.Test uses its T only as the parent of another, which nothing here uses. So an empty one
	// serves where the test has none.
	parent, ok := s.t.(*testing.T)
	if !ok {
		parent = new(testing.T)
	}
	var broken *breakdown
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		result := make(chan *breakdown, 1)
		defer func() { broken = turns.diagnose(recover(), result) }()
		s.prepareBubble()
		synctest.Test(parent, func(*testing.T) {
			// f has a goroutine of its own, because a panic or Goexit on this one ends the test binary.
			done := make(chan struct{})
			go func() {
				defer close(done)
				guard(f, result)
			}()
			<-done
		})
	}()
	if err := turns.watchdog.Wait(ended, s.config.FreezeLimit); err != nil {
		return &breakdown{frozen, err.Error()}
	}
	return broken
}

// prepareBubble ties the caller's next bubble to the seed. A panic on a goroutine that the program has
// started cannot be recovered, so it is the runtime that has to name the seed.
func (s *search) prepareBubble() {
	if overlay != nil {
		overlay.SeedNextBubble(s.seed, fmt.Sprintf("simtest: seed %d crashed. Run it again: %s", s.seed, s.command()))
		return
	}
	preparePlainRuntime()
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("simtest.seed", fmt.Sprint(s.seed), "test", s.t.Name())))
}

var preparePlainRuntime = sync.OnceFunc(func() {
	// Stack traces then show the labels that goroutines inherit. The user's own setting comes later, and wins.
	_ = os.Setenv("GODEBUG", strings.TrimSuffix("tracebacklabels=1,"+os.Getenv("GODEBUG"), ",")) // the name is valid

	// The first Notify creates goroutines and channels for the whole process, which must not belong to a
	// bubble. Go ignores this signal anyway.
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGALRM)
	signal.Stop(c)
})

// guard calls f, and sends nil if it returns.
func guard(f func(), result chan<- *breakdown) {
	b := &breakdown{misuse, "Config.Client or a hook of a client has ended its goroutine; call Errorf there, not Fatalf"}
	defer func() {
		if what := recover(); what != nil {
			b = &breakdown{string(testbed.Panicked), fmt.Sprintf("%v\n%s", what, debug.Stack())}
		}
		result <- b
	}()
	f()
	b = nil
}

// diagnose says how a bubble has ended. synctest.Test panics if goroutines are left in it.
func (s *scheduler) diagnose(panicked any, result <-chan *breakdown) *breakdown {
	const shown = 3
	if len(result) == 0 {
		return &breakdown{misuse, fmt.Sprintf("%v; do not call Run inside a bubble, and do not block in Config.Client or a hook of a client", panicked)}
	}
	if b := <-result; b != nil || panicked == nil {
		return b
	}
	left := s.watchdog.Stacks()
	return &breakdown{goroutineLeak, fmt.Sprintf("goroutines left %v after all contexts had ended: %d\n\n%s",
		stopTime, len(left), strings.Join(left[:min(len(left), shown)], "\n\n"))}
}
