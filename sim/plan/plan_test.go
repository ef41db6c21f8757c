package plan

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Each kind of fault occurs in many seeds. No plan has a fault from a family (disk, network and so
// on) that it has disabled. At least one seed in ten has no faults but administrative operations.
func TestSwarm(t *testing.T) {
	const seeds = 400
	planned := make(map[Kind]int)
	quietSeeds, direct, quiescing := 0, 0, 0
	for seed := range uint64(seeds) {
		p := Generate(seed)
		if err := p.check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		on := map[string]bool{
			"process": p.Families.Process, "disk": p.Families.Disk,
			"network": p.Families.Network, "membership": p.Families.Membership,
			"clock": p.Families.Clock, "load": p.Families.Load,
			"groups": p.Workload.Grouped() || p.Pipeline.Used(),
			"topics": p.Workload.Retains() || p.Pipeline.Compacts(),
		}
		if p.Config.DirectBytes > 0 {
			direct++
		}
		if p.Config.Quiesce {
			quiescing++
		}
		here := make(map[Kind]bool)
		for i, f := range p.Faults {
			if !on[f.Kind.Family()] {
				t.Errorf("seed %d: a %s, and family %s is off", seed, f.Kind, f.Kind.Family())
			}
			if f.At+f.Length > p.Safety || i > 0 && f.At < p.Faults[i-1].At {
				t.Errorf("seed %d: fault %d at %d for %d", seed, i, f.At, f.Length)
			}
			here[f.Kind] = true
		}
		for kind := range here {
			planned[kind]++
		}
		acts := func(f Fault) bool { return f.Kind.Family() == "topics" || f.Kind.Family() == "membership" }
		if f := p.Families; f == (Families{Membership: f.Membership}) && !slices.ContainsFunc(p.Faults, func(f Fault) bool { return !acts(f) }) {
			quietSeeds++
		}
	}
	for _, kind := range Kinds {
		least := seeds * 12 / 100
		switch kind {
		case Ring:
			least /= 4 // a ring needs five nodes
		case JournalRot, LostJournal:
			// A plan loses a node in one of three ways: by one of these two faults, or by losing
			// the disk.
			least = least * 2 / 3
		case LostDisk, SecondCluster:
			least /= 3 // half as frequent as the two above: a disk loss is either of these kinds
		case DropReplica, RenewReplica:
			least /= 3 // only by scenarios, and only in plans that damage no disk
		case RogueMember, SetOffsets, AbortTransactions, DeleteGroup, LateRequests, DeleteRetention, MinLag, MaxLag, DirtyRatio, RackLoss, SetRack, Rebalance:
			least /= 2 // these need a consumer group, a pipeline or racks
		case CutClient:
			least /= 3 // needs both a consumer group and network faults
		}
		if planned[kind] < least && kind != LostMajority { // only its scenario draws that
			t.Errorf("%s is planned in %d of %d seeds", kind, planned[kind], seeds)
		}
	}
	if quietSeeds < seeds/12 {
		t.Errorf("%d of %d seeds have no fault", quietSeeds, seeds)
	}
	if min(direct, quiescing) < seeds/6 || max(direct, quiescing) > seeds/2 {
		t.Errorf("of %d seeds, %d write directly and %d quiesce, want a sixth to a half each", seeds, direct, quiescing)
	}
}

func TestWrittenAndRead(t *testing.T) {
	for seed := range uint64(20) {
		p := Generate(seed)
		q, err := Decode(Encode(p))
		if err != nil || !reflect.DeepEqual(p, q) {
			t.Fatalf("seed %d: %v; it reads as another plan", seed, err)
		}
	}
}

func TestBadPlans(t *testing.T) {
	logged, err := GenerateWorkload("log", 1)
	if err != nil {
		t.Fatal(err)
	}
	good := string(Encode(logged))
	for _, c := range []struct{ old, new, want string }{
		{`"format": 1`, `"format": 7`, "format 7"},
		{`"clients": 5`, `"kind": "sung", "clients": 5`, "sung"},
		{`"copy_bytes"`, `"copy_rate": -1, "copy_bytes"`, "copy_rate -1"},
		{`"nodes": 3`, `"nodes": 0`, "0 nodes"},
		{`"safety_ms": 60000`, `"safety_ms": -1`, "safety_ms -1"},
		{`"seed": 1`, `"seed": "x"`, "seed"},
		{`"faults": [`, `"faults": [{"kind":"drift","strength":0},`, "strength 0"},
		{`"faults": [`, `"faults": [{"kind":"crash-loop","strength":101},`, "strength 101"},
		{`"faults": [`, `"faults": [{"kind":"bit-flip","strength":1,"target":{"role":"leader"}},`, "target.node"},
		{`"faults": [`, `"faults": [{"kind":"pause","target":{"role":"follower","nth":-1}},`, "not negative"},
		{`"do": "`, `"do": "sing-`, "sing-"},
		{`{`, `[`, ""},
		{`"nodes": 3`, `"knots": 3`, `line 1: "nodes" is missing`},
		{`"tick_ms"`, `"tick"`, `line 5: "tick_ms" is missing`},
		{`"seed": 1`, `"seed": 1.5`, `line 3: unexpected number 1.5 in "seed"`},
		{`"seed": 1`, `"seed": 1;`, "line 3: invalid character ';'"},
	} {
		_, err := Decode([]byte(strings.Replace(good, c.old, c.new, 1)))
		if !errors.Is(err, ErrPlan) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q in it", c.new, err, c.want)
		}
	}
}

