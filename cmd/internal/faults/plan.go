// Package faults does and undoes faults on a real cluster, at times and nodes that a seed draws. A fault is a
// pair of functions, or of a user's shell commands. The package judges nothing.
package faults

import (
	"cmp"
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

// Plan says which faults to inject.
type Plan struct {
	Faults []Fault
	// Warmup is added to the first pause.
	Warmup time.Duration
	// Pause is the time before each fault. The default is 1 to 3 s.
	Pause Span
	// Overlap lets faults overlap while together they hit at most so many nodes. A larger fault runs alone.
	Overlap int
	// NoWait lets a fault begin before the cluster has recovered from the last.
	NoWait bool
	// Timeout limits each call of Do and Undo. The default is a minute.
	Timeout time.Duration

	// check, if set, must accept all brokers before each fault.
	check func([]verify.Broker) error
}

// Fault is a kind of fault.
type Fault struct {
	Name string
	// Do and Undo are called for each node that is hit, concurrently. Undo also follows a failed Do, and is retried.
	Do, Undo func(ctx context.Context, t Target) error
	// Aim is Any by default. Nodes, unless empty, has the only ids that may be hit.
	Aim   Aim
	Nodes []int32
	// Count is the most nodes that it hits at once. The default is one, or all for Followers.
	Count int
	// Length is the time between Do and Undo. The default is 2 to 8 s.
	Length Span
	// Opens makes each round begin with this fault, or with another that has it too. So even a short run has one.
	Opens bool
}

// Aim is the role of the nodes that a fault hits.
type Aim string

// The aims. Followers are all nodes but the leader of one partition.
const (
	Any         Aim = "any"
	Leader      Aim = "leader"
	Coordinator Aim = "coordinator"
	Followers   Aim = "followers"
)

// Target is where a fault strikes. Do and Undo get the same one.
type Target struct {
	Node verify.Broker
	// Others has the nodes that this fault does not hit, in the seed's order.
	Others []verify.Broker
	// Seed is for the fault's own draws, such as its strength.
	Seed uint64
}

// Span is a range of durations that includes both ends. The zero value stands for a default.
type Span struct{ Min, Max time.Duration }

func (s Span) draw(random *rand.Rand) time.Duration {
	return (s.Min + time.Duration(random.Int64N(int64(s.Max-s.Min)+1))).Round(time.Millisecond)
}

// turn is one use of a fault. Its nodes have their own seed, so that the cluster's answers change no later draw.
type turn struct {
	*Fault
	pause, length time.Duration
	seed          uint64
}

// turns yields endless rounds, each with every fault once.
func (p *Plan) turns(seed uint64) iter.Seq[turn] {
	return func(yield func(turn) bool) {
		for random := rand.New(rand.NewPCG(seed, 0)); len(p.Faults) > 0; {
			round := random.Perm(len(p.Faults))
			opener := max(slices.IndexFunc(round, func(i int) bool { return p.Faults[i].Opens }), 0)
			round[0], round[opener] = round[opener], round[0]
			for _, i := range round {
				pause := cmp.Or(p.Pause, Span{time.Second, 3 * time.Second})
				length := cmp.Or(p.Faults[i].Length, Span{2 * time.Second, 8 * time.Second})
				if !yield(turn{&p.Faults[i], pause.draw(random), length.draw(random), random.Uint64()}) {
					return
				}
			}
		}
	}
}

// choose divides the brokers into those that the turn hits, and the others.
func (t turn) choose(ctx context.Context, cluster Cluster) (hit, others []verify.Broker) {
	brokers, count := slices.Clone(cluster.Brokers()), max(t.Count, 1)
	rand.New(rand.NewPCG(t.seed, 0)).Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
	fits := func(verify.Broker) bool { return true }
	switch t.Aim {
	case Leader:
		fits = among(cluster.Leaders())
	case Coordinator:
		fits = among(cluster.Coordinators(ctx))
	case Followers:
		leader := slices.IndexFunc(brokers, among(cluster.Leaders()))
		fits, count = func(b verify.Broker) bool { return leader >= 0 && b != brokers[leader] }, cmp.Or(t.Count, len(brokers))
	}
	for _, b := range brokers {
		if len(hit) < count && fits(b) && (len(t.Nodes) == 0 || slices.Contains(t.Nodes, b.ID)) {
			hit = append(hit, b)
		} else {
			others = append(others, b)
		}
	}
	return hit, others
}

func among(ids []int32) func(verify.Broker) bool {
	return func(b verify.Broker) bool { return slices.Contains(ids, b.ID) }
}
