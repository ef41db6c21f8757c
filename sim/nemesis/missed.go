package nemesis

import "github.com/reprise-mq/reprise/sim/plan"

// WhyMissed says why the fault with an index in the plan has not fired. It returns "" if it has.
func (n *Nemesis) WhyMissed(index int) string {
	f, i := &n.run.Plan.Faults[index], n.latest[index]
	switch {
	case i == nil && f.Moment != plan.AtOnce:
		return "its moment did not come: " + f.Trigger()
	case i == nil:
		return "its time did not come"
	case i.fired:
		return ""
	case i.refusal != nil:
		return "the cluster could not afford the loss: " + i.refusal.Error()
	case f.Kind.HitsClient():
		return "the client was down or had finished"
	case i.node == nil:
		return "its target was down or did not exist"
	case f.Kind.Family() == "disk":
		return "its target was down or had no such data yet"
	case f.Kind.Family() == "membership":
		return "the nodes and replicas of that time did not allow this change"
	}
	return "its target was down or not ready for it"
}
