package dispatch

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Mail reaches the dead-letter topics for a partition that this node leads.
type Mail interface {
	// Route finds the partition for a group's letters, by the configs from before the call or newer ones.
	Route(group string, done func(Route, *api.Error))
	// Send produces a batch. Without an error, a majority has synced it.
	Send(to Route, batch []byte, done func(*api.Error))
}

// Route says where a group's letters go, and what they contain.
type Route struct {
	// Topic is nil if the group has no dead-letter topic.
	Topic     *api.TopicRef
	Partition api.Partition
	// MaxBytes limits a batch there.
	MaxBytes int
	// CopyRecord: a letter has the key and the value of its record.
	CopyRecord bool
	// SourceTopic and SourcePartition name the partition of the records.
	SourceTopic     string
	SourcePartition api.Partition
}

// Jobs runs work beside the event loop, as jobs.Pool does.
type Jobs interface {
	Add(owner jobs.Owner, job jobs.Job)
}

const (
	// The pause after a failed round doubles from firstPause to longestPause.
	firstPause   = 50 * env.Millisecond
	longestPause = 2 * env.Second
	// Letters may take 1/letterShare of Dispatcher.MaxBytes, in addition to it. With one budget for both, an
	// unavailable dead-letter topic would hold up the deliveries of all groups.
	letterShare = 4
	// leastMargin is the first value of courier.margin. It covers the framing of each codec.
	leastMargin = 32
	// A batch crosses the link to its leader in one piece, and heartbeats wait behind it. So courier.goal begins at
	// leastGoal, and grows only while batches are written within quickSend.
	leastGoal = 64 << 10
	quickSend = 500 * env.Millisecond
)

// courier writes the waiting letters of one group in one partition. It works in rounds, one at a time: it finds the
// route, reads the records, produces one batch, and only then proposes to remove those letters. A round that fails is
// repeated for as long as the node leads.
type courier struct {
	partition *Partition
	group     string
	// letters and route belong to the present round.
	letters []share.Letter
	route   Route
	// margin is how far a batch stays below the topic's limit. It doubles whenever the topic refuses a batch for its
	// size, because the topic's compression.type enlarges records that do not compress.
	margin int
	// refused has the letters of the last batch that the topic has refused for its size.
	refused []share.Letter
	// goal is the size at which a batch takes no further letter.
	goal int
	// held is the round's part of Dispatcher.letterBytes.
	held  int
	timer timers.Timer
	// pause is 0 unless the last round has failed. Then warnAt is when the operator is told next.
	pause  env.Time
	warnAt env.Time
}

// BlockedLetters returns how many letters wait after a failed attempt to write them.
func (d *Dispatcher) BlockedLetters() (blocked api.Offset) {
	for _, p := range d.partitions {
		for _, group := range slices.Sorted(maps.Keys(p.couriers)) {
			if p.couriers[group].pause > 0 {
				blocked += share.CountLetters(p.readers.State().Shares().Letters(group))
			}
		}
	}
	return blocked
}

// takeOverLetters resumes the work that earlier leaders have left.
func (p *Partition) takeOverLetters() {
	for _, o := range p.draft.Outboxes() {
		p.log.TraceMark("dead letters taken over")
		p.post(o.Group)
	}
}

// followUp acts on the records that a change of the draft has given up. It takes the dropped ones out of counts.
func (p *Partition) followUp(c *share.Change, counts *share.Counts) {
	switch {
	case counts[share.Drop] > 0:
		// The report must not wait for the commit. If this node fails first, the next leader may commit the entry,
		// and nobody would tell of the records. The price is a false report if the entry is lost.
		p.reportDropped(c)
		p.dispatcher.counts[share.Drop] += counts[share.Drop]
		counts[share.Drop] = 0
	case c.Kind == share.Update && len(c.Letters) > 0:
		p.then(func(e *api.Error) {
			if e == nil && !p.closed {
				p.post(c.Group)
			}
		})
	}
}

// keepsLetters returns share.Change.KeepsLetters for a group.
func (p *Partition) keepsLetters(group string) bool {
	return p.dispatcher.Config(group).DeadLetterTopic != "" && p.readers.State().Level() >= api.ProductionLevel
}

// post makes sure that a group's waiting letters have a courier.
func (p *Partition) post(group string) {
	if p.couriers[group] != nil || p.readers.State().Shares().Letters(group) == nil {
		return
	}
	p.log.TraceMark("dead letter waits")
	if p.couriers == nil {
		p.couriers = make(map[string]*courier)
	}
	c := &courier{partition: p, group: group, goal: leastGoal}
	c.timer.Do = c.begin
	p.couriers[group] = c
	c.endRound(0)
}

// begin begins a round.
func (c *courier) begin() {
	p, d := c.partition, c.partition.dispatcher
	if p.closed {
		return
	}

	// The letters come from the applied state, because the draft's may never be committed. They are chosen
	// before the route, so that none is older than the configs that decide on it.
	c.letters = p.readers.State().Shares().Letters(c.group)
	if c.letters == nil {
		delete(p.couriers, c.group)
		return
	}
	p.log.Route(c.group, func(route Route, e *api.Error) {
		c.route = route
		switch {
		case e != nil:
			c.fail(e)
		case route.Topic == nil:
			c.remove(c.letters)
		default:
			d.couriers = append(d.couriers, c)
			d.startCouriers()
		}
	})
}

