package journal

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// newWrittenJournal returns a journal whose process was killed after the given number of updates,
// which were synced one by one. It also returns the model before and after the last update.
func newWrittenJournal(t *testing.T, updates int) (fx *fixture, before, after model) {
	fx = newFixture(t, 4096, 4)
	fx.mustOpen()
	after = model{}
	random := prng.New(1)
	for n := range updates {
		before = after.clone()
		g := api.GroupID(n % 3)
		var u Update
		if m := after[g]; m == nil {
			u = Update{Group: g, Install: &Install{Replica: 1, Folder: 1}}
		} else {
			u = Update{Group: g, Entries: []*raftpb.Entry{entry(m.last()+1, 1, string(make([]byte, random.Below(900))))}}
			if random.Chance(1, 2) {
				u.Checkpoint = &Checkpoint{Index: m.last()}
			}
		}
		after.apply(u)
		fx.sync(u)
	}
	fx.disk.Restart()
	return fx, before, after
}

// place is the position of a byte in a file.
type place struct {
	name string
	at   int64
}

// chain returns, for each valid batch, the file and position of each of its bytes, except padding.
func (fx *fixture) chain() (batches [][]place) {
	var found []location
	names := []string{}
	for n := 0; ; n++ {
		data := fx.disk.Contents(slotName(fx.opts.Folder, n))
		if data == nil {
			break
		}
		names = append(names, slotName(fx.opts.Folder, n))
		for at := int64(0); at < int64(len(data)); {
			h, size := readHeader(data[at:])
			if size > 0 {
				found = append(found, location{Header: h, slot: n, at: at, size: size})
			}
			at += max(size, sector)
		}
	}
	counts, ok := validBatches(found, nil)
	if !ok {
		fx.t.Fatal("the journal is damaged before any damage")
	}
	for _, l := range counts {
		var places []place
		b, _, _ := DecodeBatch(fx.disk.Contents(names[l.slot])[l.at:])
		n := headerBytes
		for _, u := range b.Updates {
			n += len(u.append(nil))
		}
		for k := range n {
			at := l.at + int64(k/chunk*sector)
			if k%chunk == 0 {
				places = append(places, place{names[l.slot], at}) // byte 0 holds the sector's type
			}
			places = append(places, place{names[l.slot], at + 1 + int64(k%chunk)})
		}
		batches = append(batches, places)
	}
	return batches
}

// TestDamage flips one bit at a time, and opens the journal. A flip in the last batch looks like a
// torn write, so only that batch is lost. A flip in an earlier batch that is still needed gives
// ErrDamaged. A flip anywhere else has no effect.
func TestDamage(t *testing.T) {
	for _, updates := range []int{6, 60} {
		fx, before, after := newWrittenJournal(t, updates)
		batches := fx.chain()
		if len(batches) < 5 {
			t.Fatalf("only %d batches count", len(batches))
		}
		counted := map[place]bool{}
		for n, places := range batches {
			for k, p := range places {
				counted[p] = true
				if k > headerBytes && k%29 != 0 && p.at%sector != 0 {
					continue
				}
				if n == len(batches)-1 {
					fx.openWithFlip(p, before, nil)
				} else {
					fx.openWithFlip(p, nil, ErrDamaged)
				}
			}
		}
		for name, data := range fx.disk.Snapshot() {
			for at := int64(0); at < int64(len(data)); at += 67 {
				if p := (place{name, at}); !counted[p] {
					fx.openWithFlip(p, after, nil)
				}
			}
		}
	}
}

// openWithFlip opens the journal with one bit flipped at p. Open must return wantErr, and if that
// is nil, the recovered state must match the given model.
func (fx *fixture) openWithFlip(p place, want model, wantErr error) {
	fx.t.Helper()
	whole := fx.disk
	defer func() { fx.disk = whole }()
	damaged := whole.Snapshot()
	damaged[p.name][p.at] ^= 1 << (p.at % 8)
	fx.disk = disktest.Of(damaged)
	err := fx.open()
	if !errors.Is(err, wantErr) {
		fx.t.Fatalf("flip at %v: %v, want %v", p, err, wantErr)
	}
	if err == nil {
		if d := want.findDifference(fx.j); d != "" {
			fx.t.Fatalf("flip at %v: %s", p, d)
		}
	}
}

