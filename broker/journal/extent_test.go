package journal

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// holder is a Holder whose syncs end when the test says so, or at once if prompt is set.
type holder struct {
	prompt bool
	syncs  []func(error)
}

func (h *holder) SyncAhead(done func(error)) {
	if h.prompt {
		done(nil)
		return
	}
	h.syncs = append(h.syncs, done)
}

// newConverted returns a journal that takes extents. Group 7 has a log that goes on at index 2.
func newConverted(t *testing.T) *fixture {
	fx := newFixture(t, 4096, 4)
	fx.mustOpen()
	fx.sync(Update{Group: 7, Install: &Install{Replica: 1, Folder: 1, Index: 1, Term: 1}})
	fx.convert()
	return fx
}

// convert writes batches until the journal takes extents.
func (fx *fixture) convert() {
	fx.t.Helper()
	for range 10 {
		if fx.j.RequestExtents(&holder{}) {
			return
		}
		fx.sync(Update{Group: 9, Install: &Install{Replica: 1}})
	}
	fx.t.Fatalf("the conversion does not end: state %d, %d live and %d free files", fx.j.conversion, len(fx.j.live), len(fx.j.free))
}

// direct returns an update with one entry of group 7 that was written directly.
func direct(index api.Index, h Holder) Update {
	const data = "written directly"
	return Update{
		Group: 7, Entries: []*raftpb.Entry{entry(index, 1, data)}, Holder: h,
		Extents: []Extent{{Index: index, Segment: 1, Position: int64(index) * 100, Length: int64(len(data)), Sum: 1 << 31}},
	}
}

func TestBatchWaitsForItsHolders(t *testing.T) {
	for _, failure := range []error{nil, env.ErrIO} {
		fx, h, synced := newConverted(t), &holder{}, 0
		writes := fx.disk.Writes
		fx.j.Append(direct(2, h), func() { synced++ })
		fx.j.Append(direct(3, h), func() { synced++ })
		fx.flushAll()
		if len(h.syncs) != 1 || fx.disk.Writes != writes {
			t.Fatalf("%d syncs of the holder, and %d writes before they end", len(h.syncs), fx.disk.Writes-writes)
		}
		h.syncs[0](failure)
		fx.flushAll()
		if (synced == 2) != (failure == nil) || !errors.Is(errors.Join(fx.fails...), failure) {
			t.Errorf("after a sync with the error %v, %d updates are synced, and the journal fails with %v", failure, synced, fx.fails)
		}
	}
}

func TestFewHoldersInABatch(t *testing.T) {
	fx := newConverted(t)
	var h *holder
	for k := range api.Index(limits.DefaultNode().Holders) {
		if h = (&holder{prompt: true}); !fx.j.RequestExtents(h) {
			t.Fatalf("holder %d is refused", k+1)
		}
		fx.j.Append(direct(2+k, h), func() {})
	}
	if fx.j.RequestExtents(&holder{}) || !fx.j.RequestExtents(h) {
		t.Error("a full batch must refuse a new holder, and only a new one")
	}
	fx.flushAll()
	if !fx.j.RequestExtents(&holder{}) {
		t.Error("the next batch refuses a holder")
	}
}

// Extents outlast restarts and the reuse of files, until their entries are replaced or covered by a
// checkpoint. The data itself is never in the journal.
func TestLifeOfExtents(t *testing.T) {
	fx, h := newConverted(t), &holder{prompt: true}
	for index := range api.Index(4) {
		fx.sync(direct(2+index, h))
	}
	fx.sync(Update{Group: 7, Checkpoint: &Checkpoint{Index: 2}})
	fx.sync(Update{Group: 7, Entries: []*raftpb.Entry{entry(5, 2, "inline")}})
	want := slices.Concat(direct(3, h).Extents, direct(4, h).Extents)
	for range 2 * fx.opts.Files { // each start opens a file
		fx.disk.LoseUnsynced()
		fx.mustOpen()
		fx.sync(Update{Group: 9, Install: &Install{Replica: 1}})
		i := fx.j.Image(7)
		if e := i.Entries(3, 6, 1000); !slices.Equal(i.Extents(), want) || e[0].Data != nil || string(e[2].Data) != "inline" {
			t.Fatalf("extents %v, entries %v", i.Extents(), e)
		}
	}
	for name, data := range fx.disk.Snapshot() {
		if strings.Contains(string(data), "written directly") {
			t.Errorf("%s has the data", name)
		}
	}
}

// countVersions counts the whole batches of each version in all files. An earlier release says
// "another version" only if it finds none of version 2.
func countVersions(d *disktest.Disk) (two, three int) {
	for _, data := range d.Snapshot() {
		for at := 0; at < len(data); at += sector {
			switch h, size := readHeader(data[at:]); {
			case size > 0 && h.WithExtents:
				three++
			case size > 0:
				two++
			}
		}
	}
	return two, three
}

