package nodetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

var fileDamages = []func(d *disk.Disk, file string){
	func(d *disk.Disk, file string) { d.LoseFile(file) },
	func(d *disk.Disk, file string) { d.Flip(file, 10, 0) },
	func(d *disk.Disk, file string) { d.Flip(file, 2000, 0) },
	func(d *disk.Disk, file string) { d.Cut(file, 2048) },
}

func (c *cluster) damageJournalOf(name env.Endpoint, damage func(*disk.Disk, string)) {
	d := c.Hosts[name].Disk
	for _, file := range d.Names() {
		if strings.HasPrefix(file, bootstrap.JournalFolder) {
			damage(d, file)
		}
	}
}

// The power fails after each event of the recovery in turn.
func TestRecoveryWithoutAJournalKeepsTheSegments(t *testing.T) {
	for kind, damage := range fileDamages {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			c := newFilledCluster(t, 50)
			c.killThree()
			c.damageJournalOf(survivor, damage)
			for events, ended := 1, false; !ended; events++ {
				plan, _ := c.planRecovery(survivor)
				if log := plan.Partitions[0].Log; !log.LostTail || log.End != 50 {
					t.Fatalf("after %d events the log is %+v", events, log)
				}
				ended = c.applyRecovery(survivor, plan, events)
			}
			c.recoverFrom(survivor)
			c.expectRegrown(0, 50)
			c.fill(1, three...)
			if got := c.valuesByOffset(0); len(got) != 51 {
				t.Errorf("the log has %d records", len(got))
			}
		})
	}
}

func TestLongerLogWinsWithoutItsJournal(t *testing.T) {
	c := newFilledCluster(t, 3)
	c.Hosts[three[0]].Kill()
	c.fill(40, three[1:]...)
	c.Run(env.Second)
	c.killThree()
	c.damageJournalOf(survivor, fileDamages[0])
	c.recoverFrom(three[:2]...)
	c.expectRegrown(0, 43)
}

func TestOldTermEndsWhereTheRecoveryCutTheLog(t *testing.T) {
	c := newFilledCluster(t, 3)
	c.Hosts[survivor].Kill()
	c.fill(4, three[0], three[2])
	list := func(spec api.OffsetSpec, term uint64) *api.ListOffsetsResponse {
		return c.ok(func() *api.Request {
			return api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: spec, Term: term, WithTerm: true})
		}, three...).GetListOffsets()
	}
	first, last := list(api.OffsetSpec_EARLIEST, 0).GetOffsetTerm(), list(api.OffsetSpec_LATEST, 0).GetOffsetTerm()
	c.recoverFrom(survivor)
	c.fill(9, three...)
	if start, end := list(api.OffsetSpec_EARLIEST, 0), list(api.OffsetSpec_END_OF_TERM, last); first == 0 || start.GetOffsetTerm() != first || end.GetOffset() != 3 {
		t.Errorf("the log of the terms %d to %d now starts with %v, and they end with %v", first, last, start, end)
	}
}

// damageBatchWith destroys the last batch that has a text, in each file of the survivor's journal.
func (c *cluster) damageBatchWith(text string) {
	c.damageJournalOf(survivor, func(d *disk.Disk, file string) {
		if at := bytes.LastIndex(d.Platter(file), []byte(text)); at >= 0 {
			d.Flip(file, int64(at), 0)
		}
	})
}

// Only the journal has the last three records, and the first of them is an extent. The power fails
// throughout the recovery.
func TestRecoveryKeepsTheIntactEntriesOfADamagedJournal(t *testing.T) {
	for _, rebuilt := range []bool{false, true} {
		for _, damage := range []struct {
			batch  string
			extent bool
			end    api.Offset
		}{{"applied", true, 42}, {"second last", false, 43}, {"applied", false, 45}} {
			c, want := newFilledCluster(t, 40), damage.end
			large := strings.Repeat("y", 200<<10)
			write := func(value string) {
				c.post(survivor, produce("t", 0, records(t, batch.NoProducer, value)))
				c.Run(50 * env.Millisecond)
			}
			c.elect(c.nodeAt(survivor, three...), three...)
			write(large) // converts the journal
			c.Run(5 * env.Second)
			write("applied")
			c.Hosts[three[0]].Kill()
			c.Hosts[three[2]].Kill()
			write(large)
			write("second last")
			write("the end")
			c.Run(env.Second)
			c.killThree()
			d, files := c.Hosts[survivor].Disk, c.syncedSegments(survivor, "1")
			if damage.extent {
				d.Flip(newest(files), 100<<10, 0)
			}
			if c.damageBatchWith(damage.batch); rebuilt {
				d.Flip(files[1], 10, 0) // a state frame
			}
			for events, ended := 1, false; !ended; events += 1 + events/16 {
				plan, _ := c.planRecovery(survivor)
				if log := plan.Partitions[0].Log; !log.LostTail || log.Rebuilt != rebuilt || log.End != want {
					t.Fatalf("after %d events the log is %+v, want the end at %d", events, log, want)
				}
				ended = c.applyRecovery(survivor, plan, events)
			}
			c.recoverFrom(survivor)
			c.expectRegrown(0, want)
			if got := c.valuesByOffset(41); want > 42 && got[42] != large || want > 44 && got[44] != "the end" {
				t.Errorf("the log ends with %.20v", got)
			}
		}
	}
}

