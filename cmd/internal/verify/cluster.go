package verify

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Broker is a node as the cluster has named it. Host may be any text.
type Broker struct {
	ID   int32
	Host string
	Port int32
}

// cluster is what a run has created in the cluster, and what it knows of brokers and leaders.
type cluster struct {
	client *kgo.Client
	admin  *kadm.Client
	notes  *Recording
	prefix string
	// These do not change after Start. settings has the configs of the topic log.
	topics              []*topic
	groups, transactors []string
	settings            map[string]string
	written             written

	// whole: at the last look, each partition had a leader and all replicas in sync, and no broker was missing.
	whole   atomic.Bool
	mu      sync.Mutex
	brokers map[int32]Broker
	// addresses are the valid ones of the brokers at the last look.
	addresses []string
}

type topic struct {
	name string
	id   atomic.Pointer[[16]byte]
	// replicas is the number that a partition had at the last look.
	replicas   atomic.Int32
	partitions []*partition
	isolation  api.Isolation
	// leaderAck and plain: its producers have acks=1; they are not idempotent.
	leaderAck, plain bool
	// settings has its configs, as far as they are known.
	settings map[string]string
	written  *written
	stamps   stamps
	// skewed: the timestamps of its records may be up to maxSkew from the present.
	skewed bool
	// compose is nil unless a workload chooses the keys or timestamps of the topic's records.
	compose composer
}

type partition struct {
	*topic
	number int32
	// first is the offset at which the run's records begin. Those below it are somebody else's.
	first api.Offset
	// trimmed: a reader has found that records of the run were deleted.
	trimmed atomic.Bool
	// reader is the client for its reads and ListOffsets, from the start of the load on.
	reader *kgo.Client
	// leader is the last broker that was named as the leader, or -1. epoch is the leader epoch of that answer.
	leader, epoch atomic.Int32
	// shared: the share group reads it. stored then has the offsets of the records in the final read.
	shared bool
	stored []api.Offset
	// noted is the last note about its leader. The cluster's lock guards it.
	noted *histories.Note
	// acknowledged counts the load's records.
	acknowledged atomic.Int64
	// composed counts the records that were drawn for a compacted partition.
	composed atomic.Int64
}

func newCluster(client *kgo.Client, prefix string, notes *Recording) *cluster {
	return &cluster{client: client, admin: kadm.NewClient(client), notes: notes, prefix: prefix, settings: map[string]string{}, brokers: map[int32]Broker{}}
}

// Prefix returns what the names of the run's topics, groups and transactional ids begin with.
func (c *cluster) Prefix() string { return c.prefix }

// Brokers returns all brokers that the cluster has ever named, by id.
func (c *cluster) Brokers() (all []Broker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.brokers)) {
		all = append(all, c.brokers[id])
	}
	return all
}

// seeds gives a new client today's brokers too, because those of bootstrap may be down or replaced.
func (c *cluster) seeds(bootstrap []string) kgo.Opt {
	c.mu.Lock()
	defer c.mu.Unlock()
	return kgo.SeedBrokers(slices.Concat(c.addresses, bootstrap)...)
}

// Leaders returns the leader of each partition of the run, first those of the topic log.
func (c *cluster) Leaders() (ids []int32) {
	for _, p := range c.partitions() {
		ids = append(ids, p.leader.Load())
	}
	return ids
}

// Coordinators returns those of the run's groups and transactions, as far as the cluster names them.
func (c *cluster) Coordinators(ctx context.Context) (ids []int32) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, found := range append(c.admin.FindGroupCoordinators(ctx, c.groups...).Sorted(), c.admin.FindTxnCoordinators(ctx, c.transactors...).Sorted()...) {
		if found.Err == nil {
			ids = append(ids, found.NodeID)
		}
	}
	return ids
}

