package effects

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

const (
	factorConfig  = "replication.factor"
	defaultFactor = 3
)

// catalog is what operators decide of a cluster's nodes and topics.
type catalog struct {
	nodes      map[api.NodeID]*node
	metaLeader api.NodeID
	topics     map[string]*topic
	// partitions has keys such as orders/2.
	partitions map[string]*placed
	// rates has the quotas of clients.
	rates   map[string]int64
	clients clients
	level   api.Level
}

type node struct {
	address, rack               string
	draining, removing, demoted bool
	replacedBy                  api.NodeID
}

type topic struct {
	id api.TopicID
	// configs has those that are set.
	configs map[string]string
	// regrow is the number of replicas to get back after a recovery, or to gain when missing nodes join.
	regrow int
}

// placed says where a partition is.
type placed struct {
	replicas  map[api.NodeID]role
	preferred api.NodeID
	elected   bool
	// recovering: the partition serves no client until its recovery has ended.
	recovering bool
}

// role is the state of a replica.
type role string

const (
	voting  role = "voting"
	joining role = "being added"
	leaving role = "being removed"
)

func catalogOf(s *meta.State) *catalog {
	c := &catalog{map[api.NodeID]*node{}, s.PreferredMeta(), map[string]*topic{}, map[string]*placed{}, map[string]int64{}, clientsOf(s), s.Level()}
	c.setRates(s.Quotas().Messages())
	for _, n := range s.Nodes() {
		c.nodes[n.ID] = &node{n.Address, n.Rack, n.Draining, n.Removing, s.Demotions().Has(n.ID), n.ReplacedBy}
	}
	for _, t := range s.Topics() {
		c.topics[t.Name] = newTopic(t.ID, s.Configs(t))
		c.topics[t.Name].regrow = t.Regrow
		for _, p := range t.Partitions {
			c.partitions[p.String()] = placeOf(p)
		}
	}
	return c
}

func (c *catalog) takesReplicas(id api.NodeID) bool {
	n := c.nodes[id]
	return n != nil && !n.draining && !n.removing
}

func (c *catalog) takers() []api.NodeID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.nodes)), func(id api.NodeID) bool { return !c.takesReplicas(id) })
}

// neighbours counts the other nodes of a list that are in a node's rack.
func (c *catalog) neighbours(id api.NodeID, among []api.NodeID) (n int) {
	for _, other := range among {
		if rack := c.nodes[id].rack; other != id && rack != "" && rack == c.nodes[other].rack {
			n++
		}
	}
	return n
}

// newTopic brings the values of configs into one spelling.
func newTopic(id api.TopicID, configs []*api.TopicConfig) *topic {
	t := &topic{id: id, configs: make(map[string]string)}
	for _, c := range configs {
		value := strings.ToLower(strings.ReplaceAll(c.Value, " ", ""))
		if whole, err := strconv.ParseInt(value, 10, 64); err == nil {
			value = strconv.FormatInt(whole, 10) // a float would round large values
		} else if number, err := strconv.ParseFloat(value, 64); err == nil {
			value = strconv.FormatFloat(number, 'f', -1, 64) //detvet:allow floats nothing is computed
		}
		if !c.IsDefault {
			t.configs[c.Name] = value
		}
	}
	return t
}

func (t *topic) number(config string) int {
	n, _ := strconv.Atoi(t.configs[config]) // 0 if it is not set
	return n
}

func placeOf(p *meta.Partition) *placed {
	at := &placed{make(map[api.NodeID]role), p.Replicas[0].Node, p.Replicas[0].Elected, p.Recovery.Pending}
	for _, r := range p.Replicas {
		switch {
		case r.Removing:
			at.replicas[r.Node] = leaving
		case r.Adding:
			at.replicas[r.Node] = joining
		default:
			at.replicas[r.Node] = voting
		}
	}
	return at
}

// nodes returns those with a replica that is to stay, ascending. p may be nil.
func (p *placed) nodes() []api.NodeID {
	if p == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.replicas)), func(id api.NodeID) bool { return p.replicas[id] == leaving })
}

// moveTo begins a change after which exactly some nodes have a replica.
func (p *placed) moveTo(nodes []api.NodeID) {
	for _, id := range without(p.nodes(), nodes...) {
		p.replicas[id] = leaving
	}
	for _, id := range without(nodes, p.nodes()...) {
		p.replicas[id] = joining
	}
}

func without[T comparable](list []T, others ...T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(one T) bool { return slices.Contains(others, one) })
}

func nodeIDs[T ~uint64](numbers []T) (nodes []api.NodeID) {
	for _, n := range numbers {
		nodes = append(nodes, api.NodeID(n))
	}
	return nodes
}
