package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// ListOffsets returns the first offset of a partition or its end, depending on spec. The end is one
// past the last committed record.
func (c *Client) ListOffsets(ctx context.Context, topic string, partition int32, spec api.OffsetSpec) (int64, error) {
	r, err := c.listOffsets(ctx, topic, partition, spec)
	return r.Response.GetListOffsets().GetOffset(), err
}

func (c *Client) listOffsets(ctx context.Context, topic string, partition int32, spec api.OffsetSpec) (core.Result, error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("list the offsets of %s partition %d", topic, partition),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.ListOffsets(topic, api.Partition(partition), spec, timeout, done)
		},
		call: func() histories.Call {
			return histories.Call{Op: histories.ListOffsets, Topic: topic, Partition: api.Partition(partition), Spec: spec}
		},
	})
	c.noteIncarnation(topic, partition, r)
	return r, err
}

// OffsetAtTime finds the first record of a partition with a timestamp at or after a time
// (milliseconds since 1970). It returns the record's offset and timestamp. If there is no such
// record, found is false, and offset is the end of the log. Producers set the timestamps, so a
// later record may have an earlier timestamp.
func (c *Client) OffsetAtTime(ctx context.Context, topic string, partition int32, time int64) (offset, stamp int64, found bool, err error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("find time %d in %s partition %d", time, topic, partition),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.OffsetAtTime(topic, api.Partition(partition), api.Milliseconds(time), timeout, done)
		},
		call: func() histories.Call {
			return histories.Call{
				Op: histories.ListOffsets, Topic: topic, Partition: api.Partition(partition), Spec: api.OffsetSpec_AT_TIME, Time: time,
			}
		},
	})
	c.noteIncarnation(topic, partition, r)
	body := r.Response.GetListOffsets()
	return body.GetOffset(), body.GetTime(), body.GetFound(), err
}

// OffsetSince is like OffsetAtTime, but takes a time.Time and returns only the offset.
func (c *Client) OffsetSince(ctx context.Context, topic string, partition int32, t time.Time) (int64, error) {
	offset, _, _, err := c.OffsetAtTime(ctx, topic, partition, t.UnixMilli())
	return offset, err
}

// DeleteRecords deletes the records of a partition below an offset; -1 deletes all that are there
// now. It returns the new first offset. If this client got the offset from a former topic of the
// same name, nothing is deleted, and the error is ErrTopicReplaced.
func (c *Client) DeleteRecords(ctx context.Context, topic string, partition int32, before int64) (int64, error) {
	id := c.incarnation(topic, partition, before)
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("delete the records of %s partition %d below offset %d", topic, partition, before),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.DeleteRecordsOf(id, topic, api.Partition(partition), api.Offset(before), timeout, done)
		},
		call: func() histories.Call {
			return histories.Call{Op: histories.DeleteRecords, Topic: topic, Partition: api.Partition(partition), Offset: api.Offset(before)}
		},
	})
	c.noteIncarnation(topic, partition, r)
	return r.Response.GetDeleteRecords().GetLogStart(), err
}

// DescribeProducers lists the idempotent producers that a partition knows, the most recently used
// first. The list has at most max entries: 0 means 1000, and the highest limit is 10,000. The
// result known counts all producers, listed or not. The read is linearizable.
func (c *Client) DescribeProducers(ctx context.Context, topic string, partition, max int32) (list []*api.ProducerState, known int, err error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("describe the producers of %s partition %d", topic, partition),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.DescribeProducers(topic, api.Partition(partition), max, timeout, done)
		},
	})
	body := r.Response.GetDescribeProducers()
	return body.GetProducers(), int(body.GetKnown()), err
}

// TopicOptions are the settings of a new topic. A zero field takes the cluster's default.
type TopicOptions struct {
	// Partitions, at least 1; there is no default.
	Partitions int32
	// Replicas is the number of replicas of each partition. The default is the setting
	// default.replication.factor, or else three, or the number of nodes if the cluster has fewer.
	Replicas int32
	// SegmentBytes is the size at which the log starts a new segment.
	SegmentBytes uint64
	// Configs by name, such as retention.ms; see AlterTopic.
	Configs map[string]string
	// Spare treats two replicas as the cluster does for a Kafka client: the topic gets a third if nodes
	// and settings allow it, and Kafka's clients are shown two.
	Spare bool
}

// CreateTopic creates a topic. After an error whose Definite field is false, the topic may have
// been created anyway, so check whether it exists before you try again.
func (c *Client) CreateTopic(ctx context.Context, topic string, options TopicOptions) error {
	q := &api.CreateTopicRequest{
		Name: topic, Partitions: options.Partitions, ReplicationFactor: options.Replicas, SegmentBytes: options.SegmentBytes,
		Configs: configs(options.Configs), Spare: options.Spare,
	}
	_, err := c.do(ctx, request{
		op:    "create topic " + topic,
		start: func(timeout env.Time, done func(core.Result)) { c.core.CreateTopic(q, timeout, done) },
		call: func() histories.Call {
			return histories.Call{Op: histories.CreateTopic, Topic: topic, Partitions: options.Partitions}
		},
	})
	return err
}