// Read ignores unknown fields, and returns the name of each of them once.
func TestUnknownFields(t *testing.T) {
	want := Generate(3)
	text := strings.ReplaceAll(string(Encode(want)), `"at_ms"`, `"note": [{"by": "me"}], "at_ms"`)
	text = strings.Replace(text, `"seed": 3`, `"seed": 3.0, "Comment": "x"`, 1)
	got, unknown, err := Read(strings.NewReader("\ufeff" + text))
	if err != nil || !slices.Equal(unknown, []string{"Comment", "note"}) || !reflect.DeepEqual(got, want) {
		t.Errorf("unknown %q, %v", unknown, err)
	}
}

// Decode never panics, and a plan that it accepts is encoded and decoded unchanged.
func FuzzDecode(f *testing.F) {
	p := Generate(3)
	p.Operations, p.Faults = p.Operations[:3], p.Faults[:min(len(p.Faults), 5)]
	f.Add(Encode(p))
	f.Add([]byte(`{"format":1,"nodes":3,"faults":[{"kind":"crash","at_ms":5}]}`))
	f.Add([]byte("\ufeff" + `{"format":1.0,"nodes":3e0,"by":{"x":[]},"faults":null,"config":{}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := Decode(b)
		if err != nil {
			return
		}
		once := Encode(p)
		q, err := Decode(once)
		if err != nil || !bytes.Equal(once, Encode(q)) {
			t.Fatalf("written again it is another plan, %v:\n%s", err, once)
		}
	})
}

// Most standard plans are short, and a short one has at least as many faults a second as a long one.
func TestLengths(t *testing.T) {
	plans, faults := make(map[Milliseconds]int), make(map[Milliseconds]int)
	for seed := range uint64(400) {
		p := Generate(seed)
		if p.Pipeline.Used() {
			continue // it has few faults and listed operations on purpose
		}
		plans[p.Safety]++
		faults[p.Safety] += len(p.Faults)
		if last := Milliseconds(p.Operations[len(p.Operations)-1].At / 1_000_000); last > p.Safety || last < p.Safety-quiet {
			t.Errorf("seed %d: the last operation is at %d ms of %d", seed, last, p.Safety)
		}
	}
	if full := plans[FullLength]; full < 45 || full > 100 {
		t.Errorf("%d of 400 plans have the full length, want a quarter of those without a pipeline", full)
	}
	perMinute := func(l Milliseconds) int { return faults[l] * 60_000 / int(l) / plans[l] }
	for _, length := range lengths {
		if perMinute(length) < perMinute(FullLength) {
			t.Errorf("plans of %d ms have %d faults a minute, long ones %d", length, perMinute(length), perMinute(FullLength))
		}
	}
}

// This seed leaves its only node on the older release, so there is no upgrade to take back.
func TestOnlyNodeIsNotUpgraded(t *testing.T) {
	p := Generate(3975)
	if upgraded := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == Upgrade }); p.Nodes != 1 || !p.Config.Older || upgraded {
		t.Errorf("%d nodes, older %t, upgraded %t", p.Nodes, p.Config.Older, upgraded)
	}
}
