package consumergroup

import "github.com/reprise-mq/reprise/broker/api"

// MaxBytes limits the memory of a coordinator, as estimated with the sizes below. Commands that
// would exceed it are refused. Save returns fewer bytes than the estimate, apart from at most
// MaxDeletions. The index of changes is not counted, so that a full shard still fits after an upgrade.
const MaxBytes = 64 << 20

// Estimated bytes in memory, without the strings.
const (
	groupBytes     = 512
	memberBytes    = 512
	topicBytes     = 64
	partitionBytes = 64 // per entry in group.targets and in group.owners
	offsetBytes    = 96
	stagingBytes   = 2 * groupBytes // per transaction and group
	namedBytes     = 96
)

// Bytes is about how much memory the state takes.
func (s *State) Bytes() int { return s.bytes }

func (o *Offset) size() int { return offsetBytes + len(o.Metadata) }

func (j *Join) size() int { return stringsSize(j.Token, j.Instance, j.Topics) }

func stringsSize(token, instance string, topics []string) int {
	return memberBytes + len(token) + len(instance) + namesSize(topics)
}

func namesSize(topics []string) (n int) {
	for _, t := range topics {
		n += topicBytes + len(t)
	}
	return n
}

func (k *kafkaMember) size() int {
	if k == nil {
		return 0
	}
	return clientSize(k.client) + listSize(k.protocols) + len(k.assignment) + k.subscriptionBytes
}

func clientSize(c *api.KafkaClient) int {
	return memberBytes + len(c.GetId()) + len(c.GetHost()) + len(c.GetRack())
}

func listSize(list []*api.NamedBytes) (n int) {
	for _, one := range list {
		n += namedBytes + len(one.GetName()) + len(one.GetData())
	}
	return n
}

// measure updates subscriptionBytes.
func (k *kafkaMember) measure() {
	k.subscriptionBytes = namesSize(k.named) + namesSize(k.matched) + len(k.pattern)
}

// size is the estimated memory of a group without its offsets.
func (g *group) size(name string) int {
	n := groupBytes + len(name) + topicBytes*len(g.topics) + partitionBytes*(len(g.owners)+len(g.targets))
	//detvet:allow maporder a sum does not depend on the order
	for _, m := range g.members {
		n += m.bytes + m.kafka.size() + partitionBytes*len(m.shared)
	}
	n += len(g.classic.protocolType) + len(g.classic.protocol) + memberBytes*len(g.classic.reserved)
	return n + g.shares.size()
}

// setOffset sets a committed offset, and forgetOffset removes one. Both update committedBytes.
func (g *group) setOffset(o Offset) {
	if old, there := g.offsets[o.Partition]; there {
		g.committedBytes -= old.size()
	}
	g.touch(o.Partition)
	g.offsets[o.Partition] = o
	g.committedBytes += o.size()
}

func (g *group) forgetOffset(p Partition) {
	if old, there := g.offsets[p]; there {
		g.committedBytes -= old.size()
		delete(g.offsets, p)
		g.touch(p)
	}
}

// updateSize updates the estimated size of the state after a consumer group has changed. Pass
// others = false if only committed offsets have changed, to skip recounting members and topics.
func (s *State) updateSize(name string, others bool) {
	g := s.groups[name]
	if g == nil {
		return
	}
	if others || g.counted == 0 {
		g.otherBytes = g.size(name)
	}
	s.bytes += g.otherBytes + g.committedBytes - g.counted
	g.counted = g.otherBytes + g.committedBytes
}

// drop forgets a group.
func (s *State) drop(name string) {
	s.groups[name].touchAll()
	s.bytes -= s.groups[name].counted
	delete(s.groups, name)
}

// exceedsMemory reports whether a command that adds the given number of bytes would exceed
// MaxBytes. If so, it puts an error into out.
func (s *State) exceedsMemory(more int, out *Outcome) bool {
	if more <= 0 || s.bytes+more <= MaxBytes {
		return false
	}
	out.refuse(api.Code_GROUPS_FULL, "the coordinator keeps about %d bytes, which with %d more are above %d; delete groups, or reset offsets", s.bytes, more, MaxBytes)
	return true
}
