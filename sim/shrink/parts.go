package shrink

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// millisecond converts a plan's times in milliseconds to the nanoseconds that its operations use.
const millisecond = histories.Time(1_000_000)

// The kinds of parts that can be removed from a plan.
var (
	faults = kind{
		name:   "faults",
		count:  func(p *plan.Plan) int { return len(p.Faults) },
		remove: func(p *plan.Plan, from, to int) { p.Faults = slices.Delete(p.Faults, from, to) },
	}
	operations = kind{
		name:   "operations",
		count:  func(p *plan.Plan) int { return len(p.Operations) },
		remove: func(p *plan.Plan, from, to int) { p.Operations = slices.Delete(p.Operations, from, to) },
	}
	// To remove a client, all its operations are removed. Without operations it does nothing.
	clients = kind{
		name:  "clients",
		count: func(p *plan.Plan) int { return len(clientsOf(p)) },
		remove: func(p *plan.Plan, from, to int) {
			gone := clientsOf(p)[from:to]
			p.Operations = slices.DeleteFunc(p.Operations, func(o workloads.Op) bool { return slices.Contains(gone, o.Client) })
		},
	}
	// Only the number of members counts, so the last ones go.
	kafkaMembers = kind{
		name:   "members of the Kafka group",
		count:  func(p *plan.Plan) int { return p.Kafka.Members },
		remove: func(p *plan.Plan, from, to int) { p.Kafka.Members -= to - from },
	}
	// A client that is removed from this list uses our own protocol.
	kafkaClients = kind{
		name:   "Kafka's protocol",
		count:  func(p *plan.Plan) int { return len(p.Kafka.Clients) },
		remove: func(p *plan.Plan, from, to int) { p.Kafka.Clients = slices.Delete(p.Kafka.Clients, from, to) },
	}
	// To remove a partition of the workload's main topic, all operations on it are removed.
	partitions = kind{
		name:  "partitions",
		count: func(p *plan.Plan) int { return len(partitionsOf(p)) },
		remove: func(p *plan.Plan, from, to int) {
			gone := partitionsOf(p)[from:to]
			p.Operations = slices.DeleteFunc(p.Operations, func(o workloads.Op) bool {
				return isOnSharedTopic(p, &o) && slices.Contains(gone, o.Partition)
			})
		},
	}
)

// clientsOf are the clients that have operations, ascending.
func clientsOf(p *plan.Plan) []int {
	seen := make(map[int]bool)
	for i := range p.Operations {
		seen[p.Operations[i].Client] = true
	}
	return slices.Sorted(maps.Keys(seen))
}

// partitionsOf returns the partitions of the workload's main topic that have operations, sorted.
func partitionsOf(p *plan.Plan) []api.Partition {
	seen := make(map[api.Partition]bool)
	for i := range p.Operations {
		if o := &p.Operations[i]; isOnSharedTopic(p, o) {
			seen[o.Partition] = true
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

func isOnSharedTopic(p *plan.Plan, o *workloads.Op) bool { return o.Topic == p.Workload.Topic }

// beginsAfter reports whether an operation begins after a time.
func beginsAfter(end plan.Milliseconds) func(workloads.Op) bool {
	return func(o workloads.Op) bool { return o.At > histories.Time(end)*millisecond }
}
