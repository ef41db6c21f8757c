package share

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Share is the progress of one group in one partition.
type Share struct {
	Group string
	// limit is that of the last Update.
	limit int32
	// KeepsLetters: the records that the group gives up go into its Outbox. The share remembers this, because a new
	// leader may not have heard of the group's configs yet.
	KeepsLetters bool
	Position
}

// Position says which records are still to be settled: those of Runs, and all from Next on.
type Position struct {
	Next api.Offset
	// Runs are the records in flight. They ascend, and end at Next or before. A change replaces the list,
	// so copies of a share may have the same one.
	Runs []Run
}

// Run has the offsets from From up to, but not including, To, which are all in the same state.
type Run struct {
	From, To   api.Offset
	Deliveries int32
	// Member holds the records. It is "" if they are available.
	Member string
	// Lock is nil in the replicated state, and if nobody holds the records.
	Lock *Lock
}

// Lock is what only the leader knows of held records.
type Lock struct {
	Client env.Endpoint
	// Until is when the lock expires. It is 0 until the member is answered.
	Until env.Time
	// Delivered: the records were sent to the member. Ended: the leader has taken them back.
	Delivered, Ended bool
}

// Step acts on the offsets from From up to, but not including, To.
type Step struct {
	From, To api.Offset
	Action   Action
}

// Action is what happens to a record. The numbers are stored in logs. Up to Undo, they are those of
// api.Acknowledgement_Type. Up to Expire, the record must be held.
type Action byte

const (
	// Gap settles an offset at which the member has found no record.
	Gap Action = iota
	// Accept settles a record that was processed.
	Accept
	// Release makes a record available, or settles it after its last delivery.
	Release
	// Reject settles a record that cannot be processed.
	Reject
	// Renew replaces the lock.
	Renew
	// Undo makes a record available as if it had not been delivered.
	Undo
	// Expire is a Release at the end of a lock's time.
	Expire
	// Deliver locks an available record.
	Deliver
	// Skip settles offsets in any state: markers, and aborted, compacted or deleted records.
	Skip
	// Exhaust occurs only in Counts: a release has settled the record.
	Exhaust
	// DeadLetter occurs only in Counts: the record's letter is written.
	DeadLetter
	// Drop occurs only in Counts: the record was out of deliveries or had a letter, and no topic has taken it.
	Drop
)

var actionNames = [...]string{
	"gap", "accept", "release", "reject", "renew", "undo", "expire", "deliver", "skip", "exhaust", "dead_letter", "drop",
}

// String returns the action's name in lower case.
func (a Action) String() string { return actionNames[a] }

// Counts has a number of offsets for each Action.
type Counts [len(actionNames)]uint64

// MaxDeliveries is the highest count that Kafka's protocol can carry.
const MaxDeliveries = math.MaxInt16

// Start is the first offset that is not settled.
func (p *Position) Start() api.Offset {
	if len(p.Runs) > 0 {
		return p.Runs[0].From
	}
	return p.Next
}

// InFlight counts the offsets of the runs.
func (p *Position) InFlight() (n api.Offset) {
	for i := range p.Runs {
		n += p.Runs[i].To - p.Runs[i].From
	}
	return n
}

func (s *Share) describe(logStart, logEnd api.Offset, withRanges bool) *api.ShareInfo {
	next := int64(max(s.Next, logStart))
	info := &api.ShareInfo{Group: s.Group, Start: next, Next: next}
	for _, r := range s.Runs {
		if from, to := int64(max(r.From, logStart)), int64(r.To); from < to {
			info.Start, info.InFlight = min(info.Start, from), info.InFlight+to-from
			if withRanges {
				info.Ranges = append(info.Ranges, &api.ShareRange{First: from, Last: to - 1, Deliveries: r.Deliveries, Member: r.Member})
			}
		}
	}
	info.Lag = info.InFlight + max(int64(logEnd)-next, 0)
	return info
}

