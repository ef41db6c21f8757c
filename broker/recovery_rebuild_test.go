package broker_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/broker/segment"
)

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
	if got := c.valuesByOffset(part.End); got[part.End] != "new" {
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