// The needed batches can alternate between a file and a damaged copy of it. Such a journal must not open,
// because it would free one of the two files too early.
func TestDamagedCopyOfAFile(t *testing.T) {
	fx, _, after := newWrittenJournal(t, 60)
	whole, refused := fx.disk, 0
	for _, places := range fx.chain() {
		files := whole.Snapshot()
		damaged := slices.Clone(files[places[0].name])
		damaged[places[len(places)-1].at] ^= 1
		files[slotName(fx.opts.Folder, len(files))] = damaged
		fx.disk = disktest.Of(files)

		err := fx.open()
		if errors.Is(err, ErrDamaged) {
			refused++
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if d := after.findDifference(fx.j); d != "" {
			t.Errorf("with a copy of %s: %s", places[0].name, d)
		}
	}
	if refused == 0 {
		t.Error("no journal was refused")
	}
}

// If a read fails, or returns too few bytes, Open fails with an I/O error. It does not call the
// journal damaged.
func TestReadsFail(t *testing.T) {
	for _, short := range []bool{false, true} {
		failed := 0
		for n := 1; n < 12; n++ {
			fx, _, _ := newWrittenJournal(t, 20)
			reads := 0
			fx.disk.OnListed = func(entries []env.FileInfo) ([]env.FileInfo, error) {
				if reads++; reads == n {
					return entries, env.ErrIO
				}
				return entries, nil
			}
			fx.disk.OnLoaded = func(data []byte) ([]byte, error) {
				switch reads++; {
				case reads != n:
					return data, nil
				case short:
					return data[:len(data)-1], nil
				}
				return data, env.ErrIO
			}
			if err := fx.open(); errors.Is(err, env.ErrIO) {
				failed++
			} else if err != nil || reads >= n {
				t.Fatalf("read %d failed: %v", n, err)
			}
		}
		if failed < 5 {
			t.Fatalf("%d reads failed", failed)
		}
	}
}

// An idle journal writes one empty batch, whose header records that the batch before it was synced.
// So a flipped bit in that earlier batch is reported as damage, and not taken for a torn write.
func TestMarkProvesTheLastBatch(t *testing.T) {
	fx := newFixture(t, 4096, 3)
	fx.mustOpen()
	u := Update{Group: 1, Install: &Install{Replica: 1}}
	fx.sync(u)
	for range limits.DefaultNode().IdleFlushes {
		fx.j.Flush()
		fx.disk.Run()
	}
	writes := fx.disk.Writes
	for range 2 * limits.DefaultNode().IdleFlushes {
		fx.j.Flush()
		fx.disk.Run()
	}
	if writes != fx.disk.Writes {
		t.Fatal("an idle journal goes on writing")
	}
	fx.disk.Restart()
	batches := fx.chain()
	if len(batches) != 3 {
		t.Fatalf("%d batches, want the first, the update's and the mark", len(batches))
	}
	want := model{}
	want.apply(u)
	fx.openWithFlip(batches[2][20], want, nil)
	fx.openWithFlip(batches[1][20], nil, ErrDamaged)
}

// A client's record contains bytes that look like a journal batch, and a torn write loses the
// header of the real batch around them. readHeader must not accept the forged batch, however it is
// aligned to the sectors.
func TestForgedBatchInsideARecord(t *testing.T) {
	fx := newFixture(t, 1<<16, 3)
	fx.mustOpen()
	first := Update{Group: 1, Install: &Install{Replica: 1}, Hard: &HardState{Term: 1}}
	fx.sync(first)
	evil := Update{Group: 1, reset: true, Install: &Install{Replica: 9}}
	forged := seal(evil.append(emptyBatch(nil)), Header{Number: 2, Salt: 1 << 60, Start: 2, Synced: 1, Oldest: 1})
	var data []byte
	for range 64 {
		data = append(data, forged[:300]...)
		data = append(data, make([]byte, 211)...) // 300 + 211 = 511, a sector's payload
	}
	for pad := range sector {
		u := Update{Group: 1, Entries: []*raftpb.Entry{entry(1, 1, string(make([]byte, pad))+string(data))}}
		plain := u.append(emptyBatch(nil))
		out := seal(plain, Header{Number: 2, Salt: fx.j.salt, Start: 1, Synced: 1, Oldest: 1})
		torn := append(make([]byte, sector), out[sector:]...)
		for at := 0; at < len(torn); at += sector {
			if _, size := readHeader(torn[at:]); size != 0 {
				t.Fatalf("a forged batch at sector %d, pad %d, is taken for one", at/sector, pad)
			}
		}
	}
}

// TestJudge gives validBatches the batch headers found on a disk, and checks which batches it keeps
// or whether it reports damage. The five numbers of each batch are fields of Header.
func TestJudge(t *testing.T) {
	type b struct{ number, salt, start, synced, oldest uint64 }
	cases := []struct {
		name  string
		found []b
		want  string // "number/salt" of each valid batch, or "damaged"
		seen  []b    // batches known to be synced, because the previous file holds their header
	}{
		{"nothing", nil, "", nil},
		{"one run", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}}, "1/5 2/5", nil},
		{"a batch that matters is gone", []b{{2, 5, 1, 1, 1}}, "damaged", nil},
		{"a batch that matters no more is gone", []b{{2, 5, 1, 1, 2}}, "2/5", nil},
		{"a synced batch is gone", []b{{1, 5, 1, 0, 1}, {3, 5, 1, 2, 1}}, "damaged", nil},
		{"one that was not is the end", []b{{1, 5, 1, 0, 1}, {3, 5, 1, 1, 1}}, "1/5", nil},
		{"the end goes back to what mattered then", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}, {4, 5, 1, 2, 4}}, "1/5 2/5", nil},
		{"a new run goes on", []b{{1, 5, 1, 0, 1}, {2, 6, 2, 1, 1}}, "1/5 2/6", nil},
		{"a new run voids what stood there", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}, {3, 5, 1, 2, 1}, {2, 6, 2, 1, 1}}, "1/5 2/6", nil},
		{"what is void proves nothing", []b{{1, 5, 1, 0, 1}, {4, 5, 1, 3, 1}, {2, 6, 2, 1, 1}}, "1/5 2/6", nil},
		{"what is void does not stand in", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}, {3, 6, 2, 2, 1}}, "damaged", nil},
		{"two torn ends", []b{{1, 5, 1, 0, 1}, {2, 7, 2, 1, 1}, {3, 8, 3, 2, 1}}, "1/5 2/7 3/8", nil},
		{"a run between is void", []b{{1, 5, 1, 0, 1}, {2, 6, 2, 1, 1}, {3, 6, 2, 2, 1}, {2, 7, 2, 1, 1}}, "1/5 2/7", nil},
		{"a file that is gone was seen", []b{{1, 5, 1, 0, 1}}, "damaged", []b{{2, 5, 1, 2, 1}}},
		{"a file that was seen", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}, {3, 5, 1, 1, 1}}, "1/5 2/5 3/5", []b{{2, 5, 1, 2, 1}}},
		{"what was seen is void", []b{{1, 5, 1, 0, 1}, {2, 6, 2, 1, 1}}, "1/5 2/6", []b{{2, 5, 1, 2, 1}, {3, 5, 1, 3, 1}}},
		{"a new run was seen", []b{{1, 5, 1, 0, 1}, {2, 5, 1, 1, 1}}, "damaged", []b{{2, 6, 2, 2, 1}}},
		{"old contents of a recycled file", []b{{7, 5, 1, 6, 6}, {6, 5, 1, 5, 3}, {3, 4, 2, 2, 1}, {1, 4, 1, 0, 1}}, "6/5 7/5", nil},
	}
	for _, c := range cases {
		var found []location
		header := func(h b) Header {
			return Header{Number: h.number, Salt: h.salt, Start: h.start, Synced: h.synced, Oldest: h.oldest}
		}
		for _, h := range c.found {
			found = append(found, location{Header: header(h)})
		}
		var seen []Header
		for _, h := range c.seen {
			seen = append(seen, header(h))
		}
		got := "damaged"
		if chain, ok := validBatches(found, seen); ok {
			got = ""
			for k, l := range chain {
				if k > 0 {
					got += " "
				}
				got += fmt.Sprintf("%d/%d", l.Number, l.Salt)
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// Open fails if a journal file in use is missing, zeroed or truncated, or has another version of
// the format. It must fail, too, if all files are missing, instead of starting a new journal. Only
// the loss of a free file is harmless.
func TestLostFilesAreDamage(t *testing.T) {
	newest := func(fx *fixture) string { return fx.j.live[len(fx.j.live)-1].slot.name }
	edit := func(fx *fixture, do func([]byte), names ...string) {
		for _, name := range names {
			data := slices.Clone(fx.disk.Contents(name))
			do(data)
			fx.disk.Put(name, data)
		}
	}
	zero := func(data []byte) { clear(data) }
	for what, c := range map[string]struct {
		lose func(*fixture)
		want error
	}{
		"nothing":               {func(*fixture) {}, nil},
		"every file":            {func(fx *fixture) { fx.disk.Empty(fx.opts.Folder) }, ErrDamaged},
		"what is in every file": {func(fx *fixture) { edit(fx, zero, fx.disk.Names()...) }, ErrDamaged},
		"the newest file":       {func(fx *fixture) { fx.disk.Unlink(newest(fx)) }, ErrDamaged},
		"what is in the newest": {func(fx *fixture) { edit(fx, zero, newest(fx)) }, ErrDamaged},
		"the end of the newest": {func(fx *fixture) { fx.disk.Cut(newest(fx), fx.opts.FileBytes/2) }, ErrDamaged},
		"a file that is free":   {func(fx *fixture) { fx.disk.Unlink(fx.j.free[0].name) }, nil},
		"the version it can read": {func(fx *fixture) {
			edit(fx, func(data []byte) {
				for at := 0; at < len(data); at += sector {
					data[at+len(magic)] = '1'
				}
			}, fx.disk.Names()...)
		}, ErrVersion},
	} {
		fx, _, after := newWrittenJournal(t, 60)
		fx.opts.MustExist = true
		fx.mustOpen()
		u := Update{Group: 9, Install: &Install{Replica: 1}}
		after.apply(u)
		for range 2 { // the second batch records that the first was synced
			fx.sync(u)
			u = Update{Group: 9, Hard: &HardState{Term: 1}}
		}
		after.apply(u)
		c.lose(fx)
		fx.disk.Restart()
		before := len(fx.disk.Names())
		if err := fx.open(); !errors.Is(err, c.want) || (err == nil) != (c.want == nil) {
			t.Errorf("without %s it opens with %v, want %v", what, err, c.want)
		} else if err == nil && after.findDifference(fx.j) != "" {
			t.Errorf("without %s: %s", what, after.findDifference(fx.j))
		} else if err != nil && len(fx.disk.Names()) != before {
			t.Errorf("without %s: of %d files there are %d now", what, before, len(fx.disk.Names()))
		}
	}
}

// The disk lists no files although they exist. So Open tries to create a journal. That fails, and
// the existing files stay.
func TestFileInTheWayStays(t *testing.T) {
	fx := newFixture(t, 4096, 4)
	fx.mustOpen()
	fx.disk.Restart()
	fx.disk.OnListed = func([]env.FileInfo) ([]env.FileInfo, error) { return nil, nil }
	if err := fx.open(); !errors.Is(err, env.ErrExist) {
		t.Errorf("opens with %v", err)
	}
	fx.disk.Restart()
	fx.disk.OnListed = nil
	if names := len(fx.disk.Names()); names < minFiles {
		t.Errorf("%d files are left", names)
	}
	fx.mustOpen()
}
