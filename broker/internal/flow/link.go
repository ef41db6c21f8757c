package flow

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// A turn is for 1/turnsPerWindow of the window. One turn is never given to a load, so that a slow disk
	// does not stop the entries that are in memory.
	turnsPerWindow = 4
	maxLoads       = turnsPerWindow - 1
	// An append of up to 1/smallPerWindow of the least window is small.
	smallPerWindow = 8
	// A mark is repeated after each repeatTicks without an acknowledgement, and given up after silentTicks.
	repeatTicks, silentTicks = 2, 200
	// A link that is silent for deadTicks no longer slows down new writes.
	deadTicks = 20
)

// Class is a kind of work that takes turns at a link.
type Class int

// The classes.
const (
	// Live is for entries in memory.
	Live Class = iota
	// CatchUp is for entries that have to be loaded.
	CatchUp
	// Short is Live for a group that has less than ShortBytes to send. A quiet group thus waits for no busy one.
	Short
	// Copy is for pieces of segments.
	Copy
)

// Turn sends about so many bytes, and reports to done how many it has sent. A Live or Short turn does that before it returns.
type Turn func(bytes int, done func(sent int))

// Lane has the entries that travel in parts.
type Lane interface {
	// Ready reports whether the lane has something to send, and Send sends one part.
	Ready() bool
	Send() (bytes int)
	// Waiting returns the size of the entries behind the one that is being sent.
	Waiting() int
}

// Link shares the window to another node. Work that finds no room waits as a Turn, which holds no data.
// Whoever puts bytes on the link calls Add.
type Link struct {
	*Window
	lane    Lane
	waiting [Copy + 1][]Turn
	// loads counts the turns that are not done.
	loads int
	// sources shares the window among parts, pieces and appends. appends divides the last share among
	// Live, CatchUp and Short.
	sources, appends shares
	// overtaken is the size of the small appends that have skipped their turn in this tick.
	overtaken int
	// silent counts the ticks for which a mark is outstanding, and none was acknowledged.
	silent int
}

// NewLink returns a link at which nothing waits.
func NewLink(w *Window, lane Lane) *Link { return &Link{Window: w, lane: lane} }

// Share returns the size of a turn, a part or a piece.
func (l *Link) Share() int { return l.size / turnsPerWindow }

// Carries reports whether so many bytes may travel as one message. A larger one would hold up heartbeats.
func (l *Link) Carries(bytes int) bool { return l.fits(2 * bytes) }

// IsSmall reports whether an append is too small to hold anything up.
func (l *Link) IsSmall(bytes int) bool { return bytes <= l.Least/smallPerWindow }

// ShortBytes limits the appends of the class Short, so that they travel whole at the least window.
func (l *Link) ShortBytes() int { return l.Least / 2 }

// Admits reports whether an append may be sent without a turn. Small ones may overdraw a full window, by one
// turn in each tick.
func (l *Link) Admits(bytes int) bool {
	if l.Waiting() == 0 && !l.lane.Ready() && l.hasRoom() && l.Carries(bytes) {
		return true
	}
	if !l.IsSmall(bytes) || l.overtaken >= l.Share() || l.inFlight() >= 4*l.size {
		return false
	}
	l.overtaken += bytes
	return true
}

// Await queues a turn. An urgent one goes to the front of its class.
func (l *Link) Await(c Class, urgent bool, t Turn) {
	if urgent {
		l.waiting[c] = slices.Insert(l.waiting[c], 0, t)
	} else {
		l.waiting[c] = append(l.waiting[c], t)
	}
}

// Waiting counts the turns that have not begun.
func (l *Link) Waiting() int {
	return len(l.waiting[Live]) + len(l.waiting[CatchUp]) + len(l.waiting[Short]) + len(l.waiting[Copy])
}

// IsBusy reports whether new entries wait for a link that works.
func (l *Link) IsBusy() bool {
	return (len(l.waiting[Live])+len(l.waiting[Short]) > 0 || l.lane.Ready()) && l.silent < deadTicks
}

// Loads counts the turns that have begun, and are not done.
func (l *Link) Loads() int { return l.loads }

func (l *Link) hasRoom() bool { return l.fits(l.inFlight() + l.loads*l.Share()) }

// Serve gives turns while the window has room.
func (l *Link) Serve() {
	const parts, pieces, appends = 0, 1, 2
	for (l.Waiting() > 0 || l.lane.Ready()) && l.hasRoom() {
		live, catchUp, short := l.isDue(Live), l.isDue(CatchUp), l.isDue(Short)
		switch l.sources.pick(l.lane.Ready(), l.isDue(Copy), live || catchUp || short) {
		case parts:
			l.sources[parts] += int64(l.lane.Send())
		case pieces:
			l.begin(Copy, func(bytes int) { l.sources[pieces] += int64(bytes) })
		case appends:
			c := l.appends.pick(live, catchUp, short)
			l.begin(Class(c), func(bytes int) {
				l.appends[c] += int64(bytes)
				l.sources[appends] += int64(min(bytes, l.Share())) // the rest counts as parts
			})
		default:
			return
		}
	}
}

func (l *Link) isDue(c Class) bool {
	return len(l.waiting[c]) > 0 && (c == Live || c == Short || l.loads < maxLoads) && (c == Copy || c == Short || l.lane.Waiting() < l.size)
}

// begin gives the next turn of a class. It charges a share at once, and the difference when the turn is done.
func (l *Link) begin(c Class, charge func(bytes int)) {
	turn, share := l.waiting[c][0], l.Share()
	l.waiting[c][0], l.waiting[c] = nil, l.waiting[c][1:]
	l.loads++
	charge(share)
	turn(share, func(sent int) {
		l.loads--
		charge(sent - share)
		l.fits(2 * turnsPerWindow * sent) // a turn that used half of its share may have wanted more
	})
}

// Acknowledge is Window.Acknowledge.
func (l *Link) Acknowledge(m Mark, now env.Time) {
	if l.Window.Acknowledge(m, now) {
		l.silent = 0
	}
}

// Tick returns a mark to send again, or 0. The last mark or its acknowledgement may be lost.
//
// heard says that the peer still sends messages. Then it holds the mark back for its disk, and the mark is never
// given up. Otherwise a peer whose disk hangs would get one window after another.
func (l *Link) Tick(heard bool) Mark {
	l.Window.Tick()
	l.overtaken = 0
	switch l.silent++; {
	case l.acknowledged == l.marked:
		l.silent = 0
	case l.silent >= silentTicks && !heard:
		l.Reset()
		l.silent = 0
	case l.silent%repeatTicks == 0:
		return l.marked
	}
	return 0
}

// shares has the bytes that each of some rivals has been served.
type shares [3]int64

// pick returns the rival that is due and was served least, or -1. The others lose their credit, so that
// none takes everything after a pause.
func (s *shares) pick(due ...bool) int {
	least := -1
	for i := range due {
		if due[i] && (least < 0 || s[i] < s[least]) {
			least = i
		}
	}
	for i := 0; least >= 0 && i < len(s); i++ {
		s[i] = max(s[i], s[least])
	}
	return least
}
