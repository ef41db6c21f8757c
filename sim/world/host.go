package world

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/disk"
)

// Config has the properties of a machine.
type Config struct {
	Disk disk.Speed
	// Client: the host is a client. Its connections deliver messages in order until they break.
	Client bool
	// LateIn makes some calls of Flush late: on average, one of every LateIn calls. 0 means none. A
	// Flush that is not late runs without any delay, after the events that are already due.
	LateIn int64
	// LateMax is the longest delay of a late Flush, unless the host is slow; see Host.Slow.
	LateMax env.Time
	// WorkRate is how many bytes a worker handles in a second. With 0, the size of a job costs no time.
	WorkRate int64
}

// Host is a machine. It runs one process at a time.
type Host struct {
	// Name never changes. Address is where other hosts reach this one; see MoveTo.
	Name, Address env.Endpoint
	Disk          *disk.Disk
	// After is called after every Flush, while the process is up.
	After func()
	// Work, if it is not nil, runs the work of each job, and returns how much longer the job takes.
	Work func(work func()) env.Time

	world  *World
	config Config
	seed   uint64

	process env.Process // nil: down
	life    uint64
	paused  bool
	resumed env.Time            // when the last pause ended, 0 if none has
	held    []func(env.Process) // calls deferred until the pause ends
	slow    int64               // if above 0, each Flush is delayed by up to slow*config.LateMax

	uplink uplink
	accept func(*Stream) Receiver // nil unless the process listens

	flushes  uint64 // counter, hashed into each random Flush delay
	flushing bool   // a Flush is scheduled
	// flushEvent flushes the current process. It is made once, because half of all events are flushes.
	flushEvent func()

	alarm alarm
	hand  hand
	shift int64 // of the wall clock, in milliseconds
}

// Place is the environment of a process.
type Place struct {
	Clock   env.Clock
	Disk    env.Disk
	Network env.Network
	// Lender returns one that sends through Network, or a wrapper of it.
	Lender  func(env.Network) env.Lender
	Workers env.Workers
	// Received counts the bytes that have come from an address through a limited uplink, packet by packet.
	Received func(env.Endpoint) uint64
	// Life is 1 for the host's first process, and rises with each restart.
	Life uint64
	// Random is the process's source of random numbers. Each restart gets a different stream.
	Random *prng.Stream
}

// MoveTo changes the address of a node's host, which must be down. If another host has the new
// address, that other host cannot be reached until it moves too.
func (h *Host) MoveTo(address env.Endpoint) {
	if h.Up() {
		panic("world: a host may move only while it is down")
	}
	if w := h.world; w.at[h.Address] == h {
		delete(w.at, h.Address)
	}
	h.world.at[address], h.Address = h, address
}

// Up reports whether the host has a process.
func (h *Host) Up() bool { return h.process != nil }

// Paused reports whether the process is paused.
func (h *Host) Paused() bool { return h.paused }

// ResumedWithin reports whether a pause has ended within the last span.
func (h *Host) ResumedWithin(span env.Time) bool {
	return h.resumed > 0 && h.world.Agenda.Now() <= h.resumed+span
}

// Life returns how often the host has started a process.
func (h *Host) Life() uint64 { return h.life }

// Start starts a new process on the host; boot creates it. The process's monotonic clock begins at
// a random value.
func (h *Host) Start(boot func(Place) env.Process) {
	if h.Up() {
		panic("world: a host can have one process only")
	}
	w := h.world
	h.life++
	h.setHand(env.Time(prng.Scale(prng.Hash(h.seed, h.life, drawClock), int64(1000*env.Second))))
	h.alarm = alarm{next: -1}
	life := h.life
	h.flushEvent = func() { h.flush(life) }
	place := Place{
		Clock:    clock{h: h, life: life},
		Disk:     h.Disk.Open(func(f func(env.Process)) { h.call(life, f) }),
		Network:  sender{h: h, life: life},
		Lender:   func(n env.Network) env.Lender { return &lender{h: h, network: n} },
		Workers:  newWorkers(h),
		Received: h.received,
		Life:     life,
		Random:   prng.New(prng.Hash(h.seed, life)),
	}
	w.Digest.Note(w.Agenda.Now(), "start", string(h.Name), life, nil)
	w.processes.Started(h.Name)
	defer w.guard(h)
	h.process = boot(place)
	h.flushLater()
}