// update takes the steps of a change, in one pass over the runs.
func (s *Share) update(c *Change) (counts Counts, e *api.Error) {
	next, old := s.Next, cursor{rest: s.Runs}
	if n := len(c.Steps); n > 0 && c.Steps[n-1].To > next {
		next = c.Steps[n-1].To
		old.rest = append(slices.Clip(s.Runs), Run{From: s.Next, To: next})
	}
	runs := make([]Run, 0, len(old.rest))
	var givenUp []Letter
	for _, step := range c.Steps {
		runs = old.copyBelow(runs, step.From)
		at := step.From
		for r, ok := old.cutBelow(step.To); ok; r, ok = old.cutBelow(step.To) {
			if step.Action != Skip && (r.From > at || !r.allows(step.Action, c.Member)) {
				break
			}
			at = r.To
			stays := r.act(step.Action, c, &counts)
			switch {
			case stays:
				runs = push(runs, r)
			case step.Action == Reject, step.Action == Release, step.Action == Expire:
				givenUp = AppendLetter(givenUp, Letter{r.From, r.To, r.Deliveries, step.Action == Reject})
			}
		}
		if at < step.To && step.Action != Skip {
			return Counts{}, api.Errorf(api.Code_INVALID_RECORD_STATE,
				"cannot %v offset %d: its lock has ended, it is acknowledged already, or the member never had it; go on fetching", step.Action, at)
		}
	}
	s.limit, s.Next, s.Runs = c.Limit, next, old.copyBelow(runs, next)
	s.KeepsLetters = s.KeepsLetters || c.KeepsLetters
	c.Letters = givenUp
	if len(s.Runs) < cap(s.Runs)/4 {
		s.Runs = append([]Run(nil), s.Runs...) // an idle share must not keep the memory of a busy one
	}
	return counts, nil
}

func (r *Run) allows(a Action, member string) bool {
	if a == Deliver {
		return r.Member == "" && member != ""
	}
	return r.Member != "" && (r.Member == member || member == "")
}

// act changes a run, and reports whether it stays in flight.
func (r *Run) act(a Action, c *Change, counts *Counts) bool {
	counts[a] += uint64(r.To - r.From)
	switch a {
	case Deliver:
		r.Deliveries, r.Member, r.Lock = min(r.Deliveries+1, MaxDeliveries), c.Member, c.Lock
	case Renew:
		r.Lock = c.Lock
	case Undo:
		r.Deliveries, r.Member, r.Lock = r.Deliveries-1, "", nil
	case Release, Expire:
		if r.Deliveries >= c.Limit {
			counts[Exhaust] += uint64(r.To - r.From)
			return false
		}
		r.Member, r.Lock = "", nil
	default:
		return false
	}
	return true
}

// revoke makes all records available. A last delivery is repeated, because the former leader may never have
// sent it. So failures of nodes alone cannot drop a record.
func (s *Share) revoke(counts *Counts) {
	var runs []Run
	for _, r := range s.Runs {
		switch c := (&Change{Limit: s.limit}); {
		case r.Member == "":
		case r.Deliveries < s.limit:
			r.act(Release, c, counts)
		default:
			r.act(Undo, c, counts)
		}
		runs = push(runs, r)
	}
	s.Runs = runs
}

// push appends a run, or extends the last one.
func push(runs []Run, r Run) []Run {
	if n := len(runs); n > 0 {
		if last := &runs[n-1]; last.To == r.From && last.Deliveries == r.Deliveries && last.Member == r.Member && last.Lock == r.Lock {
			last.To = r.To
			return runs
		}
	}
	return append(runs, r)
}

// cursor goes through runs without changing them. It has passed the offsets below at.
type cursor struct {
	rest []Run
	at   api.Offset
}

// cutBelow passes the next run as far as it is below an offset, and returns that part if there is one.
func (c *cursor) cutBelow(end api.Offset) (Run, bool) {
	if len(c.rest) == 0 || max(c.rest[0].From, c.at) >= end {
		return Run{}, false
	}
	r := c.rest[0]
	if r.To <= end {
		c.rest = c.rest[1:]
	}
	r.From, r.To = max(r.From, c.at), min(r.To, end)
	c.at = r.To
	return r, true
}

func (c *cursor) copyBelow(runs []Run, end api.Offset) []Run {
	for r, ok := c.cutBelow(end); ok; r, ok = c.cutBelow(end) {
		runs = push(runs, r)
	}
	return runs
}
