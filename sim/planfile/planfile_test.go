package planfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/reprise-mq/reprise/sim/plan"
)

func mustRead(t *testing.T, text string) *File {
	t.Helper()
	f, err := Read(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	return f
}

func TestSpellingsOfOnePlan(t *testing.T) {
	const text = "nodes: 3\nfaults:\n  - {kind: isolate, at: 5s, for: 10s, target: leader}\n"
	want := mustRead(t, text).Plan(2)
	cut := plan.Fault{Kind: plan.Isolate, At: 5_000, Length: 10_000, Target: plan.Target{Role: plan.Leader, Topic: "log"}}
	if want.Faults[0] != cut || want.Safety != 25_000 || len(want.Operations) != 1250 {
		t.Fatalf("%+v in %d ms with %d operations", want.Faults, want.Safety, len(want.Operations))
	}
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+text)))
	for _, other := range []string{
		"\ufeff" + text, string(wide), strings.ReplaceAll(text, "\n", "\r\n"), "---\nseed: 9 # replaced\n" + text,
		"{\n\t\"nodes\":3.0,\n\t\"faults\":[{\"for\":\"10s\",\"kind\":\"isolate\"}]\n}",
		"nodes: &n 3\nworkload: log\nfaults: [{kind: isolate, for: 10000ms, target: {partition: &z 0, nth: *z}}]",
		strings.ReplaceAll(text, " ", "\u00a0"), "\u200b" + text, "```yaml\n" + text + "```", strings.ReplaceAll("// a cut\n"+text, "\n", "\r"),
		string(plan.Encode(want)), "// saved\n" + strings.ReplaceAll(string(plan.Encode(want)), " ", "\u00a0"),
	} {
		if !reflect.DeepEqual(mustRead(t, other).Plan(2), want) {
			t.Errorf("another plan: %.200q", other)
		}
	}
}

