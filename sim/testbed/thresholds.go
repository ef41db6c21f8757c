package testbed

import (
	"reflect"

	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Tune sets each integer field of settings that the thresholds name. owner is the first part of the
// names, such as "node".
func Tune[Settings any](t plan.Thresholds, owner string, settings *Settings) {
	for field, value := range reflect.ValueOf(settings).Elem().Fields() {
		switch n, named := t[owner+"."+field.Name]; {
		case named && value.CanInt():
			value.SetInt(n)
		case named && value.CanUint():
			value.SetUint(uint64(n))
		}
	}
}

// NodeLimits returns the limits of all nodes of the run.
func (r *Run) NodeLimits() *limits.Node {
	l := limits.DefaultNode()
	if r.Plan.Overload.Used() {
		scaleDown(l)
	}
	Tune(r.Plan.Thresholds, "node", l)
	return l
}

// scaleDown shrinks the sizes on the data path as much as the links of an overload are slower than real ones.
// They are no thresholds of the plan, because the overload's judges would be wrong without them.
func scaleDown(l *limits.Node) {
	const factor = 64
	for _, size := range []*int{
		&l.MessageBytes, &l.InflightBytes, &l.UncommittedBytes, &l.PeerBatchBytes, &l.LargeEntryBytes, &l.LaneBytes,
		&l.TailBytes, &l.MinLoadBytes, &l.MaxLoadBytes, &l.SkippedBytes, &l.ReadingBytes,
	} {
		*size /= factor
	}
	l.WindowBytes /= factor / 2 // headers do not shrink, and a batch of one short record must count as small
}
