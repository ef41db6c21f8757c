package flow

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

const (
	// writeOverheadBytes estimates the memory of a waiting write without its records.
	writeOverheadBytes = 512
	// While entries wait for links, the gate admits pacedWindows times their windows, and for pacedTicks more.
	pacedWindows, pacedTicks = 3, 5
)

// Write is a request with records for a partition.
type Write struct {
	Client env.Endpoint
	Bytes  int
	// Unanswered: the client expects no answer, so it may leave without giving the write up.
	Unanswered bool
	// Key is equal for an idempotent batch and its retries, and 0 for any other.
	Key uint64
	// Decided: the write needs no entry, so it takes no turn. Otherwise a client that times out could spend
	// all its turns on batches that are stored already. Its bytes count like those that wait.
	Decided bool
	// Either Start or Cancel is called, once. After Start, the write counts until it calls leave.
	Start  func(leave func())
	Cancel func()

	// number orders the writes that wait.
	number uint64
}

// Gate limits the writes that a node has started and not answered. The others wait, where they cost the
// cluster nothing and can still be cancelled. Clients get equal bytes, by deficit round robin, and a client's
// oldest write goes first, because Kafka's protocol answers in order.
type Gate struct {
	// MaxBytes may be overdrawn by one write, and by a quarter for quiet partitions.
	MaxBytes int
	Disk     *Window
	Limits   *limits.Node

	// bytes and quietBytes are the sizes of the started writes that did and did not need a turn.
	bytes, quietBytes, waitingBytes int
	// pace is a lower limit than MaxBytes, for the next pacedFor ticks.
	pace, pacedFor int
	// clients has those with waiting writes, in the order of their turns.
	clients []*client
	entered uint64
}

// Partition is a gate's account of one partition.
type Partition struct {
	// Paused reports whether the partition takes no writes for a moment.
	Paused func() bool

	// count, bytes and keys are of the writes that have started. keys leaves out the quiet ones.
	count, bytes int
	keys         map[uint64]bool
	lines        map[env.Endpoint]*line
}

type client struct {
	name   env.Endpoint
	lines  []*line
	credit int
}

// line has a client's waiting writes to one partition, at least one. They start in their order.
type line struct {
	to     *Partition
	writes []Write
}

// Bytes returns the size of the writes that have started or wait.
func (g *Gate) Bytes() int { return g.bytes + g.quietBytes + g.waitingBytes }

// VisitWaiting calls visit with the client of each waiting write. It leaves out a line with a write that expects
// no answer, because such a line outlasts its client.
func (g *Gate) VisitWaiting(visit func(client env.Endpoint)) {
	for _, c := range g.clients {
		for _, l := range c.lines {
			if slices.ContainsFunc(l.writes, func(w Write) bool { return w.Unanswered }) {
				continue
			}
			for range l.writes {
				visit(c.name)
			}
		}
	}
}

// Pace says that entries wait for links, whose windows add up to so many bytes. The gate then admits only
// what the links carry soon, so that a started write is answered soon at any rate.
func (g *Gate) Pace(windows int) { g.pace, g.pacedFor = pacedWindows*windows, pacedTicks }

// Tick is called once a tick.
func (g *Gate) Tick() {
	g.pacedFor = max(g.pacedFor-1, 0)
	g.Disk.Tick()
}

// Enter starts a write, or lets it wait. It returns false, and does neither, if too much waits already.
func (g *Gate) Enter(p *Partition, w Write) bool {
	switch {
	case p.lines[w.Client] == nil && g.suits(p, &w) && (g.overtakes(p, &w) || len(g.clients) == 0 && g.hasRoom()):
		g.start(p, w, g.overtakes(p, &w))
	case g.waitingBytes >= g.Limits.UncheckedBytes+2*g.MaxBytes:
		return false
	case w.Decided && p.lines[w.Client] == nil:
		bytes := w.Bytes + writeOverheadBytes
		g.waitingBytes += bytes
		w.Start(func() { g.waitingBytes -= bytes })
	default:
		g.entered++
		w.number = g.entered
		l := g.lineOf(w.Client, p)
		l.writes, g.waitingBytes = append(l.writes, w), g.waitingBytes+w.Bytes+writeOverheadBytes
	}
	return true
}

func (g *Gate) lineOf(name env.Endpoint, p *Partition) *line {
	if p.lines == nil {
		p.lines = make(map[env.Endpoint]*line)
	}
	if p.lines[name] == nil {
		at := slices.IndexFunc(g.clients, func(c *client) bool { return c.name == name })
		if at < 0 {
			at, g.clients = len(g.clients), append(g.clients, &client{name: name, credit: g.Limits.WindowBytes})
		}
		p.lines[name] = &line{to: p}
		g.clients[at].lines = append(g.clients[at].lines, p.lines[name])
	}
	return p.lines[name]
}