// lastOfVersion2 reads the journal like a release that knows only version 2. It returns the number
// of the last batch that this release finds, and whether this release opens the journal.
func lastOfVersion2(fx *fixture) (last uint64, opens bool) {
	r := &recovery{}
	for _, name := range fx.disk.Names() {
		data := fx.disk.Contents(name)
		r.slots = append(r.slots, &slot{size: int64(len(data))})
		r.scanPiece(len(r.slots)-1, 0, data)
	}
	chain, whole := validBatches(slices.DeleteFunc(r.found, func(l location) bool { return l.WithExtents }), r.syncMarks)
	if !whole || len(chain) == 0 {
		return 0, false
	}
	return chain[len(chain)-1].Number, true
}

// The test interrupts a conversion to version 3 after each disk call, by a kill or a power failure.
// This release must then recover every synced update, and finish the conversion. An earlier release
// must either recover every acknowledged update, or refuse the journal.
func TestCrashAtEveryStepOfTheConversion(t *testing.T) {
	ends := []struct {
		how string
		end func(*disktest.Disk)
	}{
		{"exit", (*disktest.Disk).Restart}, {"kill", (*disktest.Disk).Kill}, {"all lost", (*disktest.Disk).LoseUnsynced},
		{"some kept", (*disktest.Disk).Crash}, {"other kept", (*disktest.Disk).Crash},
	}
	for i, e := range ends {
		for steps, finished := 0, false; !finished; steps++ {
			fx := newFixture(t, 4096, 4)
			fx.disk = disktest.New(uint64(steps*len(ends) + i))
			fx.mustOpen()
			fx.sync(Update{Group: 7, Install: &Install{Replica: 1, Folder: 1, Index: 1, Term: 1}})
			synced, lastSynced := api.Index(1), uint64(0)
			add := func() {
				index := fx.j.Image(7).Last() + 1
				fx.j.Append(Update{Group: 7, Entries: []*raftpb.Entry{entry(index, 1, "x")}}, func() { synced, lastSynced = index, fx.j.synced })
				fx.j.Flush()
			}
			for range 40 { // so that every file was used
				add()
				fx.disk.Run()
			}
			for range steps {
				finished = fx.j.RequestExtents(&holder{})
				add()
				fx.disk.Step()
			}
			e.end(fx.disk)
			if last, opens := lastOfVersion2(fx); opens && last < lastSynced {
				t.Fatalf("%s after %d steps: an earlier release opens the journal up to batch %d of %d", e.how, steps, last, lastSynced)
			}
			fx.opts.MustExist = true
			if err := fx.open(); err != nil || fx.j.Image(7).Last() < synced {
				t.Fatalf("%s after %d steps: %v, or entries up to %d are lost", e.how, steps, err, synced)
			}
			fx.convert()
			fx.disk.LoseUnsynced()
			if two, three := countVersions(fx.disk); two > 0 || three == 0 {
				t.Fatalf("%s after %d steps: %d batches of version 2 and %d of version 3 in the end", e.how, steps, two, three)
			}
		}
	}
}

func TestConversionWaitsForSpace(t *testing.T) {
	fx := newFixture(t, 4096, minFiles)
	fx.mustOpen()
	fx.room = 0
	for range 5 {
		if fx.j.RequestExtents(&holder{}) {
			t.Fatal("converted without a new file")
		}
		fx.sync(Update{Group: 9, Install: &Install{Replica: 1}})
	}
	fx.room = 1 << 20
	fx.convert()
	if len(fx.disk.Names()) != minFiles {
		t.Errorf("%d files are left", len(fx.disk.Names()))
	}
}

func TestVersionIsChecked(t *testing.T) {
	for _, withExtents := range []bool{false, true} {
		data := encode(Header{Number: 1, WithExtents: withExtents}, nil)
		data[len(magic)] ^= '2' ^ '3'
		if _, _, err := DecodeBatch(data); err == nil {
			t.Errorf("a batch is accepted although its magic was changed to %q", data[1:1+len(magic)])
		}
	}
}

func TestBatchLingersOnlyAfterSeveralOptionalWriters(t *testing.T) {
	for _, c := range []struct {
		name             string
		direct, optional bool
		holders          api.Index
		want             env.Time
	}{
		{"the disk is the limit", true, true, 2, 10 * env.Millisecond},
		{"it is not", false, true, 2, 0},
		{"large entries", true, false, 2, 0},
		{"one writer", true, true, 1, 0},
	} {
		fx := newConverted(t)
		var now, waited env.Time
		endWait := func() {}
		fx.j.opts.Now = func() env.Time { return now }
		fx.j.opts.After = func(wait env.Time, do func()) { waited, endWait = wait, do }
		fx.j.choice.direct = c.direct
		for k := range c.holders {
			u := direct(2+k, &holder{prompt: true})
			if c.optional {
				fx.j.PrefersExtents(len(u.Entries[0].GetData()), true)
			}
			fx.j.Append(u, func() {})
		}
		fx.j.Flush()
		now += 50 * env.Millisecond
		fx.disk.Run()

		synced := false
		fx.j.Append(direct(2+c.holders, &holder{prompt: true}), func() { synced = true })
		fx.flushAll()
		if waited != c.want || synced != (c.want == 0) {
			t.Errorf("%s: the next batch waits %v, want %v; synced: %v", c.name, waited, c.want, synced)
		}
		endWait()
		fx.flushAll()
		if !synced {
			t.Errorf("%s: the next batch is never synced", c.name)
		}
	}
}
