package files

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

var usual = BudgetLimits{Delay: 10 * env.Millisecond, PieceBytes: 64 << 10, LoadBytes: 1 << 20, Calls: 32}

// device is a Pager without a cache, and its clock. It moves bytes in turn, and then adds its latency.
// Unlike a simulated disk, it has no data.
type device struct {
	env.Disk
	env.Clock
	agenda   eventqueue.Agenda
	files    *Files
	rate     int64
	latency  env.Time
	busyTill env.Time
	// hangs names a file whose calls never return, and stuck counts these calls.
	hangs string
	stuck int
	// moved counts the bytes by the name of their file.
	moved map[string]int64
}

// memory stands in for the data of all loads.
var memory = make([]byte, 1<<20)

func newDevice(rate int64, latency env.Time) *device {
	d := &device{rate: rate, latency: latency, moved: make(map[string]int64)}
	d.files = New(d)
	d.files.SetBudget(d, usual)
	d.every(50*env.Millisecond, d.files.Tick)
	return d
}

func (d *device) Now() env.Time                     { return d.agenda.Now() }
func (d *device) WriteCached(string, int64, []byte) {}

func (d *device) LoadPiece(t env.Ticket, p Piece) {
	data := memory[:len(p.Data)+p.DeviceBytes]
	var err error
	if len(data) < p.Length {
		err = ErrPartial
	}
	if p.DeviceBytes == 0 {
		d.agenda.After(0, func() { d.files.Loaded(t, data, err) })
		return
	}
	d.move(p.Name, p.DeviceBytes, func() { d.files.Loaded(t, data, err) })
}

func (d *device) WriteBack(t env.Ticket, name string, _ int64, length int) {
	d.move(name, length, func() { d.files.Loaded(t, nil, nil) })
}

func (d *device) move(name string, bytes int, done func()) {
	if name == d.hangs {
		d.stuck++
		return
	}
	d.busyTill = max(d.busyTill, d.Now()) + env.Time(bytes)*env.Second/env.Time(d.rate)
	d.agenda.At(d.busyTill+d.latency, func() {
		d.moved[name] += int64(bytes)
		done()
	})
}

func (d *device) every(period env.Time, do func()) {
	d.agenda.After(period, func() {
		do()
		d.every(period, do)
	})
}

// keepLoading begins a load whenever the last one has ended.
func (d *device) keepLoading(class Class, name string, length int) {
	d.files.LoadFor(Work{Class: class}, name, 0, length, func([]byte, error) { d.keepLoading(class, name, length) })
}

func (d *device) keepWriting(name string) {
	d.files.WriteBack(name, 0, 1<<20, func() { d.keepWriting(name) })
}

// keepSyncing saturates the device with urgent writes.
func (d *device) keepSyncing() { d.move("journal", 8<<20, d.keepSyncing) }

func (d *device) startReaders(n int) {
	for i := range n {
		d.keepLoading(Reads, fmt.Sprint("old", i), 1<<20)
	}
}

// measure lets time pass. It returns the part of the rate that was used, in percent, and how long a sync
// would have waited at nine times in ten.
func (d *device) measure(span env.Time) (used int64, wait env.Time) {
	const looks = 200
	clear(d.moved)
	var waits []env.Time
	for range looks {
		look := d.Now() + span/looks
		d.agenda.At(look, func() {})
		for d.agenda.Next(look) {
		}
		waits = append(waits, max(d.busyTill-d.Now(), 0))
	}
	slices.Sort(waits)

	var all int64
	for _, bytes := range d.moved {
		all += bytes
	}
	return 100 * all / (d.rate * int64(span/env.Millisecond) / 1000), waits[looks*9/10]
}

// One device goes through all stages, so the budget must follow each change.
func TestBudgetFollowsTheDevice(t *testing.T) {
	d := newDevice(1, 0)
	d.startReaders(64)
	for _, stage := range []struct {
		rate    int64
		latency env.Time
	}{
		{125 << 20, env.Millisecond},
		{12 << 20, env.Millisecond},
		{1 << 30, 100 * env.Microsecond},
		{125 << 20, 100 * env.Millisecond},
		{12 << 20, 100 * env.Microsecond},
		{8 << 20, 2 * env.Second},
		{125 << 20, 10 * env.Millisecond},
	} {
		span := 40 * max(stage.latency, d.latency, 100*env.Millisecond)
		d.rate = stage.rate
		d.latency = stage.latency
		d.measure(span)
		used, wait := d.measure(2 * span)
		t.Logf("%d MiB/s and %d µs: %d %% used, a sync waits %d ms", d.rate>>20, d.latency/env.Microsecond, used, wait/env.Millisecond)
		if most := 2*usual.Delay + d.latency; used < 70 || wait > most {
			t.Errorf("want at least 70 %%, and at most %d ms", most/env.Millisecond)
		}
	}
}

func TestEveryClassGetsItsPart(t *testing.T) {
	for _, latency := range []env.Time{env.Millisecond, 2 * env.Second} {
		d := newDevice(125<<20, latency)
		d.keepSyncing()
		d.startReaders(1000)
		d.keepWriting("copy")
		d.keepLoading(Compaction, "compaction", 64<<10)
		d.keepLoading(Scrub, "scrub", 64<<10)
		d.keepLoading(Lookups, "seek", 40)

		// A round is the time of one urgent write.
		const rounds = 300
		d.measure(rounds * (latency + 64*env.Millisecond))
		for name, least := range map[string]int64{"copy": 64 << 10, "compaction": 16 << 10, "scrub": 16 << 10, "seek": 10} {
			if d.moved[name] < rounds*least {
				t.Errorf("latency %d ms: %s has moved %d bytes a round, want %d", latency/env.Millisecond, name, d.moved[name]/rounds, least)
			}
		}
		if got := d.moved["journal"] / (8 << 20); got < rounds/2 {
			t.Errorf("latency %d ms: the journal has written %d times in %d rounds", latency/env.Millisecond, got, rounds)
		}
	}
}

func TestWorkPassesAFileThatHangs(t *testing.T) {
	d := newDevice(125<<20, env.Millisecond)
	d.hangs = "bad"
	for range 2 * usual.Calls {
		d.keepLoading(Reads, "bad", 1<<20)
	}
	d.startReaders(4)
	d.measure(2 * env.Second)
	if used, _ := d.measure(env.Second); used < 70 || d.stuck != 1 {
		t.Errorf("%d %% of the rate are used, and %d calls hang", used, d.stuck)
	}
}

func TestLoadIsDroppedWhenItsRequesterLeaves(t *testing.T) {
	d := newDevice(1<<20, env.Millisecond)
	var results []error
	work := Work{Class: Reads, Left: func() bool { return d.Now() > 100*env.Millisecond }}
	d.files.LoadFor(work, "f", 0, 1<<20, func(_ []byte, err error) { results = append(results, err) })
	d.measure(2 * env.Second)
	if len(results) != 1 || !errors.Is(results[0], ErrDropped) || d.moved["f"] > 1<<19 || d.files.Waiting() != 0 {
		t.Errorf("the results are %v, after %d bytes; %d loads wait", results, d.moved["f"], d.files.Waiting())
	}
}
