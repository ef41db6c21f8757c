package planfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
)

// checkTargetFits refuses a target that contradicts itself, the kind or the moment.
func (f planned) checkTargetFits() error {
	t, m, hits := f.Target, f.Moment, faultkind.Of(f.Kind).Hits
	raft, onNode := slices.Contains(raftMoments, m), hits == faultkind.Node
	rots := f.Kind == plan.BitFlip || f.Kind == plan.BadSector
	switch {
	case t.Nth > 0 && t.Role != plan.Follower:
		return errors.New("nth is for the role follower")
	case (t.Role == plan.MetaLeader || t.Role == plan.Forwarder) && t.Topic != "":
		return fmt.Errorf("%s has no topic or partition", t.Role)
	case !onNode && m == plan.AtOnce && (t.Node != 0 || t.Role != "") || hits == faultkind.Topic && t.Partition != 0:
		return fmt.Errorf("%s acts on a whole %s; leave the target out, or give only its field %s", f.Kind, hits, hits)
	case raft && (t.Node != 0 || t.Role == plan.Follower), m == plan.Voting && t.Role == plan.Leader:
		return fmt.Errorf("the moment %s picks the node; leave the target out, or give only a partition", m)
	case m == plan.Copying && t.Node != 0:
		return fmt.Errorf("the moment %s picks the node; leave the target out", m)
	case onNode && t.Node != 0 && (t.Role != "" || t.Topic != "" && !rots && f.Kind != plan.Malformed) && !m.Aimed():
		return errors.New("give either a node, or a role and its partition")
	}
	return nil
}

// idleTarget names a part of the target that the fault ignores.
func (f planned) idleTarget() error {
	t, m, hits := f.Target, f.Moment, faultkind.Of(f.Kind).Hits
	raft, onNode := slices.Contains(raftMoments, m), hits == faultkind.Node
	rots := f.Kind == plan.BitFlip || f.Kind == plan.BadSector
	// Each part of a target selects what the fault hits, or whose events its moment counts.
	ofGroup := raft || m == plan.Tracing
	usesNode := onNode || m.Aimed() || m == plan.Syncing
	byNumber := rots || f.Kind == plan.LostMajority && t.Node != 0 || m == plan.Recovering
	usesRole := onNode && !byNumber || m == plan.Syncing || !onNode && ofGroup && t.Role != plan.Follower
	usesPartition := t.Role != "" || ofGroup || hits == faultkind.Partition || hits == faultkind.Topic || rots || f.Kind == plan.Malformed
	switch {
	case t.Node != 0 && !usesNode:
		return fmt.Errorf("a node has no effect on %s at the moment %s", f.Kind, m)
	case t.Role != "" && !usesRole:
		return fmt.Errorf("the role %s has no effect on %s at the moment %s", t.Role, f.Kind, m)
	case t.Topic != "" && !usesPartition:
		return fmt.Errorf("a partition alone has no effect on %s at the moment %s, which counts the events of all partitions", f.Kind, m)
	}
	return nil
}

// idleField names a field that has no effect because of another one.
func (d *decoder) idleField(f *plan.Fault, at path) error {
	worse, usual, hits := f.Worse, d.plan.Config.Network, faultkind.Of(f.Kind).Hits
	onlyNode := f.Moment == plan.AtOnce && !d.given(at.field("target.topic")) && !d.given(at.field("target.partition"))
	for _, c := range []struct {
		field   string
		ignored bool
		why     string
	}{
		{"at", f.At > 0 && f.Moment == plan.Recovering, "with the moment recovering"},
		{"target", onlyNode && (hits == faultkind.Partition || hits == faultkind.Topic), "on a whole " + string(hits)},
		{"tear", f.Tear > 0 && f.Mix == 0, "without mix, because files keep all their unsynced writes or none"},
		{"inward", f.Inward && f.Kind == plan.CutPair && !f.OneWay, "without one_way"},
		{"inward", f.Inward && f.Kind == plan.Readdress && f.Strength < 2, "without a strength of at least 2 nodes that swap addresses"},
		{"worse.tail", worse.Tail > 0 && max(worse.TailLimit, usual.TailLimit) == 0, "without tail_limit"},
		{"worse.reorder", worse.Reorder > 0 && max(worse.ReorderLimit, usual.ReorderLimit) == 0, "without reorder_limit"},
		{"worse.half_open", worse.HalfOpen > 0 && max(worse.HalfOpenLimit, usual.HalfOpenLimit) == 0, "without half_open_limit"},
		{"worse.tail_limit", worse.TailLimit > 0 && max(worse.Tail, usual.Tail) == 0, "without tail"},
		{"worse.reorder_limit", worse.ReorderLimit > 0 && max(worse.Reorder, usual.Reorder, worse.Duplicate, usual.Duplicate) == 0, "without reorder or duplicate"},
		{"worse.half_open_limit", worse.HalfOpenLimit > 0 && max(worse.HalfOpen, usual.HalfOpen) == 0, "without half_open"},
	} {
		if c.ignored && d.given(at.field(c.field)) {
			return d.errorf(at.field(c.field), "it has no effect %s", c.why)
		}
	}
	return nil
}

// warn notes a field without effect, unless err is nil. Released plans have such fields, and must still run.
func (d *decoder) warn(err error) {
	if err != nil {
		d.warnings = append(d.warnings, err.Error())
	}
}
