// Package cleaner runs the compaction passes of the partitions that a node leads, one at a time.
//
// A pass maps each key of the uncleaned records to its last offset. Then it reads the log from its
// start, and proposes the surviving records as pieces. The cleaner stores nothing: the progress of a
// pass is in the partition's replicated state. See docs/design/compaction.md.
package cleaner

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Plan is what is left to do of a pass.
type Plan struct {
	partition.Pass
	// Begun: the pass is in the log, so its end is fixed.
	Begun bool
	// The records from Dirty on have not been through a pass.
	Dirty api.Offset
	// Level is the log's cluster level.
	Level api.Level
}

// Log is a partition that this node leads. A method may call done before it returns.
type Log interface {
	// Plan returns the pass that has begun or is due, if there is one.
	Plan() (Plan, bool)
	// Obstacle returns why that pass has to wait, or nil. It is about to propose so many bytes.
	Obstacle(bytes int) error
	// Read gets about maxBytes of batches: the committed records from an offset to next. The first
	// batch may begin earlier. Each frame's Data is one batch, and nobody changes it.
	Read(from api.Offset, maxBytes int, done func(batches []segment.Frame, next api.Offset, err error))
	// Begin proposes a pass, and calls done when that is applied or has failed.
	Begin(end api.Offset, done func(*api.Response))
	// Replace proposes a piece in the same way. It copies the batches.
	Replace(piece partition.Piece, done func(*api.Response))
}

// Cleaner gives the partitions of a node their turns.
type Cleaner struct {
	Jobs   *jobs.Pool
	Limits *limits.Node
	// Rate limits the work of passes, in bytes per second. 0 means no limit.
	Rate int64
	// After calls a function when some time has passed, and the node has handled other events.
	After func(wait env.Time, do func())
	Trace trace.Sink
	// Salt is a random number for the key map. No result depends on it.
	Salt uint64

	ticks int
	// running is nil between passes, which frees their memory.
	running *pass
	// queue has the partitions that wait for their turn, oldest first.
	queue []*Partition
}

// Partition is what the cleaner knows of one partition.
type Partition struct {
	cleaner *Cleaner
	group   api.GroupID
	log     Log
	// admitted: the partition is in the queue, or its pass runs.
	admitted bool
	// blocked: an obstacle has kept the partition out of the queue since the tick blockedAt.
	blocked   bool
	blockedAt int
	stalled   string
}

// Partition returns a new Partition, which cleans the given log.
func (c *Cleaner) Partition(group api.GroupID, log Log) *Partition {
	return &Partition{cleaner: c, group: group, log: log}
}

// Tick watches the running pass, or starts the next one.
func (c *Cleaner) Tick() {
	c.ticks++
	if c.running != nil {
		c.running.watch()
	}
	c.startNext()
}

func (c *Cleaner) startNext() {
	for c.running == nil && len(c.queue) > 0 {
		next := c.queue[0]
		c.queue = c.queue[1:]
		next.start()
	}
}

// Look queues the partition if a pass is due. The leader calls it every few ticks.
func (p *Partition) Look() {
	if p.admitted {
		return
	}
	if _, due := p.log.Plan(); !due {
		p.unstall()
		return
	}
	switch c, err := p.cleaner, p.log.Obstacle(0); {
	case err == nil:
		p.admitted, p.blocked = true, false
		c.queue = append(c.queue, p)
	case !p.blocked:
		p.blocked, p.blockedAt = true, c.ticks
	case c.ticks-p.blockedAt >= c.Limits.CleanRetryTicks:
		p.stall(err.Error())
	}
}

// StepDown ends the work on a partition that the node no longer leads.
func (p *Partition) StepDown() {
	c := p.cleaner
	if c.running != nil && c.running.Partition == p {
		c.running.stop()
	}
	if p.admitted {
		c.queue = slices.DeleteFunc(c.queue, func(other *Partition) bool { return other == p })
	}
	p.admitted, p.blocked, p.stalled = false, false, ""
}

// Stalled returns why a pass that is due cannot go on, or "".
func (p *Partition) Stalled() string { return p.stalled }

func (p *Partition) stall(why string) {
	if p.stalled == "" {
		p.cleaner.Trace(trace.Event{Level: trace.Warn, Name: "compaction stalled", Group: p.group, Detail: why})
	}
	p.stalled = why
}

func (p *Partition) unstall() {
	if p.stalled != "" {
		p.cleaner.Trace(trace.Event{Level: trace.Info, Name: "compaction no longer stalled", Group: p.group})
	}
	p.blocked, p.stalled = false, ""
}
