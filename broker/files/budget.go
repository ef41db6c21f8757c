package files

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// BudgetLimits are the bounds of the budget for background work; see limits.Node.
type BudgetLimits struct {
	// Delay is how long the work may keep a quick device busy ahead of a sync.
	Delay env.Time
	// PieceBytes is the least size of the budget, and of a piece that is cut from a longer call.
	PieceBytes int
	// LoadBytes is the usual size of a large load.
	LoadBytes int
	// Calls limits the pieces at the device.
	Calls int
}

// budget gives background work its turns at the device. The pieces under way fit into a window, so a sync
// of the journal waits behind no more than that.
type budget struct {
	clock  env.Clock
	limits BudgetLimits
	window window

	// queues has the waiting turns of each class, oldest first. Each load or write-back has at most one, so the
	// limits of the requesters bound them: the memory of fetches, the loads of a link, and one for each log.
	queues [classes][]*turn
	// served counts the bytes that each class has got. level is the count with which the last turn began.
	served [classes]int64
	level  int64

	// running has the pieces under way that count against the window, oldest first, and bytes is their cost.
	running []*flight
	bytes   int
	// hung counts the other pieces under way, by the name of their file.
	hung map[string]int
}

// turn is a load or write-back that waits to move its next piece.
type turn struct {
	work Work
	name string
	// bytes is how much is left to move.
	bytes int
	// take moves so many bytes, and calls ended when the device has answered.
	take func(bytes int, ended func())
	// drop is called in place of take if the requester has left.
	drop func()
}

// flight is a piece under way.
type flight struct {
	name  string
	began env.Time
	// cost is its part of the window. ahead is the cost of all pieces when it began, with its own.
	cost, ahead int
	hangs       bool
}

// A call costs at least 1/callsPerPiece of the least piece, because a device reads whole pages.
const callsPerPiece = 16

func newBudget(clock env.Clock, limits BudgetLimits) *budget {
	return &budget{clock: clock, limits: limits, window: newWindow(limits), hung: make(map[string]int)}
}

// await queues a turn, and begins it if there is room.
func (b *budget) await(t *turn) {
	class := t.work.Class
	// A class saves up nothing while it is idle.
	b.served[class] = max(b.served[class], b.level)
	b.queues[class] = append(b.queues[class], t)
	b.dispatch()
}

// dispatch begins turns while the window has room.
func (b *budget) dispatch() {
	for len(b.running) < b.limits.Calls {
		class, i, found := b.next()
		if !found {
			return
		}

		// No smaller turn may use the room that this one waits for, or this one could starve.
		t := b.queues[class][i]
		limit := b.window.limit(b.clock.Now())
		room := limit - b.bytes
		bytes := min(t.bytes, b.pieceBytes(limit, room))
		cost := max(bytes, b.limits.PieceBytes/callsPerPiece)
		if cost > room {
			return
		}

		b.queues[class] = slices.Delete(b.queues[class], i, i+1)
		b.level = b.served[class]
		b.served[class] += int64(cost)
		b.bytes += cost
		f := &flight{name: t.name, began: b.clock.Now(), cost: cost, ahead: b.bytes}
		b.running = append(b.running, f)
		t.take(bytes, func() { b.ended(f) })
	}
}

// next finds the oldest turn of the class that has got the fewest bytes. It passes over the files with a
// call that hangs, because further calls on them would hang, too.
func (b *budget) next() (class Class, index int, found bool) {
	for c := range classes {
		if found && b.served[c] >= b.served[class] {
			continue
		}
		i := slices.IndexFunc(b.queues[c], func(t *turn) bool { return b.hung[t.name] == 0 })
		if i >= 0 {
			class = c
			index = i
			found = true
		}
	}
	return class, index, found
}

// pieceBytes returns the size of the next piece, which may be more than there is room for.
func (b *budget) pieceBytes(limit, room int) int {
	least := b.limits.PieceBytes
	alone := len(b.running)+b.waiting() == 1
	if alone || limit < 2*least {
		return limit
	}
	// Two pieces keep the device busy while one answer is on its way. A piece does not take just any room,
	// because small pieces would then follow each other for ever, and cost a spinning disk many seeks.
	return max(min(room, limit/2), limit/3, least)
}

func (b *budget) waiting() (turns int) {
	for _, queue := range b.queues {
		turns += len(queue)
	}
	return turns
}

// ended frees the room of a piece, and learns from the time that it took.
func (b *budget) ended(f *flight) {
	if f.hangs {
		b.hung[f.name]--
		if b.hung[f.name] == 0 {
			delete(b.hung, f.name)
		}
	} else {
		b.release(f)
	}
	b.window.learn(f, b.clock.Now())
	b.dispatch()
}

func (b *budget) release(f *flight) {
	b.running = slices.DeleteFunc(b.running, func(other *flight) bool { return other == f })
	b.bytes -= f.cost
}

// tick takes the pieces that hang out of the window, and drops the turns whose requesters have left.
func (b *budget) tick() {
	for len(b.running) > 0 && b.clock.Now()-b.running[0].began > b.window.patience() {
		f := b.running[0]
		f.hangs = true
		b.hung[f.name]++
		b.release(f)
	}

	var dropped []*turn
	for class, queue := range b.queues {
		b.queues[class] = slices.DeleteFunc(queue, func(t *turn) bool {
			left := t.work.hasLeft()
			if left {
				dropped = append(dropped, t)
			}
			return left
		})
	}
	// The requesters are told last, because they may queue further turns.
	for _, t := range dropped {
		t.drop()
	}
	b.dispatch()
}