// The disk gets more space after each failure. With a quota, it reports space that it does not have.
func TestRebuildOnAFullDiskLosesNothing(t *testing.T) {
	for _, quota := range []bool{false, true} {
		c := newFilledCluster(t, 60)
		before, d := c.valuesByOffset(0), c.Hosts[survivor].Disk
		c.killThree()
		d.Flip(c.syncedSegments(survivor, "1")[1], 2000, 0)
		for free, failure := int64(0), env.ErrNoSpace; failure != nil; free += 3000 + free/8 {
			plan, stage := c.planRecovery(survivor)
			if !quota && stage != recovery.Untouched {
				t.Fatalf("with less than %d bytes, the folder was changed: %v", free, failure)
			}
			if d.LimitFree(free); quota {
				d.HideLimit()
			}
			ended := c.runOffline(survivor, -1, func(w broker.World, done func(error)) env.Process {
				return recovery.Apply(recoveryOptions, w, plan, func(err error) {
					failure = err
					done(nil)
				})
			})
			if !ended || (failure != nil || free == 0) && !strings.Contains(fmt.Sprint(failure), "free some space") {
				t.Fatalf("with %d bytes: %v", free, failure)
			}
			c.Hosts[survivor].Kill()
		}
		d.LimitFree(-1)
		if lost := c.expectAllButLost(c.recoverFrom(survivor).Partitions[0], before); len(lost) != 1 {
			t.Errorf("%d records are lost", len(lost))
		}
	}
}

// Each write of the recovery fails in turn. The journal reports some errors while other calls are under way.
func TestFailedRecoveryGoesNoFurther(t *testing.T) {
	// Which disk calls overlap depends on the number of earlier ones.
	for records := 1; records <= 8; records++ {
		failEachWriteOfARecovery(t, records)
	}
}

func failEachWriteOfARecovery(t *testing.T, records int) {
	for fails, ended := 1, false; !ended; fails++ {
		c := newFilledCluster(t, records)
		c.killThree()
		plan, _ := c.planRecovery(survivor)
		c.StopOracle("the majority is lost")
		var failure error
		calls := 0
		c.called = func(op disk.Operation) {
			if calls++; calls == fails {
				c.Hosts[survivor].Disk.FailWrite()
			}
			if failure != nil {
				t.Errorf("the recovery calls %v on %q after it has ended with: %v", op.Kind, op.Name, failure)
			}
		}
		c.runOffline(survivor, -1, func(w broker.World, done func(error)) env.Process {
			return recovery.Apply(recoveryOptions, w, plan, func(err error) {
				failure = err
				done(nil)
			})
		})
		c.Run(env.Second)
		if ended = calls < fails; fails == 1 && failure == nil {
			t.Fatal("the recovery has ignored a failed write")
		}
	}
}

