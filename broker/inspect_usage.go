package broker

import (
	"maps"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// This file shows how clients use a node: traffic and disk space by topic, quotas, share groups, and the
// users and ACLs.

// TopicView is a topic's traffic and size on this node, for monitoring.
type TopicView struct {
	Topic string
	// ProducedBytes and FetchedBytes count the record batches that clients have sent and got since the
	// node's start.
	ProducedBytes, FetchedBytes uint64
	// DiskBytes is the size of the segments of the topic's replicas.
	DiskBytes int64
	// FollowerBytes is the part of FetchedBytes that this node has served as a follower.
	FollowerBytes uint64
}

// Topics returns the topics that have a replica on this node or had traffic here, ascending by id. It
// changes nothing.
func (n *Node) Topics() []TopicView {
	sizes := make(map[api.TopicID]int64)
	for _, g := range n.local.order {
		if p := n.meta.state.PartitionOf(g.id); p != nil {
			sizes[p.Topic.ID] += g.diskBytes()
		}
	}

	var views []TopicView
	for _, t := range n.meta.state.Topics() {
		bytes, used := n.handlers.traffic.topics[t.ID]
		size, held := sizes[t.ID]
		if held || used {
			views = append(views, TopicView{
				Topic:         t.Name,
				ProducedBytes: bytes.produced,
				FetchedBytes:  bytes.fetched,
				DiskBytes:     size,
				FollowerBytes: bytes.followed,
			})
		}
	}
	return views
}

// DiskBytes returns the size of the journal and of all segments. Call it only while the node serves.
func (n *Node) DiskBytes() int64 {
	sum := n.journal.Bytes()
	for _, g := range n.local.order {
		sum += g.diskBytes()
	}
	return sum
}

// WaitingBackgroundWork returns how many reads and writes wait for the disk's budget. It changes nothing.
func (n *Node) WaitingBackgroundWork() int { return n.disk.Waiting() }

// QuotaView is the use of one rate on this node, for monitoring.
type QuotaView struct {
	quota.Rule
	quota.Usage
}

// QuotaUsage returns the rates that clients have used on this node. It changes nothing.
func (n *Node) QuotaUsage() (views []QuotaView) {
	for _, q := range n.meta.state.Quotas() {
		for _, d := range quota.Directions {
			rule := quota.Rule{Entity: q.Entity, Direction: d}
			if used := n.handlers.quotas.meter.Usage(rule); used != (quota.Usage{}) {
				views = append(views, QuotaView{rule, used})
			}
		}
	}
	return views
}

// Quotas returns the quotas as this node knows them.
func (n *Node) Quotas() quota.Table { return n.meta.state.Quotas() }

// HasQuotas reports whether the node knows of any quota.
func (n *Node) HasQuotas() bool { return len(n.meta.state.Quotas()) > 0 }

// ShareView is the progress of a share group in a partition, for monitoring.
type ShareView struct {
	Topic     string
	Partition api.Partition
	Info      *api.ShareInfo
}

// ShareCount says to how many records of share groups something has happened, such as "accept".
type ShareCount struct {
	Action  string
	Records uint64
}

// Shares returns the shares of the partitions that this node leads. It changes nothing.
func (n *Node) Shares() (views []ShareView) {
	for _, g := range n.local.order {
		p := n.meta.state.PartitionOf(g.id)
		leadsPartition := p != nil && g.hasRecords() && g.partition().serves()
		if leadsPartition {
			for _, info := range g.partition().state.DescribeShares("", false) {
				views = append(views, ShareView{p.Topic.Name, p.Number, info})
			}
		}
	}
	return views
}

// BlockedLetters counts the dead letters that this node has failed to write as their partitions' leader, and that
// still wait.
func (n *Node) BlockedLetters() api.Offset { return n.host.dispatcher.BlockedLetters() }

// ShareCounts returns what this node has done as a leader since its start, for every action.
func (n *Node) ShareCounts() (counts []ShareCount) {
	for action, records := range n.host.dispatcher.Counts() {
		counts = append(counts, ShareCount{share.Action(action).String(), records})
	}
	return counts
}

// AccessVersion returns the version of the users and ACLs that this node knows. ok is false while
// this node has no state of its cluster.
func (n *Node) AccessVersion() (version uint64, ok bool) {
	return n.meta.state.Access().Version, n.Serves() && n.meta.hasState()
}

// Access returns the users and ACLs as this node knows them. A returned view never changes.
// The node itself checks no permissions: package session does that, with this view.
func (n *Node) Access() access.View { return n.meta.state.Access() }

// ConfirmAccess waits until this node knows every change of users and ACLs that was committed
// before the call. Then it calls done(nil). If it cannot find out what was committed, done gets an
// error.
func (n *Node) ConfirmAccess(done func(*api.Error)) {
	n.meta.confirm(done)
}

// traffic counts the bytes that clients produce and fetch. The counts are not kept with the replicas,
// because a topic's sum would fall when one of them moves away.
type traffic struct {
	meta   *metaGroup
	topics map[api.TopicID]topicTraffic
}

type topicTraffic struct{ produced, fetched, followed uint64 }

func (t *traffic) addProduced(ref *api.TopicRef, bytes int) {
	t.add(ref, topicTraffic{produced: uint64(bytes)})
}

func (t *traffic) addFetched(ref *api.TopicRef, bytes int, follower bool) {
	more := topicTraffic{fetched: uint64(bytes)}
	if follower {
		more.followed = more.fetched
	}
	t.add(ref, more)
}

func (t *traffic) add(ref *api.TopicRef, more topicTraffic) {
	if topic, e := t.meta.state.ResolveTopic(ref); e == nil {
		sum := t.topics[topic.ID]
		sum.produced += more.produced
		sum.fetched += more.fetched
		sum.followed += more.followed
		t.topics[topic.ID] = sum
	}
}

// dropDeleted forgets the topics that were deleted.
func (t *traffic) dropDeleted() {
	//detvet:allow maporder the same topics are dropped in any order
	maps.DeleteFunc(t.topics, func(id api.TopicID, _ topicTraffic) bool { return t.meta.state.TopicByID(id) == nil })
}
