package disk

import (
	"bytes"
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// sick is a disk on which tests inject faults. It has one synced file, "f", with 2000 bytes 'a'.
type sick struct {
	*Disk
	t      *testing.T
	agenda *eventqueue.Agenda
	heard  *heard
	handle *Handle
	last   env.Ticket
}

func newSick(t *testing.T) *sick {
	a := eventqueue.New()
	s := &sick{Disk: New(a, 1, Normal, unwatched{}), t: t, agenda: a, heard: newHeard()}
	s.handle = s.Open(func(f func(env.Process)) { f(s.heard) })
	s.handle.Create("f", 0)
	s.handle.Append("f", bytesOf('a', 2000))
	if err := errors.Join(s.sync("f"), s.sync("")); err != nil {
		t.Fatal(err)
	}
	return s
}

func bytesOf(c byte, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = c
	}
	return b
}

func (s *sick) run() {
	for s.agenda.Next(s.agenda.Now() + env.Second) {
	}
}

func (s *sick) sync(name string) error {
	s.last++
	s.handle.Sync(s.last, name)
	s.run()
	return s.heard.synced[s.last]
}

// load returns the byte at a position of the file, or 0 if the read fails.
func (s *sick) load(position int64) byte {
	s.last++
	s.handle.Load(s.last, "f", position, 1)
	s.run()
	if data := s.heard.loaded[s.last]; len(data) == 1 {
		return data[0]
	}
	return 0
}

// When a bit flips, the process reads the wrong bit, and stable storage has it too. Writing and
// syncing the byte repairs it.
func TestFlip(t *testing.T) {
	s := newSick(t)
	if !s.Flip("f", 700, 0) || s.Flip("f", 2000, 0) || s.Flip("g", 0, 0) {
		t.Fatal("a bit that is not there flips, or one that is does not")
	}
	if s.load(700) != 'a'^1 || s.Platter("f")[700] != 'a'^1 || s.DamagedFile() != "f" || !s.HadDamage() {
		t.Errorf("read %q, on the platter %q, spoilt %q", s.load(700), s.Platter("f")[700], s.DamagedFile())
	}
	if s.Flip("f", 700, 0) || s.load(700) != 'a'^1 {
		t.Error("a bit flips back")
	}
	s.handle.WriteAt("f", 0, bytesOf('b', 100))
	if s.DamagedFile() != "f" {
		t.Error("a write elsewhere mends it")
	}
	s.handle.WriteAt("f", 690, bytesOf('b', 20))
	s.PowerOff(Crash{Lose: 100})
	if s.DamagedFile() != "f" || s.Platter("f")[700] != 'a'^1 {
		t.Error("a write that is lost mends it")
	}
	s.handle = s.Open(func(f func(env.Process)) { f(s.heard) })
	s.handle.WriteAt("f", 690, bytesOf('b', 20))
	if err := s.sync("f"); err != nil || s.DamagedFile() != "" || s.Platter("f")[700] != 'b' {
		t.Errorf("written again: %v, spoilt %q", err, s.DamagedFile())
	}
}

// A lost sector cannot be read until it is written again. The other sectors stay readable.
func TestLose(t *testing.T) {
	s := newSick(t)
	s.BreakSector("f", 700)
	if s.load(511) != 'a' || s.load(512) != 0 || s.load(1023) != 0 || s.load(1024) != 'a' {
		t.Error("another part than the sector is unreadable")
	}
	s.handle.WriteAt("f", 512, bytesOf('b', 512))
	if s.load(700) != 'b' {
		t.Error("what was written again cannot be read")
	}
}

// A failed sync returns an error, and its data is lost. Later changes stay visible, but every later
// sync of the file fails too, until the process restarts.
func TestFailSync(t *testing.T) {
	s := newSick(t)
	s.handle.WriteAt("f", 0, bytesOf('b', 10))
	s.FailSync()
	s.last++
	s.handle.Sync(s.last, "f")
	s.handle.WriteAt("f", 20, bytesOf('c', 10))
	s.run()
	if err := s.heard.synced[s.last]; !errors.Is(err, env.ErrIO) || !s.Failed() {
		t.Errorf("the sync answers %v", err)
	}
	if s.load(0) != 'a' || s.load(20) != 'c' {
		t.Errorf("the file reads %q and %q, want what was lost gone and the rest there", s.load(0), s.load(20))
	}
	if err := s.sync("f"); !errors.Is(err, env.ErrIO) || s.Platter("f")[20] != 'a' {
		t.Errorf("the next sync answers %v, and the platter has %q", err, s.Platter("f")[20])
	}
	s.Kill()
	s.handle = s.Open(func(f func(env.Process)) { f(s.heard) })
	s.handle.WriteAt("f", 0, bytesOf('d', 1))
	if err := s.sync("f"); err != nil || s.Failed() {
		t.Errorf("in the next life: %v", err)
	}
}

