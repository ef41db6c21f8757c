package consumergroup

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// Stage is a commit of offsets inside a transaction.
type Stage struct {
	Producer transaction.Producer
	Number   api.TransactionNumber
	Commit
	// Kafka is the sender if it is a Kafka client. It replaces the commit's member, epoch and sequence.
	Kafka *api.KafkaMember
}

// staging is an open transaction that has staged offsets in this shard.
type staging struct {
	epoch  api.Epoch
	number api.TransactionNumber
	// groups has the groups that hold the offsets, by name. They are kept until the marker comes.
	groups map[string]*group
}

// maxFences limits the producers whose last marker is remembered.
const maxFences = 100_000

// Transactions returns the transactional ids that the shard coordinates.
func (s *State) Transactions() *transaction.State { return s.transactions }

// HasEnded reports whether the shard remembers a marker of a producer.
func (s *State) HasEnded(id api.ProducerID) bool { return s.fences.Get(id) != nil }

// OpenTransaction returns the transaction in which a producer has staged offsets, or 0.
func (s *State) OpenTransaction(p transaction.Producer) api.TransactionNumber {
	if open := s.staging[p.ID]; open != nil && open.epoch == p.Epoch {
		return open.number
	}
	return 0
}

// Staged returns those of the asked partitions in which a group has staged offsets, and the producers
// that have staged them, both ascending. No partitions means all.
func (s *State) Staged(name string, asked []Partition) (partitions []Partition, producers []api.ProducerID) {
	g := s.groups[name]
	if g == nil || len(g.staged) == 0 {
		return nil, nil
	}
	asked = slices.SortedFunc(slices.Values(asked), comparePartitions)
	for _, id := range slices.Sorted(maps.Keys(g.staged)) {
		for _, o := range sortedOffsets(g.staged[id]) {
			if _, found := slices.BinarySearchFunc(asked, o.Partition, comparePartitions); found || len(asked) == 0 {
				partitions, producers = append(partitions, o.Partition), append(producers, id)
			}
		}
	}
	slices.SortFunc(partitions, comparePartitions)
	return slices.Compact(partitions), slices.Compact(producers)
}

// stage checks the member and reserves memory, because the marker cannot be refused.
func (s *State) stage(name string, c *Stage, out *Outcome) {
	fence, open := s.fences.Get(c.Producer.ID), s.staging[c.Producer.ID]
	if fence != nil && c.Number <= *fence || open != nil && open.number != c.Number {
		// The retry asks the coordinator again, which knows why the transaction has ended.
		out.refuse(api.Code_COORDINATOR_UNAVAILABLE, "the transaction ended before its offsets reached group %q; retry", name)
		return
	}
	if !s.checkStager(name, c, out) || !s.checkStagingSpace(name, c.Offsets, out) {
		return
	}
	if s.groups[name] == nil && c.Kafka != nil {
		s.create(name).become(classicGroup)
	}
	s.create(name).noteSequence(&c.Commit)
	s.addStaged(name, c)
}

// checkStager applies the rules of a plain commit, with Kafka's two exceptions: its clients may stage
// without naming a member, and while a classic group waits for its assignment.
func (s *State) checkStager(name string, c *Stage, out *Outcome) bool {
	g, who := s.groups[name], c.Kafka
	switch {
	case who == nil:
		return s.checkCommit(name, &c.Commit, out)
	case g == nil && who.GetGeneration() >= 0:
		out.refused(unknownGroup(name))
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case g == nil, who.GetGeneration() < 0 && (len(g.members) == 0 || who.GetId() == "" && who.GetInstance() == ""):
	default:
		if e := g.checkCommitter(who, c.Offsets); e.GetCode() != api.Code_REBALANCE_IN_PROGRESS {
			out.refused(e)
		}
	}
	return out.Code == api.Code_OK && s.checkOffsets(name, c.Offsets, math.MinInt64, out)
}

// checkStagingSpace counts staged offsets in addition to the committed ones that they will replace.
func (s *State) checkStagingSpace(name string, offsets []Offset, out *Outcome) bool {
	count, bytes := len(offsets), stagingBytes
	if g := s.groups[name]; g != nil {
		count += len(g.offsets) + g.stagedOffsets
	}
	if count > MaxOffsets {
		out.refuse(api.Code_GROUPS_FULL, "group %q would have %d committed and staged offsets, and %d is the most; reset some", name, count, MaxOffsets)
		return false
	}
	for _, o := range offsets {
		bytes += o.size()
	}
	return !s.exceedsMemory(bytes, out)
}

func (s *State) addStaged(name string, c *Stage) {
	g, id := s.groups[name], c.Producer.ID
	if s.staging[id] == nil {
		s.staging[id] = &staging{c.Producer.Epoch, c.Number, map[string]*group{}}
	}
	s.staging[id].groups[name] = g
	if g.staged[id] == nil {
		g.staged[id] = map[Partition]Offset{}
		g.committedBytes += stagingBytes
	}
	for _, o := range c.Offsets {
		if old, there := g.staged[id][o.Partition]; there {
			g.uncount(old)
		}
		g.staged[id][o.Partition] = o
		g.stagedOffsets++
		g.committedBytes += o.size()
	}
	s.updateSize(name, false)
}

// uncount frees the space of a staged offset.
func (g *group) uncount(o Offset) {
	g.stagedOffsets--
	g.committedBytes -= o.size()
}

// applyMarker ends one transaction, whatever has happened in its groups since it staged offsets.
func (s *State) applyMarker(m *api.WriteMarkerRequest, out *Outcome) {
	id, number := api.ProducerID(m.GetProducerId()), api.TransactionNumber(m.GetNumber())
	s.fences.Expire(s.transactions.Clock())
	fence := s.fences.Use(id, s.transactions.Clock())
	*fence, out.Marker = max(*fence, number), m
	open := s.staging[id]
	if open == nil || open.number != number {
		return
	}
	delete(s.staging, id)
	out.Settled = slices.Sorted(maps.Keys(open.groups))
	for _, name := range out.Settled {
		g := open.groups[name]
		if offsets := g.unstage(id); m.GetCommit() {
			out.Topics = g.setOffsets(offsets) || out.Topics
		}
		if len(g.members) == 0 {
			g.emptied = s.clock.Elapsed()
		}
		s.updateSize(name, false)
	}
}

// unstage removes and returns the offsets that a producer has staged.
func (g *group) unstage(id api.ProducerID) []Offset {
	offsets := sortedOffsets(g.staged[id])
	for _, o := range offsets {
		g.uncount(o)
	}
	delete(g.staged, id)
	g.committedBytes -= stagingBytes
	return offsets
}

func (out *Outcome) refuseStaged(name string) {
	out.refuse(api.Code_GROUP_NOT_EMPTY, "an open transaction has staged offsets of group %q; wait for its end, or abort it", name)
}
