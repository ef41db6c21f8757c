package plan

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// KafkaGroupName is the name of the consumer group whose members speak Kafka's protocol.
const KafkaGroupName = "kafka-readers"

// Kafka says which clients of a plan speak Kafka's protocol. With the zero value none does.
type Kafka struct {
	// Clients are numbers of the workload's clients, from 0. They use only the workload's main topic.
	Clients []int `json:"clients,omitempty"`
	// Members is the size of a consumer group that reads the main topic. In Fault.Client, their
	// numbers follow those of all other clients.
	Members int `json:"members,omitempty"`
	// Protocol is how these members rebalance; "" is Eager.
	Protocol Protocol `json:"protocol,omitempty"`
	// Shares are the share groups.
	Shares []ShareGroup `json:"shares,omitempty"`
	// ShareSize is the cluster's group.share.max.size, or 0 for the default. It does not apply with Config.Older.
	ShareSize int `json:"share_size,omitempty"`
	// OtherPrefix: the names of dead-letter topics have a prefix that a setting of the cluster must allow.
	OtherPrefix bool `json:"other_prefix,omitempty"`
}

// Used reports whether any client speaks Kafka's protocol.
func (k *Kafka) Used() bool { return len(k.Clients) > 0 || k.Members > 0 || len(k.Shares) > 0 }

// Protocol is a way in which the members of a Kafka group rebalance.
type Protocol string

const (
	// Eager members use JoinGroup and SyncGroup, and give up all partitions before they join.
	Eager Protocol = "eager"
	// Cooperative members use the same requests, and give up only the partitions that move (KIP-429).
	Cooperative Protocol = "cooperative"
	// Consumer members get their partitions from the coordinator (KIP-848, group.protocol=consumer).
	Consumer Protocol = "consumer"
	// Migrating members change between a classic protocol and Consumer, one by one and again and again.
	Migrating Protocol = "migrating"
)

var protocols = []Protocol{Eager, Cooperative, Consumer, Migrating}

// KafkaCoordinator returns the partition of topic __groups that stores the Kafka group.
func (p *Plan) KafkaCoordinator() Target { return p.shardOf(KafkaGroupName) }

// maxKafkaMembers bounds Kafka.Members in a plan written by hand.
const maxKafkaMembers = 32

func (p *Plan) checkKafka() error {
	k := &p.Kafka
	switch {
	case k.Members < 0 || k.Members > maxKafkaMembers:
		return fmt.Errorf("kafka: %d members; from 0 to %d are possible", k.Members, maxKafkaMembers)
	case k.Protocol != "" && !slices.Contains(protocols, k.Protocol):
		return fmt.Errorf("kafka: there is no protocol %q; the protocols are %v", k.Protocol, protocols)
	case slices.ContainsFunc(k.Clients, func(c int) bool { return c < 0 || c >= p.Workload.Clients }):
		return fmt.Errorf("kafka: clients %v; the workload has the clients 0 to %d", k.Clients, p.Workload.Clients-1)
	}
	return k.CheckShares()
}

// drawKafka lets some clients speak Kafka's protocol, in two of three seeds. They do the work that
// they would otherwise do through our own client, so a run costs about the same. A quarter of the seeds
// get a Kafka group. Call drawKafka after drawThresholds.
func (g *generator) drawKafka() {
	const producer, reader, mixer = 0, 1, 2
	k := &g.plan.Kafka
	if s := g.seed.Split("kafka"); s.Chance(2, 3) {
		for _, client := range []int{producer, reader} {
			// An older release refuses Kafka's clients, and without these two too little would happen.
			if s.Chance(1, 3) && !g.plan.Config.Older {
				k.Clients = append(k.Clients, client)
			}
		}
		k.Clients = append(k.Clients, mixer)
	}
	if s := g.seed.Split("kafka group"); s.Chance(1, 4) {
		k.Members, k.Protocol = int(s.Between(2, 3)), protocols[s.Below(int64(len(protocols)))]
		if !g.plan.Workload.Grouped() { // idle shards would only cost time
			g.plan.Thresholds = g.plan.Thresholds.with(groupShards, 1)
		}
		g.addKafkaGroupFaults(s)
	}
}

// addKafkaGroupFaults adds faults of the Kafka group's members and of its coordinator. Some members
// are away for longer than their session.
func (g *generator) addKafkaGroupFaults(s *prng.Stream) {
	p := g.plan
	coordinator := p.KafkaCoordinator()
	coordinator.Role = Leader
	add := func(kind Kind, longest int64) {
		g.addFaults(s, kind, s.Below(3), func(s *prng.Stream, f *Fault) {
			f.Target, f.Length = coordinator, between(s, 10, longest)
			if kind == Crash {
				drawCrash(s, f)
			} else if kind != Isolate {
				f.Client = p.drawClient(s, KafkaMember)
			}
		})
	}
	if p.Families.Process {
		add(CrashClient, 8_000)
		add(PauseClient, 12_000)
		add(Crash, 5_000)
	}
	if p.Families.Network {
		add(CutClient, 12_000)
		add(Isolate, 5_000)
	}
	g.fitFaultsToShape()
}
