package plan

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
)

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
		{`"faults": [`, `"overload": {"producers": 2}, "faults": [`, "link_rate 0"},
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

// The only node may stay on the older release. Then there is no upgrade to take back.
func TestOnlyNodeIsNotUpgraded(t *testing.T) {
	stays := 0
	for seed := range uint64(100) {
		g := newGenerator(seed)
		g.plan.Nodes = 1
		if (script{g}).rollingUpgrade(g.seed, quiet); !g.hasFault(Upgrade) {
			stays++
		}
	}
	if stays == 0 {
		t.Error("the node is always upgraded")
	}
}
