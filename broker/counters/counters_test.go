package counters

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// disk is a node's memory with a journal that names the run of each batch.
type disk struct {
	memory  Memory
	batches []Run
}

func (d disk) copied() disk {
	d.memory.Starts = slices.Clone(d.memory.Starts)
	d.batches = slices.Clone(d.batches)
	return d
}

// A node starts, writes, is copied, and goes back to copies. A counter is included exactly if the journal has its batch.
func TestIncludesFollowsTheJournal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := disk{batches: []Run{0}}
		var run Run
		var copies []disk
		var told []Counter
		start := func(*rapid.T) {
			run++
			d.memory.Start(Counter{run, uint64(len(d.batches))})
		}
		start(t)
		t.Repeat(map[string]func(*rapid.T){
			"start": start,
			"write": func(*rapid.T) {
				d.batches = append(d.batches, run)
				told = append(told, Counter{run, uint64(len(d.batches))})
			},
			"copy": func(*rapid.T) { copies = append(copies, d.copied()) },
			"go back": func(t *rapid.T) {
				if len(copies) > 0 {
					d = rapid.SampledFrom(copies).Draw(t, "copy").copied()
					start(t)
				}
			},
			"": func(t *rapid.T) {
				for _, c := range told {
					has := int(c.Synced) <= len(d.batches) && d.batches[c.Synced-1] == c.Run
					if got := d.memory.Includes(c, uint64(len(d.batches))); got != has && len(d.memory.Starts) < maxStarts {
						t.Fatalf("Includes(%v) is %t; the journal has the runs %v", c, got, d.batches)
					}
				}
			},
		})
	})
}

func TestForgottenRunIsIncluded(t *testing.T) {
	var m Memory
	for i := range 2 * maxStarts {
		m.Start(Counter{Run(i + 1), uint64(10 * i)})
	}
	if !m.Includes(Counter{1, 10}, 5000) || m.Includes(Counter{999, 1001}, 5000) {
		t.Error("a forgotten run must pass, and an unknown one that came further than the oldest start must not")
	}
}

func largest() Memory {
	m := Memory{Sequence: math.MaxUint64, Cluster: strings.Repeat("c", 64), OutdatedBy: math.MaxUint32}
	for i := range 2 * MaxPeers {
		m.Start(Counter{math.MaxUint32, math.MaxUint64})
		m.Note(math.MaxUint32-api.NodeID(i), Counter{math.MaxUint32, math.MaxUint64})
	}
	return m
}

func TestLargestMemoryFitsItsSlot(t *testing.T) {
	m := largest()
	if _, slot := m.Encode(); len(slot) > SlotBytes || len(m.Peers) <= meta.MaxNodes {
		t.Errorf("%d peers take %d bytes, and a slot has %d", len(m.Peers), len(slot), SlotBytes)
	}
}

func TestTornSaveLeavesTheEarlierOne(t *testing.T) {
	file := make([]byte, FileBytes)
	earlier := Memory{Sequence: 6, Cluster: "c", Synced: 9, Starts: []Counter{{1, 2}}, Peers: map[api.NodeID]Counter{2: {3, 4}}}
	later := largest()
	for _, m := range []Memory{earlier, later} {
		at, slot := m.Encode()
		copy(file[at:], slot)
		if got := Decode(file); !reflect.DeepEqual(got, m) {
			t.Fatalf("save %d is read as save %d", m.Sequence, got.Sequence)
		}
	}
	clear(file[SlotBytes+512:][:512])
	if got := Decode(file); !reflect.DeepEqual(got, earlier) {
		t.Errorf("after a torn save the file has %+v", got)
	}
}

func FuzzDecode(f *testing.F) {
	_, slot := (&Memory{Cluster: "c", Starts: []Counter{{1, 2}}, Peers: map[api.NodeID]Counter{2: {3, 4}}}).Encode()
	f.Add(slot)
	f.Fuzz(func(t *testing.T, file []byte) {
		m := Decode(file)
		if _, again := m.Encode(); !reflect.DeepEqual(Decode(again), m) {
			t.Errorf("%+v changes when it is saved", m)
		}
	})
}
