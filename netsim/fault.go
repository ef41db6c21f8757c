package netsim

import (
	"fmt"
	"slices"
)

// Fault describes a condition that cuts links or makes them worse.
type Fault struct {
	// Sides are groups of endpoints that the fault separates. An endpoint may be on several sides:
	// {a, b} and {b, c} separate a from c, and both still reach b. Endpoints on no side are not
	// affected. Without sides, the fault affects every link.
	Sides [][]string `json:"sides,omitempty"`
	// OneWay: the fault affects only messages from Sides[i] to Sides[j] with i < j. An endpoint on
	// several sides counts as being on the first of them.
	OneWay bool `json:"one_way,omitempty"`
	// Flap, if above 0, makes the fault come and go: it is present for this time, then absent for
	// as long, and so on.
	Flap Time `json:"flap,omitempty"`
	// Cut: the links carry nothing.
	Cut bool `json:"cut,omitempty"`
	// Worse makes the links worse than the network's own profile. Latencies and chances are summed.
	// For a limit such as TailLimit, the greatest value applies, and for the bandwidth the lowest.
	Worse Profile `json:"worse,omitzero"`
}

// Isolate returns the Sides of a fault that affects every link between a node and the others.
func Isolate(node string, others []string) [][]string {
	return [][]string{{node}, slices.Clone(others)}
}

// Bridge returns the Sides of a fault that separates left from right. Both still reach the middle.
func Bridge(middle string, left, right []string) [][]string {
	return [][]string{append(slices.Clone(left), middle), append(slices.Clone(right), middle)}
}

// Ring returns the Sides of a fault that lets each node reach only its two neighbours. With fewer
// than four nodes, this separates nobody.
func Ring(nodes []string) [][]string {
	sides := make([][]string, len(nodes))
	for i := range nodes {
		sides[i] = []string{nodes[i], nodes[(i+1)%len(nodes)]}
	}
	return sides
}

// inForce is a fault that has started and not yet ended, with the time of its start.
type inForce struct {
	id    int
	since Time
	fault Fault
}

// Check returns an error if a value is out of range. The check is needed because users may write
// faults by hand.
func (f *Fault) Check() error {
	if f.Flap < 0 || f.Flap > maxTime {
		return fmt.Errorf("network fault: flap is %d ns; it is from 0 to an hour", f.Flap)
	}
	if len(f.Sides) == 1 {
		return fmt.Errorf("network fault: one side; name two or more, or none for every link")
	}
	return f.Worse.Check()
}

// Start begins a fault. No other fault in force may have the same id. Start panics if the fault
// does not pass its Check.
func (n *Network) Start(now Time, id int, fault Fault) {
	must(fault.Check())
	for _, f := range n.faults {
		if f.id == id {
			panic(fmt.Sprintf("netsim: fault %d is in force already", id))
		}
	}
	n.faults = append(n.faults, inForce{id, now, fault})
}

// Heal ends a fault. An id that is not in force is ignored.
func (n *Network) Heal(id int) {
	n.faults = slices.DeleteFunc(n.faults, func(f inForce) bool { return f.id == id })
}

// Cut reports whether a fault would drop a message sent now, in the given direction only. A
// connection breaks if either direction is cut. To find broken connections, call Cut for both
// directions after each Start, and at each time that NextFlap returns.
func (n *Network) Cut(now Time, from, to string) bool {
	_, cut := n.conditions(now, from, to)
	return cut
}

// NextFlap returns the next time after now at which a flapping fault comes or goes. ok is false if
// no fault is flapping.
func (n *Network) NextFlap(now Time) (at Time, ok bool) {
	for _, f := range n.faults {
		if f.fault.Flap == 0 {
			continue
		}
		next := f.since + ((now-f.since)/f.fault.Flap+1)*f.fault.Flap
		if !ok || next < at {
			at, ok = next, true
		}
	}
	return at, ok
}

// conditions returns a link's current latency, loss and other properties, with all active faults
// applied. It also reports whether a fault cuts the link.
func (n *Network) conditions(now Time, from, to string) (p Profile, cut bool) {
	p = n.profile
	for i := range n.faults {
		f := &n.faults[i]
		if f.isActive(now) && f.fault.selects(from, to) {
			p.worsen(&f.fault.Worse)
			cut = cut || f.fault.Cut
		}
	}
	return p, cut
}

func (f *inForce) isActive(now Time) bool {
	return f.fault.Flap == 0 || (now-f.since)/f.fault.Flap%2 == 0
}

func (f *Fault) selects(from, to string) bool {
	if len(f.Sides) == 0 {
		return true
	}
	firstFrom, firstTo := -1, -1
	for i, side := range f.Sides {
		hasFrom, hasTo := slices.Contains(side, from), slices.Contains(side, to)
		if hasFrom && hasTo {
			return false
		}
		if hasFrom && firstFrom < 0 {
			firstFrom = i
		}
		if hasTo && firstTo < 0 {
			firstTo = i
		}
	}
	if firstFrom < 0 || firstTo < 0 {
		return false
	}
	return !f.OneWay || firstFrom < firstTo
}