// startCouriers lets the couriers go on for which there is memory, in the order in which they came.
func (d *Dispatcher) startCouriers() {
	for len(d.couriers) > 0 && (d.letterBytes == 0 || d.letterBytes < d.MaxBytes/letterShare) {
		c := d.couriers[0]
		d.couriers[0] = nil
		d.couriers = d.couriers[1:]
		if !c.partition.closed {
			c.hold(c.route.MaxBytes)
			c.read()
		}
	}
}

func (c *courier) hold(bytes int) {
	c.partition.dispatcher.letterBytes += bytes - c.held
	c.held = bytes
}

// read reads the records of the first letters, if they are to be copied and still exist.
func (c *courier) read() {
	p, d := c.partition, c.partition.dispatcher
	from := c.letters[0].From
	if !c.route.CopyRecord || from >= p.readers.State().End() {
		c.compose(&chunk{to: c.letters[len(c.letters)-1].To})
		return
	}
	start := p.readers.State().LogStart()
	if from < start {
		c.compose(&chunk{to: start})
		return
	}

	request := fetchOfAll(from, d.Limits.ReadingBytes, api.Isolation_READ_UNCOMMITTED)
	p.readers.Fetch(reader, request, func(r *api.Response, memory []byte) {
		others := d.letterBytes - c.held
		switch {
		case r.Error != nil:
			c.fail(r.Error)
		case others >= d.MaxBytes/letterShare+d.Limits.FetchBytes:
			c.endRound(firstPause) // other reads have found huge batches, so this one is repeated
		default:
			records := newChunk(from, r.GetFetch(), memory)
			c.hold(c.held + len(records.data))
			c.compose(records)
		}
	})
}

// compose makes the round's batch on a worker, because the records may be compressed.
func (c *courier) compose(records *chunk) {
	d := c.partition.dispatcher
	safeBytes := max(c.route.MaxBytes-c.margin, c.route.MaxBytes/2)
	b := &letterBatch{
		route:     c.route,
		group:     c.group,
		now:       api.Milliseconds(d.Clock.Wall()),
		goal:      min(c.goal, safeBytes, d.Limits.ReadingBytes),
		refused:   c.refused,
		safeBytes: safeBytes,
	}
	letters := c.letters
	d.Jobs.Add(jobs.Owner(reader), jobs.Job{
		Bytes: len(records.data),
		Large: records.isCompressed(),
		Work:  func(checker *batch.Checker) { b.fill(letters, records, checker) },
		Done:  func() { c.send(b) },
	})
}

func (c *courier) send(b *letterBatch) {
	p := c.partition
	if p.closed || b.failure != nil {
		c.fail(b.failure)
		return
	}
	c.hold(len(b.data))
	p.log.TraceMark("dead letter sent")
	clock := p.dispatcher.Clock
	sentAt := clock.Now()
	p.log.Send(c.route, b.data, func(e *api.Error) {
		c.adaptGoal(len(b.data), e == nil && clock.Now()-sentAt <= quickSend)
		if e.GetCode() == api.Code_BATCH_TOO_LARGE {
			c.margin = min(max(2*c.margin, leastMargin), len(b.data))
			c.refused = b.letters
		}
		if e != nil {
			c.fail(e)
			return
		}
		p.log.TraceMark("dead letter written")
		c.remove(b.letters)
	})
	p.dispatcher.startCouriers()
}

// adaptGoal is called with the size of each batch that was sent.
func (c *courier) adaptGoal(bytes int, quick bool) {
	if quick {
		c.goal = max(c.goal, 2*bytes)
	} else {
		c.goal = max(min(c.goal, bytes)/2, leastGoal)
	}
}

// remove ends a round whose letters are written, or have no topic any more.
func (c *courier) remove(letters []share.Letter) {
	p := c.partition
	if p.closed {
		c.endRound(0)
		return
	}
	c.pause = 0
	written := &share.Change{Kind: share.Written, Group: c.group, Letters: letters, KeepsLetters: c.route.Topic != nil}
	if e := p.change(written); e != nil {
		panic("dispatch: the draft refuses to remove letters: " + e.Error())
	}
	p.then(func(*api.Error) { c.endRound(0) })
}

// fail ends a round whose letters go on waiting.
func (c *courier) fail(e *api.Error) {
	if !c.partition.closed {
		c.reportBlocked(e)
	}
	c.pause = min(max(2*c.pause, firstPause), longestPause)
	c.endRound(c.pause)
}

// endRound frees the round's memory. The next round begins from a timer, so never while an entry is being applied.
func (c *courier) endRound(pause env.Time) {
	d := c.partition.dispatcher
	c.letters = nil
	c.hold(0)
	d.Timers.Start(&c.timer, pause)
	if len(d.couriers) > 0 {
		d.couriersTimer.Do = d.startCouriers
		d.Timers.Start(&d.couriersTimer, 0)
	}
}