// valuesByOffset reads the committed records of t/0 from an offset on.
func (c *cluster) valuesByOffset(at api.Offset) map[api.Offset]string {
	values := make(map[api.Offset]string)
	for before := at - 1; at > before; {
		before = at
		r := c.ok(func() *api.Request { return fetching(fetch("t", int64(at))) }, three...).GetFetch()
		for data, rest, err := batch.Next(r.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
			at = batch.End(data)
			if err := batch.Visit(data, batch.NewCodecs(), func(o api.Offset, r batch.Record) { values[o] = string(r.Value) }); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	return values
}

// expectAllButLost reads t/0 from a new replica. It must lack exactly the offsets that the plan names.
func (c *cluster) expectAllButLost(part recovery.Partition, before map[api.Offset]string) (lost []string) {
	c.t.Helper()
	c.expectRegrown(0, 0)
	c.elect(c.nodeAt(three[0], three...), three...)
	after := c.valuesByOffset(part.Log.Start)
	for o := range max(part.End, slices.Max(slices.Sorted(maps.Keys(before)))+1) {
		want := before[o]
		if slices.ContainsFunc(part.Lost, func(g partition.Gap) bool { return g.From <= o && o < g.To }) {
			lost, want = append(lost, want), ""
		} else if o >= part.End && part.Log.LostTail {
			want = ""
		}
		if after[o] != want {
			c.t.Fatalf("offset %d has %.20q, want %.20q; %v are lost of %+v", o, after[o], want, part.Lost, part.Log)
		}
	}
	cleaningCluster{c}.update("last=new")
	floor := c.lastLeap().To
	if got := c.valuesByOffset(part.End); len(got) != 1 || got[api.Offset(floor)] != "new" {
		c.t.Fatalf("from offset %d the log has %v", part.End, got)
	}
	c.expectFine()
	return lost
}

// damageDrawn damages two of the survivor's segments, and returns the data of the frames that it hit.
// The last synced frame is spared, because the offsets of the journal's entries depend on it.
func (c *cluster) damageDrawn(random *prng.Stream) (hit []byte) {
	d, files := c.Hosts[survivor].Disk, c.syncedSegments(survivor, "1")
	last := newest(files)
	random.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	for _, file := range files[:2] {
		whole := slices.Clone(d.Platter(file))
		starts := []int64{0}
		for _, rest, err := segment.DecodeFrame(1, whole); err == nil; _, rest, err = segment.DecodeFrame(1, rest) {
			starts = append(starts, int64(len(whole)-len(rest)))
		}
		n := random.Below(int64(len(starts) - 2))
		from, to := starts[n], starts[n+1]
		switch kind := random.Below(6); {
		case kind == 0 && file != last:
			d.LoseFile(file)
			from, to = 0, int64(len(whole))
		case kind == 1 && file != last:
			d.Cut(file, random.Between(from, to-1))
			to = int64(len(whole))
		case kind == 2:
			from, to = 0, starts[1]
			d.Flip(file, random.Below(to), 0)
		case kind == 3:
			d.Flip(file, from+random.Below(segment.FrameBytes(nil)), 0)
		case kind == 4 && file != last:
			const sectorBytes = 512
			d.BreakSector(file, from)
			sector := from - from%sectorBytes
			first, _ := slices.BinarySearch(starts, sector+1)
			end, _ := slices.BinarySearch(starts, min(sector+sectorBytes, int64(len(whole))))
			from, to = starts[first-1], starts[end]
		default:
			d.Flip(file, random.Between(from, to-1), 0)
		}
		hit = append(hit, whole[from:to]...)
	}
	return hit
}

func longValue(i int) string { return fmt.Sprintf("value-%d-%0300d", i, 0) }

func (c cleaningCluster) fillTable() {
	for i := 0; i < 180; i += 3 {
		c.update(fmt.Sprintf("k%d=%s k%d=%s k%d=%s", i, longValue(i), i+1, longValue(i+1), i+2, longValue(i+2)))
	}
}

var damagedTopics = []struct {
	name string
	fill func(cleaningCluster, *prng.Stream)
}{
	{"plain", func(c cleaningCluster, _ *prng.Stream) { c.fillTable() }},
	{"compacted", func(c cleaningCluster, _ *prng.Stream) {
		c.update("k0=old a=1 k7=old b=2")
		c.fillTable()
		c.setConfig("cleanup.policy", "compact")
		c.Run(150 * env.Second)
	}},
	{"mid-pass", func(c cleaningCluster, random *prng.Stream) {
		c.fillTable()
		c.elect(c.nodeAt(survivor, three...), three...)
		c.setConfig("cleanup.policy", "compact")
		for cursor, n := random.Between(40, 140), 0; c.status(survivor).GetPassOffset() < cursor; n++ {
			if c.Run(env.Second); n > 200 {
				c.t.Fatal("the pass does not advance")
			}
		}
	}},
	{"transactions", func(c cleaningCluster, random *prng.Stream) {
		writers := []*txWriter{c.newTxWriter("a", three...), c.newTxWriter("b", three...)}
		for i := range 130 {
			w := writers[random.Below(2)]
			if w.write(longValue(i)); random.Chance(1, 3) {
				w.end(random.Chance(1, 2))
			}
		}
		writers[0].write("committed")
		writers[1].write("aborted")
		writers[0].end(true)
		writers[1].end(false)
		writers[1].write("open")
	}},
}

func TestRecoveryLosesOnlyTheDestroyedBatches(t *testing.T) {
	for _, kind := range damagedTopics {
		for seed := range 12 {
			t.Run(fmt.Sprint(kind.name, "-", seed), func(t *testing.T) {
				c, random := newCleaningCluster(t), prng.New(uint64(seed)).Split(kind.name)
				kind.fill(c, random)
				c.Run(env.Second)
				before := c.valuesByOffset(0)
				c.killThree()
				hit := c.damageDrawn(random)
				if seed%4 == 3 {
					c.damageJournalOf(survivor, fileDamages[0])
				}
				for ended, events := seed%2 == 0, 1; !ended; events += 1 + int(random.Below(int64(events))) {
					plan, _ := c.planRecovery(survivor)
					ended = c.applyRecovery(survivor, plan, events)
				}
				plan := c.recoverFrom(survivor)
				part := plan.Partitions[slices.IndexFunc(plan.Partitions, func(p recovery.Partition) bool { return p.Name == "t/0" })]
				if last := slices.Max(slices.Sorted(maps.Keys(before))); part.End <= last {
					t.Errorf("the log lacks its end at %d: %+v", last, part.Log)
				}
				for _, value := range c.expectAllButLost(part, before) {
					if !bytes.Contains(hit, []byte(value)) {
						t.Errorf("%.20q is intact, but among the lost %v", value, part.Lost)
					}
				}
			})
		}
	}
}
