package recovery

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// ErrNoMetadata: no survivor has a readable log of the meta group. Add another survivor.
var ErrNoMetadata = errors.New("no survivor has readable metadata, so topics and users are unknown; add another survivor, or restore a backup")

// Plan says what a recovery keeps, and how it changes each survivor.
type Plan struct {
	// Former and Cluster are the ids of the cluster before and after.
	Former, Cluster string
	// Term is the new term of all raft groups.
	Term api.Term
	// Floor is the lowest offset that a new record can get, in any partition.
	Floor api.Offset
	// Needless is set if the survivors have a majority in every raft group.
	Needless bool
	// Survivors and Lost are the nodes of the former cluster, by id.
	Survivors, Lost []meta.Survivor
	Partitions      []Partition
	Transactions    []Transaction

	surveys []*Survey
	now     api.Milliseconds
	// source is the log from which the metadata comes. metadata begins the meta group's new log.
	source       candidate
	metadata     segment.State
	segmentBytes uint64
	// notes are sentences about rare findings.
	notes []string
}

// Partition is a partition, or a shard of the consumer groups, after the recovery.
type Partition struct {
	Name  string
	Group api.GroupID
	// Node has the only replica. Log is its log before the recovery, or nil if no log has survived.
	Node api.NodeID
	Log  *Log
	// End is the end of the log, after the markers of the recovery. It is 0 for a shard.
	End api.Offset
	// Lost has the offsets below End whose records are lost to damage, ascending.
	Lost []partition.Gap

	replica api.ReplicaID
	shard   bool
	// complete: Log is the newest among a majority of the voters, so it has each acknowledged entry.
	complete bool
	// Either entries are appended to Log, or fresh begins a new log.
	entries []*raftpb.Entry
	fresh   *segment.State
	// commits has the outcome of each of Log.Open, if the log is rebuilt. floor is then its last command.
	commits []bool
	floor   []byte
}

// NewPlan plans the recovery of some folders. If they are not all survivors, exchanged has the surveys
// of all, including theirs. The same surveys give the same plan, in any order and on any machine.
func NewPlan(folders []*Folder, exchanged []*Survey) (*Plan, error) {
	surveys, err := agree(folders, exchanged)
	if err != nil {
		return nil, err
	}
	p := &planner{
		Plan: &Plan{surveys: surveys}, state: meta.New(), arbiter: newArbiter(surveys),
		logs: make(map[api.GroupID]candidates), load: make(map[api.NodeID]int),
	}
	for _, s := range surveys {
		p.Former = s.Cluster
		// Kafka's clients know terms as leader epochs, and ignore a leader with a lower one than they have seen.
		p.Term = max(p.Term, s.Term+meta.TermJump)
		p.now = max(p.now, s.Taken)
		for i := range s.Logs {
			log := &s.Logs[i]
			p.logs[log.Group] = append(p.logs[log.Group], candidate{log, s.Node.ID})
		}
	}
	for _, step := range []func() error{p.chooseMetadata, p.chooseTerm, p.chooseNodes, p.choosePartitions, p.distrustOldCopies, p.endLogs, p.saveMetadata} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return p.Plan, nil
}

type planner struct {
	*Plan
	state   *meta.State
	arbiter *arbiter
	logs    map[api.GroupID]candidates
	// lastGroup is the newest raft group that the former metadata knows.
	lastGroup api.GroupID
	// lastConfirmed is the newest topic whose creation is known to be committed.
	lastConfirmed api.TopicID
	// load counts the partitions that each node has got so far.
	load map[api.NodeID]int
	// shards has the state of each shard's best log.
	shards []*consumergroup.State
}

