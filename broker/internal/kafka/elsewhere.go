package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file sends clients away from a node that cannot serve them. For the requests that any node may
// answer, the protocol has no error that says so: clients keep asking the node that they are connected
// to, until the connection ends. docs/design/kafka.md has the rules and their reasons.

const (
	// startWait is how long a new connection waits for a node that is starting.
	startWait = 2 * env.Second
	// stuckTime is how long a client may ask a cut-off node in vain. Meanwhile it can use the partitions
	// that the node still leads. sarama gives up after 750 ms.
	stuckTime = 500 * env.Millisecond
)

// ErrElsewhere is in Output.Err if the client has done nothing wrong, and another node may serve it.
var ErrElsewhere = errors.New("the client is sent to another node")

// errCutOff is NOT_CONTROLLER in an answer.
var errCutOff = api.Errorf(api.Code_META_UNAVAILABLE, "this node reaches no leader of the meta group; ask another, or see cluster status")

// IsNew reports whether the client has had no answer yet, other than to ApiVersions and its login.
func (c *Conn) IsNew() bool { return !c.used }

func (x *exchange) isHandshake() bool {
	return x.key == kmsg.ApiVersions || x.key == kmsg.SASLHandshake || x.key == kmsg.SASLAuthenticate
}

// sendAway closes the connection in place of an answer, because of the node's state.
func (x *exchange) sendAway(reason error) { x.hangUp(fmt.Errorf("%w: %w", ErrElsewhere, reason)) }

// awaitStart calls a function after a pause, unless the connection has used up its startWait. It reports
// whether it will.
func (x *exchange) awaitStart(again func()) bool {
	const pause = startWait / 40
	if x.conn.waited >= startWait {
		return false
	}
	x.conn.waited += pause
	x.after(pause, again)
	return true
}

// askStarted is like ask, but waits for a node that is starting.
func (x *exchange) askStarted(q *api.MetadataRequest, done func(*api.Response)) {
	x.ask(q, func(r *api.Response) {
		if r.GetError().GetCode() != api.Code_NOT_READY || !x.awaitStart(func() { x.askStarted(q, done) }) {
			done(r)
		}
	})
}

// inVain is called if the node is cut off, and its answer will make the client ask again. The first such
// answers are given, because other nodes may know no more. After stuckTime the client is sent away.
func (x *exchange) inVain() {
	switch c := x.conn; {
	case c.leaveAt == 0:
		c.leaveAt = c.now + stuckTime
	case c.now >= c.leaveAt && c.used:
		if x.key != kmsg.FindCoordinator {
			x.sendAway(errCutOff)
			return
		}
		// The connection ends after the answer, because librdkafka does not repeat a lookup that gets none.
		x.then(func() { x.err = fmt.Errorf("%w: %w", ErrElsewhere, errCutOff) })
	}
}

// giveUp ends the retries of a request at a node that is cut off. last is the node's latest answer.
func (x *exchange) giveUp(last *api.Response, done func(*api.Response)) {
	switch x.key {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions:
		done(&api.Response{Error: errCutOff}) // only NOT_CONTROLLER makes all clients look for another controller
	case kmsg.InitProducerID:
		done(last)
		x.inVain()
	default:
		x.sendAway(errCutOff) // an error would reach the application
	}
}

// controller returns the node for admin requests. Every node takes them, so that is the answering node,
// unless it is cut off. It then draws another, because it cannot tell which ones are better off.
func (x *exchange) controller(v *view) int32 {
	var others []uint64
	for _, node := range v.GetNodes() {
		if id := node.GetId(); v.GetCutOff() && v.isUp(id) && id != v.GetNodeId() {
			others = append(others, id)
		}
	}
	if len(others) == 0 {
		return v.brokerID(v.GetNodeId())
	}
	return v.brokerID(others[x.conn.cfg.Random.Below(int64(len(others)))])
}

// doubtsTopic reports whether the node is cut off, and unsure whether a topic exists or who leads it.
func (v *view) doubtsTopic(t kmsg.MetadataResponseTopic) bool {
	return v.GetCutOff() && (t.ErrorCode == codeLeaderNotAvailable || t.ErrorCode == codeUnknownTopicID ||
		slices.ContainsFunc(v.byUUID[t.TopicID].GetPartitions(), (*api.PartitionInfo).GetLeaderInDoubt))
}

// doubtsCoordinator reports whether the node is cut off, and unsure who coordinates a key.
func (v *view) doubtsCoordinator(key string) bool {
	shards := v.byName[offsetsTopic].GetPartitions()
	return v.GetCutOff() && (len(shards) == 0 || shards[api.GroupShard(key, len(shards))].GetLeaderInDoubt())
}

// standIn returns the node itself if it is cut off, and otherwise nil. FindCoordinator names it in place of
// an unknown coordinator, so the client gets NOT_COORDINATOR and begins a new lookup. An error would not do:
// librdkafka repeats its lookup for a transaction's offsets twice at the same node, and then waits forever.
func (v *view) standIn() *api.NodeInfo {
	for _, node := range v.GetNodes() {
		if v.GetCutOff() && node.GetId() == v.GetNodeId() {
			return node
		}
	}
	return nil
}
