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
	Tune(r.Plan.Thresholds, "node", l)
	return l
}