// configs lists the configs in the order of their names.
func configs(byName map[string]string) []*api.TopicConfig {
	var list []*api.TopicConfig
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		list = append(list, &api.TopicConfig{Name: name, Value: byName[name]})
	}
	return list
}

// TopicChange is a change of a topic's configs. Configs that it does not name keep their values.
type TopicChange struct {
	// Set holds new values by config name.
	Set map[string]string
	// Unset names the configs that return to their defaults.
	Unset []string
	// ValidateOnly checks the change without making it.
	ValidateOnly bool
}

// AlterTopic changes configs of a topic, such as cleanup.policy, replication.factor or
// retention.ms. Partitions apply the change within about a second, but new replicas
// first copy their logs. Metadata shows the configs that are set. An unknown name or an invalid value
// is refused with INVALID_CONFIG.
func (c *Client) AlterTopic(ctx context.Context, topic string, change TopicChange) error {
	_, err := c.do(ctx, request{
		op: "alter topic " + topic,
		start: func(timeout env.Time, done func(core.Result)) {
			q := &api.AlterTopicRequest{Set: configs(change.Set), Unset: change.Unset, ValidateOnly: change.ValidateOnly}
			if !q.ValidateOnly {
				c.config.History.noteConfigs(topic, q.Set)
			}
			c.core.AlterTopic(topic, q, timeout, done)
		},
	})
	return err
}

// AddPartitions adds partitions to a topic, until it has the given number. Afterwards a key may map
// to another partition. After an error whose Definite field is false, the partitions may have been
// added anyway, so check their number before you try again.
func (c *Client) AddPartitions(ctx context.Context, topic string, partitions int32) error {
	_, err := c.do(ctx, request{
		op: fmt.Sprintf("give topic %s %d partitions", topic, partitions),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.AddPartitions(topic, partitions, timeout, done)
		},
	})
	return err
}

// DeleteTopic deletes a topic with all its records.
func (c *Client) DeleteTopic(ctx context.Context, topic string) error {
	_, err := c.do(ctx, request{
		op:    "delete topic " + topic,
		start: func(timeout env.Time, done func(core.Result)) { c.core.DeleteTopic(topic, timeout, done) },
		call:  func() histories.Call { return histories.Call{Op: histories.DeleteTopic, Topic: topic} },
	})
	if err == nil {
		c.forgetTopic(topic)
	}
	return err
}

// Metadata returns all nodes, and the named topics with their partitions and leaders. Without a
// name it returns all topics. The read is linearizable.
func (c *Client) Metadata(ctx context.Context, topics ...string) (*api.MetadataResponse, error) {
	q, op := &api.MetadataRequest{Linearizable: true}, "look up all topics"
	if len(topics) > 0 {
		op = "look up topic " + strings.Join(topics, ", ")
	}
	for _, name := range topics {
		q.Topics = append(q.Topics, &api.TopicRef{Name: name})
	}
	r, err := c.do(ctx, request{
		op:    op,
		start: func(timeout env.Time, done func(core.Result)) { c.core.Metadata(q, timeout, done) },
	})
	return r.Response.GetMetadata(), err
}

// MoveReplica moves a replica of a partition from one node to another. With from == 0 it only adds
// a replica, and with to == 0 it only removes one. It returns once the move is decided; Metadata
// shows the progress. To cancel a move, move its new replica back. A move after which the replicas
// would have no live majority is refused with NO_LIVE_MAJORITY.
func (c *Client) MoveReplica(ctx context.Context, topic string, partition int32, from, to uint64) error {
	_, err := c.do(ctx, request{
		op: fmt.Sprintf("move a replica of %s partition %d from node %d to node %d", topic, partition, from, to),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.MoveReplica(topic, api.Partition(partition), api.NodeID(from), api.NodeID(to), timeout, done)
		},
	})
	return err
}

// ElectLeader makes a node the leader of a partition, or of the meta group if the topic is empty.
// The node must have a replica. It stays the preferred leader until a later call names another
// node. If node is 0, the preference is removed, and the cluster chooses the leader again.
func (c *Client) ElectLeader(ctx context.Context, topic string, partition int32, node uint64) error {
	op := fmt.Sprintf("elect node %d leader of %s partition %d", node, topic, partition)
	if node == 0 {
		op = fmt.Sprintf("elect nobody leader of %s partition %d", topic, partition)
	}
	_, err := c.do(ctx, request{
		op: op,
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.ElectLeader(topic, api.Partition(partition), api.NodeID(node), timeout, done)
		},
	})
	return err
}

// RemoveNode removes a node that holds no replicas from the cluster.
func (c *Client) RemoveNode(ctx context.Context, node uint64) error {
	_, err := c.do(ctx, request{
		op:    fmt.Sprintf("remove node %d", node),
		start: func(timeout env.Time, done func(core.Result)) { c.core.RemoveNode(api.NodeID(node), timeout, done) },
	})
	return err
}

// DescribeNode asks the node at an address for its replicas.
func (c *Client) DescribeNode(ctx context.Context, address string) (*api.DescribeNodeResponse, error) {
	r, err := c.do(ctx, request{
		op: "describe the node at " + address,
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.DescribeNode(env.Endpoint(address), timeout, done)
		},
	})
	return r.Response.GetDescribeNode(), err
}