// Crash cuts the power. The argument says which unsynced writes survive.
func (h *Host) Crash(c disk.Crash) disk.Loss {
	h.stop()
	return h.Disk.PowerOff(c)
}

// Kill ends the process. The disk may lose its last calls; see disk.Disk.Kill.
func (h *Host) Kill() {
	h.stop()
	h.Disk.Kill()
}

// Pause stops the process while time goes on. Calls for the process wait.
func (h *Host) Pause() { h.paused = true }

// Resume ends a pause.
func (h *Host) Resume() {
	if !h.paused {
		return
	}
	h.paused, h.resumed = false, h.world.Agenda.Now()
	held, life := h.held, h.life
	h.held = nil
	for _, f := range held {
		h.world.Agenda.After(0, func() { h.call(life, f) })
	}
	if h.flushing {
		h.flushing = false
		h.flushLater()
	}
}

// Slow simulates a slow machine: it delays every Flush by up to times*Config.LateMax. Slow(0)
// restores the normal speed.
func (h *Host) Slow(times int64) { h.slow = times }

// Do runs a function on the process, as an event of its own.
func (h *Host) Do(f func(env.Process)) { h.call(h.life, f) }

// stop removes the process.
func (h *Host) stop() {
	if !h.Up() {
		return
	}
	w := h.world
	w.Digest.Note(w.Agenda.Now(), "stop", string(h.Name), h.life, nil)
	w.processes.Stopped(h.Name)
	h.process, h.accept, h.paused, h.held, h.flushing = nil, nil, false, nil, false
	w.network.breakConnections(h)
}

// alive reports whether the host still runs the process with the given start count (see Life).
func (h *Host) alive(life uint64) bool { return h.life == life && h.Up() }

// call runs one call on the process, or keeps the call until a pause ends.
func (h *Host) call(life uint64, f func(env.Process)) {
	if !h.alive(life) {
		return
	}
	if h.paused {
		h.held = append(h.held, f)
		return
	}
	h.enter(f)
	h.flushLater()
}

func (h *Host) enter(f func(env.Process)) {
	defer h.world.guard(h)
	f(h.process)
	h.world.processes.Returned(h.Name)
}

// flushLater schedules a Flush of the process, unless one is scheduled already.
func (h *Host) flushLater() {
	if h.flushing || !h.Up() {
		return
	}
	h.flushing = true
	h.world.Agenda.After(h.lateness(), h.flushEvent)
}

func (h *Host) lateness() env.Time {
	h.flushes++
	late := env.Time(prng.Scale(prng.Hash(h.seed, h.flushes, drawFlushTime), int64(h.config.LateMax)+1))
	switch {
	case h.slow > 0:
		return late * env.Time(h.slow)
	case h.config.LateIn > 0 && prng.Scale(prng.Hash(h.seed, h.flushes, drawFlush), h.config.LateIn) == 0:
		return late
	}
	return 0
}

func (h *Host) flush(life uint64) {
	if !h.alive(life) || h.paused || !h.flushing {
		return // Resume schedules another after the pause
	}
	h.flushing = false
	w := h.world
	w.Digest.Note(w.Agenda.Now(), "flush", string(h.Name), h.flushes, nil)
	h.enter(env.Process.Flush)
	if h.Up() && h.After != nil {
		h.After()
	}
}

// sender gives a process access to the network until the process ends.
type sender struct {
	h    *Host
	life uint64
}

func (s sender) Send(to env.Endpoint, message *api.Message) {
	if s.h.life == s.life {
		s.h.world.network.send(s.h, to, message)
	}
}
