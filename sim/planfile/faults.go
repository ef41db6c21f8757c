package planfile

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
)

// badWeather is the default of Fault.Worse: 20 ms of latency and of jitter, and 5 % loss.
var badWeather = netsim.Profile{Latency: 20e6, Jitter: 20e6, Loss: 50_000}

// completeFaults gives each fault its defaults, and checks it by itself.
func (d *decoder) completeFaults() error {
	p, added := d.plan, 0
	if len(p.Faults) > maxFaults {
		return d.errorf("faults", "%d faults; at most %d are possible", len(p.Faults), maxFaults)
	}
	for i := range p.Faults {
		f, at := &p.Faults[i], path("faults").item(i)
		f.Number = i
		d.fillFault(f, at)
		d.fillTarget(f, at.field("target"))
		if err := d.checkFields(f, at); err != nil {
			return err
		}
		switch f.Kind {
		case plan.AddPartitions:
			added += int(f.Strength)
		case plan.Upgrade:
			fill(d, "config.older", &p.Config.Older, true)
		}
	}
	fill(d, "workload.added", &p.Workload.Added, added)
	return nil
}

func (d *decoder) fillFault(f *plan.Fault, at path) {
	row := faultkind.Of(f.Kind)
	fill(d, at.field("strength"), &f.Strength, row.Strength.Usual)
	if f.Kind == plan.Readdress && f.Inward { // a swap takes two
		fill(d, at.field("strength"), &f.Strength, 2)
	}
	f.OnlyClient = f.Kind.HitsClient() && f.Moment != plan.AtOnce && d.given(at.field("client"))
	if f.Moment == plan.AtOnce {
		fill(d, at.field("at"), &f.At, 5_000)
	}
	if row.Takes("for") && !f.Lasting {
		fill(d, at.field("for"), &f.Length, 5_000)
	}
	if row.Takes("lose") {
		fill(d, at.field("lose"), &f.Lose, max(0, 100-f.Mix))
		fill(d, at.field("tear"), &f.Tear, 50)
	}
	if row.Takes("worse") {
		fill(d, at.field("worse"), &f.Worse, badWeather)
	}
}

// fillTarget aims at the leader of the workload's first partition, unless the moment picks the node.
// A compacted topic takes the place of the workload's.
func (d *decoder) fillTarget(f *plan.Fault, at path) {
	t, hits := &f.Target, faultkind.Of(f.Kind).Hits
	partition := d.given(at.field("partition")) || d.given(at.field("topic"))
	switch {
	case f.All && f.Moment == plan.AtOnce:
	case t.Node != 0 || t.Role != "" || d.given(at) && !partition:
	case f.Kind == plan.BitFlip || f.Kind == plan.BadSector:
		t.Node = 1
	case hits == faultkind.Node && !f.Moment.Aimed() && f.Moment != plan.Voting && f.Moment != plan.Copying:
		t.Role = plan.Leader
	}
	inPartition := t.Role == plan.Leader || t.Role == plan.Follower || t.Role == "" && slices.Contains(raftMoments, f.Moment)
	if t.Topic == "" && (partition || inPartition || hits == faultkind.Partition || hits == faultkind.Topic) {
		t.Topic = d.plan.Workload.Topic
		if l := &d.plan.Pipeline; l.Compacts() && stepAdmits(l, f.Alias(), l.LastTopic()) {
			t.Topic = l.LastTopic()
		}
	}
	if t.Topic == api.GroupsTopic {
		shard := d.plan.KafkaCoordinator()
		if d.plan.Workload.Grouped() {
			shard = d.plan.Coordinator()
		} else if d.plan.Pipeline.Used() {
			shard = d.plan.TransactionCoordinator()
		}
		fill(d, at.field("partition"), &t.Partition, shard.Partition)
	}
}

// raftMoments wait for a message of the target's raft group, and hit its sender.
var raftMoments = []plan.Moment{plan.Proposing, plan.Asking, plan.Voting, plan.Elected}

// checkFields refuses values that are out of range, and fields that the fault would ignore.
func (d *decoder) checkFields(f *plan.Fault, at path) error {
	row := faultkind.Of(f.Kind)
	if row.Name == "" {
		return d.blame(at.field("kind"), f.Check())
	}
	takes := fieldsTaken(f)
	for _, name := range namesOf(fieldsOf(reflect.TypeFor[plan.Fault]())) {
		if d.given(at.field(name)) && !slices.Contains(takes, name) {
			return d.errorf(at.field(name), "it has no effect here; this %s takes %s", f.Kind, strings.Join(takes, ", "))
		}
	}
	moment, role := plan.Fault{Kind: plan.Kill, Moment: f.Moment, Event: f.Event}, plan.Fault{Kind: plan.Kill, Target: f.Target}
	switch s := row.Strength; {
	case moment.Check() != nil:
		return d.blame(at.field("moment"), moment.Check())
	case role.Check() != nil:
		return d.blame(at.field("target.role"), role.Check())
	case !s.Has(f.Strength):
		return d.errorf(at.field("strength"), "for %s it is from %s to %s", f.Kind, s.Text(s.Low), s.Text(s.High))
	case row.Takes("for") && f.Length == 0 && !f.Lasting:
		return d.errorf(at.field("for"), "it must be above 0")
	case row.Takes("worse") && f.Worse == netsim.Profile{}:
		return d.errorf(at.field("worse"), "nothing gets worse; try {loss: 5%%}")
	case f.Lose > 100-f.Mix || f.Tear > 100:
		return d.errorf(at, "lose and mix are at most 100 together, and so is tear")
	}
	d.warn(d.idleField(f, at))
	return cmp.Or(d.blame(at, f.Check()), d.blame(at, checkConfig(f)))
}

// checkConfig refuses a config that every cluster would refuse.
func checkConfig(f *plan.Fault) error {
	q := api.NewRequest(f.Alteration())
	if f.Kind == plan.ClusterConfig {
		q = api.NewRequest(f.SettingsChange())
	}
	if _, err := meta.Encode(api.HighestLevel, meta.Tag{}, 0, q); err != nil && f.Name != "" {
		return errors.New(err.GetMessage())
	}
	return nil
}

// fieldsTaken lists the fields that a fault takes. A moment gives any fault a target, whose events count.
func fieldsTaken(f *plan.Fault) []string {
	row := faultkind.Of(f.Kind)
	names := append([]string{"kind", "at", "moment"}, strings.Fields(row.Fields)...)
	if f.Lasting {
		names = slices.DeleteFunc(names, func(name string) bool { return name == "for" })
	}
	if row.Hits != faultkind.Nothing && !f.All || f.Moment != plan.AtOnce {
		names = append(names, "target")
	}
	if row.HasStrength() {
		names = append(names, "strength")
	}
	if f.Moment != plan.AtOnce {
		names = append(names, "event", "nth", "delay", "until")
	}
	return names
}