func TestUnits(t *testing.T) {
	p := mustRead(t, `
config: {late: 1ms, network: {loss: 2.5%, latency: 3us}}
thresholds: {client.Linger: 5ms, node.Reads: 4}
faults: [{strength: 2s, kind: wall-jump}]`).Plan(1)
	got := fmt.Sprint(p.Config.LateMicros, p.Config.Network.Loss, int64(p.Config.Network.Latency), p.Thresholds, p.Faults[0].Strength)
	if want := "1000 25000 3000 map[client.Linger:5000000 node.Reads:4] 2000"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestShorthands(t *testing.T) {
	for _, pair := range [][2]string{
		{"kafka: {clients: [c2]}\noperations: [{do: poll, client: c3}]", "kafka: {clients: [1]}\noperations: [{do: poll, client: 2}]"},
		{"faults: [{kind: cut-client, client: r1}]\nworkload: transactions", "faults: [{kind: cut-client, client: 9}]\nworkload: transactions"},
		{"faults: [{kind: crash, tear: 80}]", "faults: [{kind: crash, lose: 100, mix: 0, tear: 80}]"},
		{"faults: [{kind: new-address, inward: true}]", "faults: [{kind: new-address, inward: true, strength: 2}]"},
	} {
		if !reflect.DeepEqual(mustRead(t, pair[0]).Plan(1), mustRead(t, pair[1]).Plan(1)) {
			t.Errorf("%q differs from %q", pair[0], pair[1])
		}
	}
}

var refusals = [][2]string{
	{"# nothing", "empty"},
	{"pipeline: {steps: []}", "from 1 to 16 steps"},
	{"pipeline: {steps: [{}, {kafka: 3}]}", "step 1: kafka 3"},
	{"pipeline: {compaction: {keys: 0}}", "compaction with 0 keys"},
	{"pipeline: {compaction: {policy: shrink}}", "there is no policy"},
	{"pipeline: {compaction: {min_lag: 2s, max_lag: 1s}}", "below the min_lag"},
	{"faults: [delete-group]", "workload: transactions"},
	{"\x89PNG\x00", "not text"},
	{"nodes: 3\nfaults: [", "line 2"},
	{"nodes: 3\n---\nnodes: 5", "line 2: a second document"},
	{"nodes: 3\nnodes: 5", `line 2: "nodes" is given twice`},
	{"seed: 1\nknots: 3", `line 2: the plan: there is no field "knots"; the fields are seed, nodes`},
	{"seed: 1\nnodes: 10", "line 2: nodes: 10 nodes; from 1 to 9"},
	{"nodes:", "missing"},
	{"nodes: 1e999999999", "whole number"},
	{"nodes: 18446744073709551615", "too large"},
	{"length: 24h", "workload.ops"},
	{"config: {segment_bytes: 1}", "at least 4096"},
	{"replicas: 5", "as many nodes"},
	{"workload: {clients: 1e9}", "workload.clients"},
	{"workload: {members: 2}", "kind group"},
	{"workload: sung", `"sung"; there are log`},
	{"kafka: {clients: [4]}", "the last client"},
	{"config: {network: {loss: 5}}", "such as 2.5%"},
	{"thresholds: {x: 1}", `no threshold "x"`},
	{"operations: [{do: sing}]", `operations[0]: there is no action "sing"`},
	{"faults: [[kill]]", "fields are needed"},
	{"faults: &a [*a]", "200000 values"},
	{"&a {*a : 1}", "200000 values"},
	{"seed: 1\n<<: 3", "line 2: expected NAME: VALUE"},
	{"<<: {knots: 3}", `no field "knots"`},
	{"seed: &a 10\nnodes: *a", "line 2: nodes"},
	{"faults: [boom]", `faults[0].kind: there is no kind "boom"; the kinds are [crash`},
	{"faults:\n- kind: kill\n  target: lead", `line 3: faults[0].target: there is no target "lead"; the targets are leader`},
	{"faults:\n- kind: kill\n  moment: soon", `line 3: faults[0].moment: there is no moment "soon"; the moments are [syncing`},
	{"faults: [{kind: kill, target: {role: lead}}]", `no role "lead"`},
	{"faults: [{kind: kill, target: n7}]", "no node n7"},
	{"faults: [{kind: kill, target: n4}, {kind: join, at: 6s}]", "no node n4 at 5s"},
	{"faults: [{kind: kill, target: {partition: 4}}]", "no partition 4"},
	{"faults: [{kind: kill, target: {topic: x}}]", `no topic "x"`},
	{"faults: [{kind: kill, target: {role: follower, nth: 2}}]", "no follower 2"},
	{"faults: [{kind: kill, target: coordinator}]", "no coordinator"},
	{"faults: [{kind: kill, target: n1, moment: elected}]", "picks the node"},
	{"faults: [{kind: elect, target: n1}]", "whole partition"},
	{"faults: [{kind: kill, at: 5}]", "such as 5s"},
	{"faults: [{kind: kill, strength: 5}]", "no effect"},
	{"faults: [{kind: flap, strength: 1e12}]", "from 2 to 1000"},
	{"faults: [{kind: crash-client, client: 5}]", "no client 5"},
	{"length: 5s\nfaults: [kill]", "line 2: faults[0].at: kill can never fire"},
	{"faults: [{kind: crash-client, client: k1}]", `no client "k1" here; there are c1 to c5`},
	{"workload: group\noperations: [{do: poll, client: m1}]", `no client "m1" here`},
	{"kafka: {clients: [c5]}", "the last client"},
	{"workload: group\nfaults: [{kind: crash-client, client: c1, moment: beginning}]", "not for c1"},
	{"faults: [{at: 1s}]", "needs a kind"},
	{"faults: [set-config]", "give the name"},
	{"faults: [{kind: set-config, name: colour}]", `no config "colour"`},
	{"faults: [{kind: set-config, name: segment.ms, value: 5s}]", "milliseconds"},
	{"faults: [{kind: set-config, name: retention.ms, value: 5}]", "workload: retention"},
	{"faults: [{kind: set-config, name: replication.factor, value: 1}, lost-disk]", "3 replicas"},
	{"faults:\n\t- crash", "line 2 is indented with a tab"},
	{"faults: [“crash”]", "curly quote"},
	{"faults:\n  – crash", "typographic dash"},
	{"nodes：3", "not ASCII"},
	{"# it’s a:b\nfaults: [{kind:crash}]", "line 2 needs a space after each colon"},
	{"faults:\n  -crash", "space after its dash"},
	{"nodes = 3", `write "name: value"`},
	{"nodes: 3 // few", "does not begin with #"},
	{"faults: [{kind: crash at: 1s}]", "needs a comma"},
	{"faults:\n- kind: crash, at: 1s", "need braces"},
	{"nodes: 3\n faults: [crash]", "check the indentation"},
	{"faults: [ring]", "at least 4 nodes"},
	{"faults: [move]", "more nodes than replicas"},
	{"replicas: 2\nfaults: [lost-disk]", "3 replicas"},
}

func TestRefusals(t *testing.T) {
	for _, c := range append([][2]string{
		{strings.Repeat("#", maxWritten+1), "1 MiB"},
		{strings.Repeat("[", 100_000), "depth"},
		{"faults: [&a {kind: kill, at: 1s, for: 1s, target: n1}" + strings.Repeat(",*a", 50_000) + "]", "200000 values"},
		{strings.Replace(string(plan.Encode(mustRead(t, "faults: [kill]").Plan(1))), `"leader"`, `"lead"`, 1), `no role "lead"`},
	}, refusals...) {
		if _, err := Read(strings.NewReader(c[0])); !errors.Is(err, plan.ErrPlan) || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80q: %v, want %q in it", c[0], err, c[1])
		}
	}
}