// Serve starts waiting writes while there is room.
func (g *Gate) Serve() {
	for blocked := 0; blocked < len(g.clients) && g.hasRoom(); {
		c := g.clients[0]
		at := slices.IndexFunc(c.lines, func(l *line) bool { return g.suits(l.to, &l.writes[0]) })
		switch {
		case at < 0:
			blocked++
		case c.credit <= 0:
			c.credit, blocked = c.credit+g.Limits.WindowBytes, 0
		default:
			blocked = 0
			g.startNext(c, at)
			continue
		}
		g.clients = append(g.clients[1:], c)
	}
}

// startNext starts the next write in one line of the first client.
func (g *Gate) startNext(c *client, at int) {
	l := c.lines[at]
	w := l.writes[0]
	l.writes[0], l.writes = Write{}, l.writes[1:]
	c.credit, g.waitingBytes = c.credit-w.Bytes, g.waitingBytes-w.Bytes-writeOverheadBytes
	if c.lines = slices.Delete(c.lines, at, at+1); len(l.writes) > 0 {
		at = sort.Search(len(c.lines), func(i int) bool { return c.lines[i].writes[0].number > l.writes[0].number })
		c.lines = slices.Insert(c.lines, at, l)
	} else if delete(l.to.lines, c.name); len(c.lines) == 0 {
		g.clients = g.clients[1:]
	}
	g.start(l.to, w, false)
}

// Close cancels the waiting writes of a partition.
func (g *Gate) Close(p *Partition) {
	if len(p.lines) > 0 {
		g.cancel(func(l *line) bool { return l.to == p })
	}
}

// Forget cancels the waiting writes of a client that has left.
func (g *Gate) Forget(name env.Endpoint) {
	g.cancel(func(l *line) bool {
		return l.writes[0].Client == name && !slices.ContainsFunc(l.writes, func(w Write) bool { return w.Unanswered })
	})
}

func (g *Gate) cancel(matches func(*line) bool) {
	var cancelled []Write
	for _, c := range g.clients {
		kept := c.lines[:0]
		for _, l := range c.lines {
			if !matches(l) {
				kept = append(kept, l)
				continue
			}
			cancelled, l.writes = append(cancelled, l.writes...), nil
			delete(l.to.lines, c.name)
		}
		c.lines = kept
	}
	g.clients = slices.DeleteFunc(g.clients, func(c *client) bool { return len(c.lines) == 0 })
	for _, w := range cancelled {
		g.waitingBytes -= w.Bytes + writeOverheadBytes
		w.Cancel()
	}
}

func (g *Gate) hasRoom() bool {
	return g.bytes < g.MaxBytes && (g.pacedFor == 0 || g.bytes < g.pace) && g.Disk.HasRoom()
}

// suits reports whether a partition can take a write now. Its own bytes count twice, so that one without a
// majority leaves room for the others. A retry waits for the earlier attempt, and then needs no entry.
func (g *Gate) suits(p *Partition, w *Write) bool {
	fits := p.count < g.Limits.Proposals && p.bytes+w.Bytes <= g.Limits.UncommittedBytes && (p.bytes+g.bytes < g.MaxBytes || g.overtakes(p, w))
	return (p.count == 0 || fits) && !p.keys[w.Key] && !p.Paused()
}

// overtakes reports whether a write needs no turn, because its partition is quiet. Such writes have a limit of
// their own, because an overload can consist of many quiet partitions. They also stop, a window later than
// the others, while the disk's window is held.
func (g *Gate) overtakes(p *Partition, w *Write) bool {
	room := g.Limits.WindowBytes
	if w.Bytes > room/smallPerWindow { // several small writes are under way when syncs are slow
		room /= 4
	}
	return p.bytes+w.Bytes <= room && g.quietBytes < min(g.MaxBytes/4, g.Disk.Size()) && (!g.Disk.held || g.Disk.inFlight() < 2*g.Disk.Size())
}

func (g *Gate) start(p *Partition, w Write, quiet bool) {
	account, bytes, key := &g.bytes, w.Bytes, w.Key
	if quiet {
		account, key = &g.quietBytes, 0
	} else if key != 0 {
		if p.keys == nil {
			p.keys = make(map[uint64]bool)
		}
		p.keys[key] = true
	}
	p.count, p.bytes, *account = p.count+1, p.bytes+bytes, *account+bytes
	g.Disk.Add(bytes)
	w.Start(func() {
		p.count, p.bytes, *account = p.count-1, p.bytes-bytes, *account-bytes
		delete(p.keys, key)
	})
}
