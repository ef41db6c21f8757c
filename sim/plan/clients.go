package plan

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/prng"
)

// ClientKind is a kind of client. Fault.Client counts the clients of all kinds, in this order.
type ClientKind int

// The kinds of clients.
const (
	WorkloadClient ClientKind = iota
	GroupMember
	KafkaMember
	PipelineWorker
	PipelineReader
	KafkaConsole
	Flooder
	ShareMember
	ShareOperator
	Keeper
	clientKinds
)

// Client is a client that faults can hit.
type Client struct {
	Kind ClientKind
	// Index counts the clients of that kind from 0.
	Index int
}

// Name is the name of the client's host, such as "c1".
func (c Client) Name() string { return fmt.Sprintf("%c%d", "cmkwrtfsog"[c.Kind], c.Index+1) }

// Clients returns the clients of the plan. Fault.Client is an index into this list.
func (p *Plan) Clients() (all []Client) {
	for kind, count := range p.clientCounts() {
		for i := range count {
			all = append(all, Client{ClientKind(kind), i})
		}
	}
	return all
}

// FirstClient returns the number that the first client of a kind has in Fault.Client.
func (p *Plan) FirstClient(kind ClientKind) (number int) {
	counts := p.clientCounts()
	for _, count := range counts[:kind] {
		number += count
	}
	return number
}

func (p *Plan) clientCounts() [clientKinds]int {
	l, members, consoles := &p.Pipeline, 0, 0
	if p.Habits.Console {
		consoles = 1
	}
	if p.Workload.Grouped() {
		members = p.Workload.Members
	}
	return [...]int{
		p.Workload.Clients, members, p.Kafka.Members, l.Workers(), l.Readers + l.KafkaReaders, consoles, p.Overload.Producers,
		len(p.Kafka.ShareMembers()), len(p.Kafka.Shares), min(max(p.Registry.Keepers, 0), maxKeepers),
	}
}

// drawClient draws the number of a client of a kind. The plan must have one.
func (p *Plan) drawClient(s *prng.Stream, kind ClientKind) int {
	return p.FirstClient(kind) + int(s.Below(int64(p.clientCounts()[kind])))
}