func (p *planner) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *planner) chooseMetadata() error {
	logs := p.logs[api.MetaGroup]
	if len(logs) == 0 {
		return ErrNoMetadata
	}
	p.source = logs.newest(nil)
	p.Needless = logs.hasMajority(p.source.Log)
	if p.Needless {
		p.note("The survivors are a majority of the metadata's voters. Without a recovery they serve each partition whose majority survives.")
	}
	if p.source.LostTail && !surveyOf(p.surveys, p.source.node).LostJournal() {
		p.note("The metadata of node %d is DAMAGED after entry %d. Later changes of topics, users and ACLs are lost.", p.source.node, p.source.Last)
	}
	err := p.state.Restore(p.source.State)
	p.lastGroup, p.segmentBytes = p.state.LastGroup(), p.state.SegmentBytes()
	p.lastConfirmed = p.state.LastTopic() - api.TopicID(p.source.UnconfirmedTopics)
	return err
}

// chooseTerm also passes the recoveries of partitions of which no survivor has a log.
func (p *planner) chooseTerm() error {
	for _, t := range p.state.Topics() {
		for _, part := range t.Partitions {
			p.Term = max(p.Term, part.Recovery.Term+meta.TermJump)
		}
	}
	// A recovery in a running cluster makes two jumps. With one here, a later floor could be below that recovery's.
	p.Floor = partition.FloorAt(p.now, uint64(p.Term/meta.TermJump)+1)
	return nil
}

func (p *planner) chooseNodes() error {
	for _, n := range p.state.Nodes() {
		if surveyOf(p.surveys, n.ID) == nil {
			p.Lost = append(p.Lost, meta.Survivor{ID: n.ID, Address: n.Address})
		}
	}
	for _, s := range p.surveys {
		node := s.Node
		if n := p.state.Node(node.ID); n != nil && (node.Address == "" || n.Revision > node.Revision) {
			node.Address, node.Revision = n.Address, n.Revision
		}
		if node.Address == "" {
			return fmt.Errorf("node %d is not in the survivors' metadata; recover without it", node.ID)
		}
		p.Survivors = append(p.Survivors, node)
	}
	p.Cluster = p.state.SuccessorID(clusterOf(p.surveys))
	p.state.Recover(p.Cluster, p.Survivors)
	return nil
}

func (p *planner) choosePartitions() error {
	p.renumberUnconfirmed()
	p.adoptUnknownLogs()
	for _, t := range p.state.Topics() {
		applied := t.ConfigVersion
		for _, part := range t.Partitions {
			chosen := p.choose(part)
			p.Partitions = append(p.Partitions, chosen)
			if chosen.Log != nil {
				applied = max(applied, chosen.Log.ConfigVersion)
			}
		}
		if applied > t.ConfigVersion {
			t.ConfigVersion = applied + 1 // or the partitions would ignore the next changes
			p.note("Topic %s loses the latest change of its configs. The earlier retention applies again.", t.Name)
		}
	}
	for _, s := range p.surveys {
		if s.LostJournal() {
			p.note("The journal of node %d is DAMAGED or missing, and is replaced. Each log ends before the first entry that neither it nor the segments have intact.", s.Node.ID)
		}
		for _, group := range s.Unreadable {
			if part := p.state.PartitionOf(group); part != nil {
				p.note("The log of %s on node %d is DAMAGED or missing, and is removed.", part, s.Node.ID)
			}
		}
	}
	return nil
}

// distrustOldCopies takes back what a majority promises, if a survivor is an old copy. That survivor may have helped
// to elect a second leader, so two logs may have different acknowledged records.
func (p *planner) distrustOldCopies() error {
	for _, s := range p.surveys {
		if !s.OutOfDate {
			continue
		}
		p.Needless = false
		for i := range p.Partitions {
			p.Partitions[i].complete = false
		}
		p.note("Node %d is an OLD COPY. If it has served clients, the survivors have different acknowledged records, and only one log of "+
			"each partition is kept. To read the others, copy their folders first, and recover each copy alone.", s.Node.ID)
	}
	return nil
}