// A failed write changes nothing. The next sync returns the write's error, and the sync after that
// succeeds.
func TestFailWrite(t *testing.T) {
	s := newSick(t)
	s.FailWrite()
	s.handle.WriteAt("f", 0, bytesOf('b', 10))
	s.handle.WriteAt("f", 5, bytesOf('c', 1))
	if err := s.sync("f"); !errors.Is(err, env.ErrIO) || s.load(0) != 'a' || s.load(5) != 'c' {
		t.Errorf("the sync answers %v; the file reads %q", err, s.load(0))
	}
	if err := s.sync("f"); err != nil {
		t.Errorf("the next sync answers %v", err)
	}
}

// newMisdirecting returns a disk that misdirects its next write to a segment. The segment g.seg has
// four durable sectors.
func newMisdirecting(t *testing.T) *sick {
	t.Helper()
	s := newSick(t)
	s.handle.Create("g.seg", 0)
	s.handle.Append("g.seg", bytesOf('a', 4*sector))
	if err := errors.Join(s.sync("g.seg"), s.sync("")); err != nil {
		t.Fatal(err)
	}
	s.Misdirect()
	return s
}

// If a file is truncated before the sync, only the rest of a misdirected write goes astray.
func TestMisdirectBeforeTruncation(t *testing.T) {
	for size, want := range map[int]int{sector: 0, 4 * sector: 0, 4*sector + 100: 100} {
		s := newMisdirecting(t)
		s.handle.Append("g.seg", bytesOf('b', sector))
		s.handle.Truncate("g.seg", int64(size))
		if err := s.sync("g.seg"); err != nil {
			t.Fatal(err)
		}
		stored := s.Platter("g.seg")
		if astray := bytes.Count(stored[:min(size, 4*sector)], []byte("b")); len(stored) != size || astray != want {
			t.Errorf("truncated to %d bytes: the file has %d, and %d went astray, want %d", size, len(stored), astray, want)
		}
	}
}

// A misdirected write damages two places of a file: the right place keeps its old data, and the
// wrong place gets the new data. Both stay damaged until they are written again.
func TestMisdirect(t *testing.T) {
	s := newMisdirecting(t)
	s.handle.Append("f", bytesOf('b', 100)) // not a segment, so not misdirected
	if err := s.sync("f"); err != nil || s.DamagedFile() != "" {
		t.Fatalf("%v, and %q is spoilt", err, s.DamagedFile())
	}
	s.handle.Append("g.seg", bytesOf('b', sector))
	if got := s.Contents("g.seg")[4*sector]; got != 'b' {
		t.Errorf("before the sync the process reads %q", got)
	}
	if err := s.sync("g.seg"); err != nil || s.DamagedFile() != "g.seg" || !s.HadDamage() || s.Undamaged("g.seg") {
		t.Fatalf("%v, and %q is spoilt", err, s.DamagedFile())
	}
	count := func(c byte) (n int) {
		for i, x := range s.Platter("g.seg") {
			if s.Contents("g.seg")[i] != x {
				t.Fatalf("the process reads other than the platter has at %d", i)
			}
			if x == c {
				n++
			}
		}
		return n
	}
	if a, b, none := count('a'), count('b'), count(0); a != 3*sector || b != sector || none != sector {
		t.Errorf("%d of the old, %d of the new, %d of none", a, b, none)
	}
	s.handle.WriteAt("g.seg", 0, bytesOf('c', 5*sector))
	if err := s.sync("g.seg"); err != nil || s.DamagedFile() != "" || count('c') != 5*sector {
		t.Errorf("%v, and %q is spoilt after it was written again", err, s.DamagedFile())
	}
}

