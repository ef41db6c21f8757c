package sim

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/planfile"
)

// The faults force rare paths of a keeper, and the saved history is judged as the run was.
func TestRegistry(t *testing.T) {
	t.Parallel()
	const text = `
length: 12s
workload: {clients: 1, partitions: 1, ops: 20}
registry: {keepers: 3, subjects: 2, pause: 30ms, delete_retention: 10ms}
faults:
  - {kind: pause-client, at: 1s, for: 5s, client: g3}
  - {kind: crash-client, at: 2s, for: 100ms, client: g2}
  - {kind: kill, at: 3s, for: 300ms, target: {role: leader, topic: _schemas}, moment: proposing}
  - {kind: crash-all, at: 7s, for: 4s}
`
	file, err := planfile.Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	r := Run(file.Plan(1), Options{})
	if r.Verdict != checker.Pass {
		t.Fatalf("%s: %v %+v %+v", r.Verdict, r.Reasons, r.Violation, r.Report.Anomalies)
	}
	for _, mark := range []string{"change has lost a race", "topic read again", "answered from an old state"} {
		if r.Counts.Marks["registry: "+mark] == 0 {
			t.Errorf("no keeper has the mark %q", mark)
		}
	}

	var saved bytes.Buffer
	if err := r.History.Write(&saved); err != nil {
		t.Fatal(err)
	}
	h, err := histories.Read(&saved)
	if err != nil {
		t.Fatal(err)
	}
	promises := checker.Check(h, nil, checker.Options{}).Promises
	if p := promises[len(promises)-1]; p.Name != checker.PromiseRegistered || p.State != checker.Kept || p.Occasions < 100 {
		t.Errorf("the saved history gives %+v", p)
	}
}
