package dispatch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file tells the operator of records that are dropped, and of dead letters that cannot be written.

const (
	// A node logs at most maxWarnings lines of each kind in one warningPeriod.
	maxWarnings   = 100
	warningPeriod = 10 * env.Second
	// maxNamedRanges limits the ranges of offsets in one line.
	maxNamedRanges = 50
	// Letters are reported when a passing error, such as an election, has blocked them for blockedPatience, and
	// again after each blockedReminder.
	blockedPatience = 10 * env.Second
	blockedReminder = 60 * env.Second
)

// warnings limits the rate of one kind of line.
type warnings struct {
	// until ends the period in which so many lines were logged.
	until env.Time
	lines int
}

func (w *warnings) allow(now env.Time) bool {
	if now >= w.until {
		*w = warnings{until: now + warningPeriod}
	}
	w.lines = min(w.lines+1, maxWarnings+1)
	return w.lines <= maxWarnings
}

// reports is the state of a node's warnings.
type reports struct {
	dropped, blocked warnings
	// unnamed counts the dropped records that no line has named. The timer logs that number.
	unnamed api.Offset
	timer   timers.Timer
}

// reportDropped logs the records that a change settles without a letter.
func (p *Partition) reportDropped(c *share.Change) {
	letters := c.Letters
	if c.Kind == share.Update {
		// A consumer knows which records it rejects.
		letters = slices.DeleteFunc(slices.Clone(letters), func(l share.Letter) bool { return l.Rejected })
	}
	p.dispatcher.logDropped(p.log.Trace, c.Group, letters, "has no dead-letter topic")
}

// ReportDeleted logs the letters that still wait in a replica of a deleted topic. Every replica does that, because
// the partition may have no leader.
func (d *Dispatcher) ReportDeleted(id api.GroupID, shares *share.Table) {
	log := func(e trace.Event) {
		e.Group = id
		d.Trace(e)
	}
	for _, o := range shares.Outboxes() {
		d.logDropped(log, o.Group, o.Letters, "the source topic was deleted before the dead letters were written")
	}
}

func (d *Dispatcher) logDropped(log trace.Sink, group string, letters []share.Letter, why string) {
	for some := range slices.Chunk(letters, maxNamedRanges) {
		if !d.reports.dropped.allow(d.Clock.Now()) {
			d.countUnnamed(share.CountLetters(some))
			continue
		}
		log(trace.Event{
			Level:  trace.Warn,
			Name:   "share group dropped records",
			Detail: fmt.Sprintf("share group %q has given up %s, and %s", group, describeOffsets(some), why),
		})
	}
}

func (d *Dispatcher) countUnnamed(records api.Offset) {
	r := &d.reports
	if r.unnamed == 0 {
		r.timer.Do = func() {
			d.Trace(trace.Event{
				Level:  trace.Warn,
				Name:   "share group dropped records",
				Detail: fmt.Sprintf("%d more records were given up, too many to log their offsets", r.unnamed),
			})
			r.unnamed = 0
		}
		d.Timers.Start(&r.timer, r.dropped.until-d.Clock.Now())
	}
	r.unnamed += records
}

// describeOffsets returns a text such as "offsets 4, 7-9".
func describeOffsets(letters []share.Letter) string {
	var parts []string
	for _, l := range letters {
		if l.To-l.From == 1 {
			parts = append(parts, fmt.Sprint(l.From))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", l.From, l.To-1))
		}
	}
	if share.CountLetters(letters) == 1 {
		return "offset " + parts[0]
	}
	return "offsets " + strings.Join(parts, ", ")
}

// reportBlocked logs why a round has failed, unless the error may pass or was logged lately.
func (c *courier) reportBlocked(e *api.Error) {
	d := c.partition.dispatcher
	now := d.Clock.Now()
	if c.pause == 0 {
		c.warnAt = now
		if e.GetCode().Retriable() || !e.GetCode().Definite() {
			c.warnAt += blockedPatience
		}
	}
	if now < c.warnAt || !d.reports.blocked.allow(now) {
		return
	}

	c.warnAt = now + blockedReminder
	c.partition.log.Trace(trace.Event{
		Level: trace.Warn,
		Name:  "dead letters cannot be written",
		Detail: fmt.Sprintf("share group %q has %d waiting, from offset %d on: %s",
			c.group, share.CountLetters(c.letters), c.letters[0].From, e.GetMessage()),
	})
}