// IsWhole reports whether all brokers answer, and all replicas of the run's topics are in sync. It asks the
// brokers themselves, because Kafka lists a dead one as in sync until its session ends.
func (c *cluster) IsWhole() bool {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout/2)
	defer cancel()
	return c.whole.Load() && !slices.ContainsFunc(c.Brokers(), func(b Broker) bool {
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.client.Broker(int(b.ID)))
		return err != nil
	})
}

func (c *cluster) name(role string) string { return c.prefix + "-" + role }

func (c *cluster) addTopic(name string, partitions int) *topic {
	t := &topic{name: name, isolation: api.Isolation_READ_UNCOMMITTED, written: &c.written}
	t.settings = map[string]string{}
	t.id.Store(new([16]byte))
	for number := range int32(partitions) {
		t.partitions = append(t.partitions, &partition{topic: t, number: number})
		t.partitions[number].leader.Store(-1)
	}
	c.topics = append(c.topics, t)
	return t
}

func (c *cluster) partitions() (all []*partition) {
	for _, t := range c.topics {
		all = append(all, t.partitions...)
	}
	return all
}

// watch follows the leaders, and notes their changes in the history. Looks overlap, so that a frozen broker
// delays none but its own. It needs a client of its own, because a timeout ends the connection.
func (c *cluster) watch(ctx context.Context, client *kgo.Client) {
	for ; ctx.Err() == nil; time.Sleep(retryPause) {
		go func() {
			if err := c.lookWith(ctx, client, c.noteLeader); err != nil {
				c.whole.Store(false)
			}
		}()
	}
}

// noteLeader ignores what a broker says that lags.
func (c *cluster) noteLeader(p *partition, told *kmsg.MetadataResponseTopicPartition) {
	n := histories.Note{Op: histories.Leader, Topic: p.name, Partition: api.Partition(p.number), Node: api.NodeID(told.Leader), Term: api.Term(max(told.LeaderEpoch, 0))}
	if p.noted != nil {
		if n == *p.noted || n.Term < p.noted.Term {
			return
		}
		c.notes.disturbed.Store(true)
	}
	p.noted = &n
	c.notes.Note(n)
}

func (c *cluster) look(ctx context.Context) error {
	return c.lookWith(ctx, c.client, func(*partition, *kmsg.MetadataResponseTopicPartition) {})
}

// lookWith asks any broker for metadata, and calls led for each partition that has a leader.
func (c *cluster) lookWith(ctx context.Context, client *kgo.Client, led func(*partition, *kmsg.MetadataResponseTopicPartition)) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	q := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, t := range c.topics {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &t.name})
	}
	answer, err := q.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses = nil
	for _, b := range answer.Brokers {
		c.brokers[b.NodeID] = Broker{b.NodeID, b.Host, b.Port}
		if address := net.JoinHostPort(b.Host, fmt.Sprint(b.Port)); kgo.ValidateOpts(kgo.SeedBrokers(address)) == nil {
			c.addresses = append(c.addresses, address)
		}
	}
	inSync := 0
	for _, told := range answer.Topics {
		at := slices.IndexFunc(c.topics, func(t *topic) bool { return told.Topic != nil && t.name == *told.Topic })
		for _, p := range told.Partitions {
			if at < 0 || p.Leader < 0 || uint(p.Partition) >= uint(len(c.topics[at].partitions)) {
				continue
			}
			own := c.topics[at].partitions[p.Partition]
			own.id.Store(&told.TopicID)
			own.replicas.Store(int32(len(p.Replicas)))
			own.leader.Store(p.Leader)
			own.epoch.Store(p.LeaderEpoch)
			if led(own, &p); len(p.ISR) >= len(p.Replicas) {
				inSync++
			}
		}
	}
	c.whole.Store(inSync == len(c.partitions()) && len(answer.Brokers) == len(c.brokers))
	return nil
}

func (p *partition) call(op histories.Op) histories.Call {
	return histories.Call{Op: op, Topic: p.name, Partition: api.Partition(p.number)}
}
