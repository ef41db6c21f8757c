package simtest

import (
	"cmp"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/simtest/internal/watchdog"
	"github.com/reprise-mq/reprise/sim/world"
)

// scheduler lets the world and the program's goroutines take turns, and keeps their clocks together.
//
// One goroutine runs the world. The others never touch the world: they post functions, which become its
// events. In virtual time, the world takes a step only when they are all blocked. In real time, they run
// beside it.
type scheduler struct {
	// wall is nil in virtual time.
	wall *wallClock
	// watchdog gets a beat for each event of the world.
	watchdog watchdog.Watchdog
	// over is closed when the world takes no more posts.
	over chan struct{}
	// posted wakes the world's goroutine.
	posted chan struct{}

	mu    sync.Mutex
	posts []post

	// Only the world's goroutine may use the following fields.
	world  *world.World
	timer  *time.Timer
	random *prng.Stream
	// ranks numbers the goroutines in the order of their first posts. Their ids cannot serve, because
	// each processor of the runtime has its own range of ids.
	ranks    map[goroutineID]int
	lastRank int
}

type goroutineID uint64

// post is a function that waits to become an event.
type post struct {
	do        func()
	at        env.Time
	goroutine goroutineID
	// rank orders the posts of one instant. 0 stands for the goroutine's rank.
	rank int
}

// now returns the program's time on the world's scale. It is never behind the world's time.
func (s *scheduler) now() env.Time {
	if s.wall != nil {
		return env.Time(s.wall.shown.Load())
	}
	return env.Time(time.Since(time.UnixMilli(world.Epoch)))
}

// attach ties a world to the wall clock, or to the bubble's clock, which it sets.
func (s *scheduler) attach(w *world.World, seed uint64) {
	s.world, s.random, s.ranks = w, prng.New(seed).Split("scheduler"), make(map[goroutineID]int)
	s.over, s.posted, s.timer = make(chan struct{}), make(chan struct{}, 1), time.NewTimer(0)
	if s.wall != nil {
		s.wall.world, w.Pace = w, s.paceByWall
		s.wall.set(w.Agenda.Now())
		s.wall.shown.Store(int64(w.Agenda.Now()))
		return
	}
	time.Sleep(time.Duration(w.Agenda.Now() - s.now()))
	w.Pace = s.pace
	s.watchdog.Beat()
}

// detach lets the world run on alone.
func (s *scheduler) detach() {
	s.world.Pace = nil
	close(s.over)
}

// post makes f an event of the world. It does not block.
func (s *scheduler) post(f func()) {
	p := post{do: f}
	if s.wall == nil {
		p.goroutine = currentGoroutine()
	}
	s.add(p)
}

func (s *scheduler) add(p post) {
	if isClosed(s.over) {
		return
	}
	p.at = s.now()
	s.mu.Lock()
	s.posts = append(s.posts, p)
	s.mu.Unlock()
	select {
	case s.posted <- struct{}{}:
	default:
	}
}

// pace runs the program until the world's next event is due, but not beyond a limit.
func (s *scheduler) pace(limit env.Time) {
	s.watchdog.Beat()
	for {
		synctest.Wait()
		s.admitPosts()
		left := s.world.Agenda.Due(limit) - s.now()
		if left <= 0 {
			return
		}
		s.sleep(left)
	}
}

// sleep waits for a time, or for a post.
func (s *scheduler) sleep(d env.Time) {
	s.timer.Reset(time.Duration(d))
	select {
	case <-s.timer.C:
	case <-s.posted:
	}
}

func (s *scheduler) takePosts() (posts []post) {
	s.mu.Lock()
	defer s.mu.Unlock()
	posts, s.posts = s.posts, nil
	return posts
}

// admitPosts turns the posts into events, in an order that does not depend on which goroutine ran first.
// New goroutines are ordered by id, which is the order in which one parent has started them.
func (s *scheduler) admitPosts() {
	posts := s.takePosts()
	rank := func(p post) int { return cmp.Or(p.rank, s.ranks[p.goroutine], math.MaxInt) }
	slices.SortStableFunc(posts, func(a, b post) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(rank(a), rank(b)), cmp.Compare(a.goroutine, b.goroutine))
	})
	for _, p := range posts {
		if rank(p) == math.MaxInt {
			s.ranks[p.goroutine] = s.newRank()
		}
		s.world.Agenda.At(p.at, p.do)
	}
}

func (s *scheduler) newRank() int {
	s.lastRank++
	return s.lastRank
}

// yield lets the goroutines that the world has woken run until they block. It then moves the clock by
// less than a microsecond. So the next goroutine wakes at another instant, and if both sleep equally
// long, their timers do not race. In real time, yield does nothing.
func (s *scheduler) yield() {
	if s.wall != nil {
		return
	}
	time.Sleep(time.Duration(s.random.Between(1, 999)))
	synctest.Wait()
}

// stackHeader returns the first line of the caller's stack trace, such as
// "goroutine 9 [running, synctest bubble 7]:".
func stackHeader() string {
	var buffer [96]byte
	line, _, _ := strings.Cut(string(buffer[:runtime.Stack(buffer[:], false)]), "\n")
	return line
}

func currentGoroutine() goroutineID { return goroutineOf(stackHeader()) }

func goroutineOf(stack string) goroutineID {
	number, _, _ := strings.Cut(strings.TrimPrefix(stack, "goroutine "), " ")
	id, _ := strconv.ParseUint(number, 10, 64) // without ids, posts keep the order of their arrival
	return goroutineID(id)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