// renumberUnconfirmed gives new ids to topics that may never have been created. The lost nodes may have
// given their ids to other topics, which clients and shards still mean by them. A log proves a creation.
func (p *planner) renumberUnconfirmed() {
	hasLog := func(part *meta.Partition) bool { return len(p.logs[part.Group]) > 0 }
	for _, t := range slices.Clone(p.state.Topics()) {
		if t.ID > p.lastConfirmed && !slices.ContainsFunc(t.Partitions, hasLog) {
			p.state.Renumber(t)
			p.note("The creation of topic %s is unconfirmed, so the topic gets a new id.", t.Name)
		}
	}
}

// adoptUnknownLogs handles the logs that belong to no topic.
func (p *planner) adoptUnknownLogs() {
	deleted := 0
	for _, group := range slices.Sorted(maps.Keys(p.logs)) {
		switch log := p.logs[group][0]; {
		case group == api.MetaGroup || p.state.PartitionOf(group) != nil:
		case group <= p.lastGroup:
			deleted++
		case consumergroup.IsState(log.State):
			p.note("The metadata does not know raft group %d. The consumer groups in it are lost.", group)
		default:
			p.note("The metadata does not know raft group %d. Its records become topic %s.", group, p.state.Adopt(group, log.node).Name)
		}
	}
	if deleted > 0 {
		p.note("The logs of deleted topics are removed (partitions: %d).", deleted)
	}
}

// choose picks a partition's only replica.
func (p *planner) choose(part *meta.Partition) Partition {
	out := Partition{Name: part.String(), Group: part.Group, shard: part.Topic.Name == api.GroupsTopic}
	logs, majority := p.logs[part.Group], false
	if len(logs) > 0 {
		best, newest := logs.best(p.load), logs.newest(p.load)
		majority = logs.hasMajority(newest.Log)
		out.Node, out.Log, out.replica, out.complete = best.node, best.Log, best.Replica, majority
		if best.Last != newest.Last || best.LastTerm != newest.LastTerm {
			out.complete = false
			p.note("Node %d has a newer log of %s, which ends at offset %d. It is DAMAGED, and is removed.", newest.node, part, newest.End)
		}
		for _, other := range logs {
			if other.mayHaveAny(best.Destroyed) {
				p.note("Node %d may have offsets of %s that the kept log has lost, and its log is removed. To read them, copy its folder first, and recover the copy alone.", other.node, part)
			}
		}
	} else {
		out.Node = slices.MinFunc(p.Survivors, func(a, b meta.Survivor) int { return p.load[a.ID] - p.load[b.ID] }).ID
		out.replica = part.LastReplica() + 1
	}
	p.load[out.Node]++
	p.Needless = p.Needless && majority && (len(logs) > 1 || !out.Log.Rebuilt) // a repair needs another copy
	part.KeepOnly(meta.Replica{Node: out.Node, ID: out.replica}, logs.lastReplica())
	return out
}

// mayHaveAny reports whether the log may have records in one of the gaps.
func (l *Log) mayHaveAny(gaps []partition.Gap) bool {
	return slices.ContainsFunc(gaps, func(g partition.Gap) bool {
		from, to := max(g.From, l.Start), min(g.To, l.End)
		return from < to && !slices.ContainsFunc(l.Destroyed, func(d partition.Gap) bool { return d.From <= from && to <= d.To })
	})
}

func (p *planner) saveMetadata() error {
	conf := &raftpb.ConfState{}
	for _, n := range p.state.Nodes() {
		if n.Voter {
			conf.Voters = append(conf.Voters, uint64(n.MetaReplica()))
		} else {
			conf.Learners = append(conf.Learners, uint64(n.MetaReplica()))
		}
	}
	p.metadata = segment.State{Index: p.source.Last + 1, Term: p.Term, Conf: conf, Machine: p.state.Save()}
	if err := meta.New().Restore(p.metadata.Machine); err != nil {
		return fmt.Errorf("the surveys make no valid cluster: %w", err)
	}
	return nil
}