// A mapping's own fields win over merged ones, and an earlier merge wins over a later one.
func TestMerges(t *testing.T) {
	got := Sketch(mustRead(t, "faults: [&a {kind: kill, at: 1s}, {<<: [*a, {kind: crash, for: 3s}], at: 2s}]").Plan(1))
	if want := Sketch(mustRead(t, "faults: [{kind: kill, at: 1s}, {kind: kill, at: 2s, for: 3s}]").Plan(1)); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// A sketch is a valid plan, and its own sketch.
func TestSketch(t *testing.T) {
	for seed := range uint64(36) { // seeds up to 20 have no registry
		text := Sketch(plan.Generate(seed))
		if again := Sketch(mustRead(t, text).Plan(seed)); again != text {
			t.Errorf("%s\nbecomes\n%s", text, again)
		}
	}
}

// A file that Read accepts gives a valid plan for any seed. No error has a terminal's escape character.
func FuzzRead(f *testing.F) {
	for _, text := range examples(f) {
		f.Add(text, uint64(2))
	}
	for _, c := range refusals {
		f.Add(c[0], uint64(3))
	}
	f.Fuzz(func(t *testing.T, text string, seed uint64) {
		file, err := Read(strings.NewReader(text))
		if err != nil {
			if strings.Contains(err.Error(), "\x1b") {
				t.Fatalf("%q", err)
			}
		} else if err := file.Plan(seed).Check(); err != nil {
			t.Fatal(err)
		}
	})
}

// Earlier releases accept these plans.
func TestFieldsWithoutEffectGetWarnings(t *testing.T) {
	for _, c := range [][2]string{
		{"faults: [{kind: crash-client, moment: sending, event: fetch, target: leader}]", "role leader has no effect"},
		{"faults: [{kind: kill, moment: sending, event: fetch, target: {partition: 1}}]", "partition alone has no effect"},
		{"faults: [{kind: crash-all, moment: mending, target: n2}]", "node has no effect"},
		{"faults: [{kind: elect, target: any}]", "whole partition"},
		{"faults: [{kind: crash, tear: 9}]", "tear: it has no effect without mix"},
		{"faults: [{kind: new-address, inward: true, strength: 1}]", "inward: it has no effect"},
		{"faults: [{kind: weather, worse: {reorder: 5%}}]", "without reorder_limit"},
	} {
		if got := strings.Join(mustRead(t, c[0]).Warnings, "\n"); !strings.Contains(got, c[1]) {
			t.Errorf("%s: warnings %q, want %q", c[0], got, c[1])
		}
	}
}