// A sector with several damaged bytes is whole again once all of them are rewritten. This may take
// several writes.
func TestMendInPieces(t *testing.T) {
	s := newSick(t)
	s.handle.Create("g.seg", 0)
	s.handle.Append("g.seg", bytesOf('a', 2*sector))
	if err := errors.Join(s.sync("g.seg"), s.sync("")); err != nil {
		t.Fatal(err)
	}
	for _, at := range []int64{10, 500} {
		if !s.Flip("g.seg", at, 0) {
			t.Fatal("no bit flips")
		}
	}
	s.handle.WriteAt("g.seg", 0, bytesOf('b', 100))
	if err := s.sync("g.seg"); err != nil || s.Undamaged("g.seg") || s.DamagedFile() != "g.seg" {
		t.Errorf("%v, and one of two damaged bytes written again mends the sector", err)
	}
	s.handle.WriteAt("g.seg", 100, bytesOf('b', 500))
	if s.Undamaged("g.seg") || s.DamagedFile() != "" {
		t.Error("the platter is whole before the sync, or the process has not written all again")
	}
	if err := s.sync("g.seg"); err != nil || !s.Undamaged("g.seg") {
		t.Errorf("%v, and the file is damaged when all was written again", err)
	}
}

// A stale read misses the latest write to a sector. The next read is right, because the file itself
// is not damaged.
func TestReadStale(t *testing.T) {
	s := newSick(t)
	s.handle.Create("g.seg", 0)
	s.handle.Append("g.seg", bytesOf('a', 4*sector))
	missed := func() (n int) {
		s.last++
		s.handle.Load(s.last, "g.seg", 0, 4*sector)
		s.run()
		for _, c := range s.heard.loaded[s.last] {
			if c == 0 {
				n++
			}
		}
		return n
	}
	s.ReadStale()
	if got := s.load(0); got != 'a' {
		t.Errorf("a read of another file finds %q", got)
	}
	if first, second := missed(), missed(); first < 1 || first > sector || second != 0 || s.DamagedFile() != "" {
		t.Errorf("reads miss %d and %d bytes; %q is spoilt", first, second, s.DamagedFile())
	}
}

// A fault truncates or deletes a file. A power failure does not bring the data back. Incomplete
// lists the file until it has its old length again.
func TestShortFiles(t *testing.T) {
	for what, hurt := range map[string]func(*sick) bool{
		"cut":   func(s *sick) bool { return s.Cut("f", 100) },
		"taken": func(s *sick) bool { return s.LoseFile("f") },
	} {
		s := newSick(t)
		if !hurt(s) {
			t.Fatalf("%s: there is nothing to hurt", what)
		}
		s.PowerOff(Crash{})
		s.handle = s.Open(func(f func(env.Process)) { f(s.heard) })
		if n := len(s.Contents("f")); n > 100 || len(s.Incomplete()) != 1 || s.Undamaged("f") {
			t.Errorf("%s: %d bytes are there, short are %v", what, n, s.Incomplete())
		}
		if what == "taken" {
			s.handle.Create("f", 0)
		}
		s.handle.WriteAt("f", 0, bytesOf('a', 2000))
		if err := s.sync("f"); err != nil || len(s.Incomplete()) != 0 {
			t.Errorf("%s: %v, short are %v after it was written again", what, err, s.Incomplete())
		}
		if s.sync(""); !s.Undamaged("f") {
			t.Errorf("%s: not whole after it was written again", what)
		}
	}
}

func TestFailReads(t *testing.T) {
	s := newSick(t)
	s.handle.Create("g.seg", sector)
	failures := func() (n int) {
		for range 200 {
			s.last++
			s.handle.Load(s.last, "g.seg", 0, sector)
			if s.run(); s.heard.loaded[s.last] == nil {
				n++
			}
		}
		return n
	}
	s.FailReads(25)
	if n := failures(); n < 25 || n > 75 || !s.Impaired() || s.Failed() || s.HadDamage() {
		t.Errorf("%d of 200 loads fail; impaired %t, failed %t, damaged %t", n, s.Impaired(), s.Failed(), s.HadDamage())
	}
	s.CancelFaults()
	if n := failures(); n > 0 {
		t.Errorf("%d loads fail after the fault", n)
	}
}
