package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// router finds the leaders of a topic's partitions. It believes whichever node it asks, so it may
// go back to a leader that was deposed.
type router struct {
	*process
	topic   string
	leaders map[int32]leader
	// waiting are called after the next attempt to get metadata. One is under way if there are any.
	waiting []func()
}

type leader struct {
	address env.Endpoint
	epoch   int32
}

func newRouter(p *process, topic string) *router {
	return &router{process: p, topic: topic, leaders: make(map[int32]leader)}
}

func (r *router) about(partition int32, aspects ...oracle.Aspect) oracle.Subject {
	return r.Run.AboutPartition(r.topic, api.Partition(partition), aspects...)
}

// withLeader calls a function as soon as a partition's leader is known.
func (r *router) withLeader(partition int32, do func(leader)) {
	if l, known := r.leaders[partition]; known {
		do(l)
		return
	}
	r.refresh(func() { r.withLeader(partition, do) })
}

// failed handles an error of a partition's leader. The next attempt waits for new metadata.
func (r *router) failed(key kmsg.Key, partition int32, c code) {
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
	c := r.anyNode()
	ask(c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &r.topic}}}, func(a *kmsg.MetadataResponse) {
		if a != nil {
			r.learn(only(c, a.Topics), a.Brokers)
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
	for _, p := range t.Partitions {
		if !r.sendsEpochs {
			p.LeaderEpoch = -1
		}
		if i := slices.IndexFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == p.Leader }); i >= 0 {
			r.leaders[p.Partition] = leader{address(brokers[i].Host, brokers[i].Port), p.LeaderEpoch}
		}
	}
}

// anyNode returns a connection to a node that is drawn at random.
func (p *process) anyNode() *conn {
	nodes := p.Cluster.Bootstrap()
	return p.connTo(nodes[p.random.Below(int64(len(nodes)))], kmsg.Metadata)
}

func address(host string, port int32) env.Endpoint { return env.Endpoint(fmt.Sprint(host, ":", port)) }
