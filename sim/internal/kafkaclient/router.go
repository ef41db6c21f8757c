package kafkaclient

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// router finds the leaders of some topics' partitions. It believes whichever node it asks, so it may
// go back to a leader that was deposed.
type router struct {
	*process
	topics   []string
	topicIDs map[string][16]byte
	// purpose chooses the connections for requests that do not wait.
	purpose kmsg.Key
	// stays: the router asks one node until that connection ends, as librdkafka and Java's client do. home is
	// that connection. asksAll: it asks for all topics, as a subscriber by pattern does.
	stays, asksAll bool
	home           *conn
	leaders        map[place]leader
	// brokers are those of the last metadata.
	brokers []kmsg.MetadataResponseBroker
	// waiting are called after the next attempt to get metadata. One is under way if there are any.
	waiting []func()
}

type leader struct {
	address env.Endpoint
	epoch   int32
}

func newRouter(p *process, topics ...string) *router {
	return &router{
		process: p, topics: topics, purpose: kmsg.Metadata, stays: p.varies(2, 3), asksAll: p.varies(1, 4),
		leaders: make(map[place]leader), topicIDs: make(map[string][16]byte),
	}
}

func (r *router) about(partition place, aspects ...oracle.Aspect) oracle.Subject {
	return r.Run.AboutPartition(partition.Topic, partition.Number, aspects...)
}

// withLeader calls a function as soon as a partition's leader is known.
func (r *router) withLeader(partition place, do func(leader)) {
	if l, known := r.leaders[partition]; known {
		do(l)
		return
	}
	r.refresh(func() { r.withLeader(partition, do) })
}

// failed handles an error of a partition's leader. The next attempt waits for new metadata.
func (r *router) failed(key kmsg.Key, partition place, c code) {
	r.expect(key, c, leaderErrors)
	delete(r.leaders, partition)
}

// refresh asks some node for metadata after the backoff, and then calls done, also after an error.
func (r *router) refresh(done func()) {
	if r.waiting = append(r.waiting, done); len(r.waiting) == 1 {
		r.pause(r.backoff, r.askMetadata)
	}
}

func (r *router) askMetadata() {
	c, q := r.anyNode(), &kmsg.MetadataRequest{}
	if !r.asksAll {
		q.Topics = mapped(r.topics, func(name string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &name} })
	}
	ask(c, q, func(a *kmsg.MetadataResponse) {
		if a != nil {
			r.brokers = a.Brokers
			for _, t := range exactly(c, cmp.Or(len(q.Topics), len(a.Topics)), a.Topics) {
				r.learn(t, a.Brokers)
			}
		}
		waiting := r.waiting
		r.waiting = nil
		for _, done := range waiting {
			done()
		}
	})
}

func (r *router) learn(t kmsg.MetadataResponseTopic, brokers []kmsg.MetadataResponseBroker) {
	if t.ErrorCode != 0 {
		r.expect(kmsg.Metadata, code(t.ErrorCode), leaderErrors)
		return
	}
	if t.TopicID != [16]byte{} {
		r.topicIDs[*t.Topic], r.idOf[*t.Topic], r.nameOf[t.TopicID] = t.TopicID, t.TopicID, *t.Topic
	}
	for _, p := range t.Partitions {
		if !r.sendsEpochs {
			p.LeaderEpoch = -1
		}
		if i := slices.IndexFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == p.Leader }); i >= 0 {
			r.leaders[placeOf(*t.Topic, p.Partition)] = leader{address(brokers[i].Host, brokers[i].Port), p.LeaderEpoch}
		}
	}
}

// anyNode returns a connection for a request that any node may answer.
func (r *router) anyNode() *conn {
	switch nodes := r.Cluster.Bootstrap(); {
	case !r.stays || r.home == nil:
		r.home = r.connTo(pick(r.random, nodes), r.purpose)
	case !r.home.isOpen():
		r.home = r.connTo(nodes[(slices.Index(nodes, r.home.key.address)+1)%len(nodes)], r.purpose)
	}
	return r.home
}

// all returns the partitions that the router's topics have now.
func (r *router) all() []place { return r.Run.PartitionsOf(r.topics...) }

// resolve finds the partitions of an assignment, which names topics by their ids.
func (r *router) resolve(a *kmsg.ConsumerGroupHeartbeatResponseAssignment, done func([]place)) {
	list := []place{}
	for _, t := range a.Topics {
		if len(r.topics) == 1 {
			r.topicIDs[r.topics[0]] = t.TopicID
		}
		i := slices.IndexFunc(r.topics, func(name string) bool { return r.topicIDs[name] == t.TopicID })
		if i < 0 {
			r.lastError = fmt.Sprintf("none of its topics has the assigned id %x", t.TopicID)
			r.refresh(func() { r.resolve(a, done) })
			return
		}
		list = append(list, placesOf(r.topics[i], t.Partitions)...)
	}
	done(list)
}

func address(host string, port int32) env.Endpoint { return env.Endpoint(fmt.Sprint(host, ":", port)) }
