package planfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
)

// sketchFaults is the most faults in a sketch.
const sketchFaults = 10

// Sketch writes a short plan in YAML for a person to edit. It has the shape and the workload of p, and
// up to ten of its faults, of different kinds. So it does not give the same run as p.
func Sketch(p *plan.Plan) string {
	w := &p.Workload
	text := fmt.Sprintf("seed: %d\nnodes: %d\nreplicas: %d\n", p.Seed, p.Nodes, p.ReplicationFactor())
	if len(p.Racks) > 0 {
		text += `racks: ["` + strings.Join(p.Racks, `", "`) + "\"]\n"
	}
	if p.Unrestricted {
		text += "unrestricted: true\n"
	}
	if p.LyingDisks {
		text += "lying_disks: true\n"
	}
	if r := &p.Registry; r.Used() {
		text += fmt.Sprintf("registry: {keepers: %d, subjects: %d}\n", r.Keepers, max(r.Subjects, 1))
	}
	text += fmt.Sprintf("workload: {kind: %s, clients: %d, partitions: %d}\nfaults:\n", cmp.Or(w.Kind, logWorkload), w.Clients, w.Partitions)
	var kinds []plan.Kind
	for _, f := range p.Faults {
		if len(kinds) == sketchFaults || f.Moment.Aimed() || slices.Contains(kinds, f.Kind) {
			continue
		}
		longer := text + "  - {" + sketchFault(p, &f) + "}\n"
		if _, err := Read(strings.NewReader(longer)); err == nil { // a seed also draws faults that cannot fire
			text, kinds = longer, append(kinds, f.Kind)
		}
	}
	if len(kinds) == 0 {
		text += "  # - {kind: crash, at: 5s, for: 10s, target: leader}\n"
	}
	return text
}

func sketchFault(p *plan.Plan, f *plan.Fault) string {
	row := faultkind.Of(f.Kind)
	text := fmt.Sprintf("kind: %s, at: %s", f.Kind, duration(f.At))
	if row.Takes("for") {
		text += ", for: " + duration(f.Length)
	}
	switch row.Hits {
	case faultkind.Node:
		text += ", target: " + sketchNode(p, f.Target)
	case faultkind.Partition:
		text += fmt.Sprintf(", target: {partition: %d}", f.Target.Partition)
	}
	if f.Name != "" {
		text += fmt.Sprintf(", name: %s, value: %q", f.Name, f.Value)
	}
	if f.Rack != "" {
		text += fmt.Sprintf(", rack: %q", f.Rack)
	}
	if row.Takes("client") {
		all := p.Clients()
		text += ", client: " + all[f.Client%len(all)].Name()
	}
	if row.HasStrength() {
		text += ", strength: " + row.Strength.Text(f.Strength)
	}
	return text
}

func sketchNode(p *plan.Plan, t plan.Target) string {
	switch {
	case t.Node != 0:
		return fmt.Sprintf("n%d", t.Node)
	case t.Role == "":
		return "any"
	case t.Topic == api.GroupsTopic:
		return "coordinator"
	case slices.Contains(p.Pipeline.Topics(), t.Topic), t.Topic == plan.SchemasTopic:
		return fmt.Sprintf("{role: %s, topic: %s, partition: %d}", t.Role, t.Topic, t.Partition)
	case t.Partition == 0 || t.Role == plan.MetaLeader:
		return string(t.Role)
	}
	return fmt.Sprintf("{role: %s, partition: %d}", t.Role, t.Partition)
}

func duration(t plan.Milliseconds) string { return (time.Duration(t) * time.Millisecond).String() }
