package netsim

// Quality says how well a link works in one direction.
type Quality uint8

const (
	// Good: the link is no worse than one within a data center; see goodLink.
	Good Quality = iota
	// Poor: the link is slow, loses much, or flaps.
	Poor
	// Dead: the link carries nothing.
	Dead
)

// goodLink is the worst profile that counts as Good. Duplicates do no harm.
var goodLink = Profile{
	Latency: 2_000_000, Jitter: 2_000_000, Tail: 10_000, TailLimit: 50_000_000, BytesPerSecond: 1_000_000,
	Loss: 10_000, Damage: 1_000, Reorder: 20_000, ReorderLimit: 100_000_000, Break: 1_000,
}

// Quality returns the quality of a link under the faults in force. A flapping fault counts in both
// of its phases.
func (n *Network) Quality(from, to string) Quality {
	p, flaps := n.profile, false
	for i := range n.faults {
		switch f := &n.faults[i].fault; {
		case !f.selects(from, to):
		case f.Flap > 0:
			flaps = true
		case f.Cut:
			return Dead
		default:
			p.worsen(&f.Worse)
		}
	}
	g := &goodLink
	slow := p.Latency > g.Latency || p.Jitter > g.Jitter || p.Tail > g.Tail || p.TailLimit > g.TailLimit ||
		p.Reorder > g.Reorder || p.ReorderLimit > g.ReorderLimit || p.BytesPerSecond > 0 && p.BytesPerSecond < g.BytesPerSecond
	if flaps || slow || p.Loss > g.Loss || p.Damage > g.Damage || p.Break > g.Break {
		return Poor
	}
	return Good
}
