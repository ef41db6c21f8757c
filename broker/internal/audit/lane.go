package audit

import "time"

// A lane is a class of lines with limits of its own, so that a flood in one lane takes nothing from another.
type lane struct {
	limits
	event Event
	// all is for the whole lane, and senders has a bucket for each recent sender; at most maxSenders.
	all     bucket
	senders map[string]bucket
	// queued is the size of the lane's lines that wait for the writer; at most queueBytes.
	queued int
	// unreported counts the dropped lines that the log has not told of yet.
	unreported uint64
	counts     Counts
}

// limits bound a lane. One sender may write burst lines at once, and then perSecond. All senders together may
// write twice as many, so that one sender's flood cannot hide another's lines.
type limits struct {
	perSecond, burst float64
	queueBytes       int
}

// The indexes of Log.lanes.
const (
	changes = iota
	routineChanges
	failedChanges
	logins
	failedLogins
	denials
	laneCount
)

// maxSenders limits the buckets of a lane. Further senders have only the limit of the whole lane.
const maxSenders = 4096

// newLanes returns the lanes, with the limits that docs/guides/audit.md states. A burst of changes has room for
// two of Kafka's largest requests. The lanes that a stranger can fill stay below journald's default limit, which
// would drop the node's other lines too.
func newLanes() [laneCount]lane {
	return [laneCount]lane{
		changes:        {event: Admin, limits: limits{perSecond: 1000, burst: 20_000, queueBytes: 16 << 20}},
		routineChanges: {event: Admin, limits: limits{perSecond: 200, burst: 5000, queueBytes: 4 << 20}},
		failedChanges:  {event: Admin, limits: limits{perSecond: 20, burst: 1000, queueBytes: 1 << 20}},
		logins:         {event: Login, limits: limits{perSecond: 50, burst: 2000, queueBytes: 2 << 20}},
		failedLogins:   {event: Login, limits: limits{perSecond: 10, burst: 200, queueBytes: 1 << 20}},
		denials:        {event: Denial, limits: limits{perSecond: 20, burst: 500, queueBytes: 1 << 20}},
	}
}

func laneOf(l *Line) int {
	switch {
	case l.Event == Denial:
		return denials
	case l.Event == Login && l.Outcome == OK:
		return logins
	case l.Event == Login:
		return failedLogins
	case l.Outcome == Failed:
		return failedChanges
	case l.Action == commitOffsets, l.Action == removeMembers, l.Action == fenceProducer:
		// A busy application must not crowd out a deletion. Without logins, both even have the same principal.
		return routineChanges
	}
	return changes
}

// admit takes room for a line, and reports whether there was any.
func (l *lane) admit(line *Line) bool {
	sender := line.sender()
	own, known := l.senders[sender]
	own = own.drained(line.time, l.perSecond)
	l.all = l.all.drained(line.time, 2*l.perSecond)
	if own.level+1 > l.burst || l.all.level+1 > 2*l.burst || l.queued+line.size() > l.queueBytes {
		return false
	}

	own.level++
	l.all.level++
	l.queued += line.size()
	if l.senders == nil {
		l.senders = make(map[string]bucket)
	}
	if known || len(l.senders) < maxSenders {
		l.senders[sender] = own
	}
	return true
}

func (l *lane) drop() {
	l.unreported++
	l.counts.Dropped++
}

// forgetIdle deletes the buckets that are empty.
func (l *lane) forgetIdle(now time.Time) {
	for sender, b := range l.senders {
		if b.drained(now, l.perSecond).level == 0 {
			delete(l.senders, sender)
		}
	}
}

// bucket is a leaky bucket. Each line raises its level by 1.
type bucket struct {
	level float64
	at    time.Time
}

func (b bucket) drained(now time.Time, perSecond float64) bucket {
	return bucket{level: max(0, b.level-now.Sub(b.at).Seconds()*perSecond), at: now}
}
