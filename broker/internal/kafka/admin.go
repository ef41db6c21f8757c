package kafka

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxResources limits the topics that one request changes, or whose configs it reads. It also
	// limits the partitions that one request reassigns.
	maxResources = 10_000
	// maxLeaderWait limits how long a request waits for leaders.
	maxLeaderWait = 10 * env.Second
)

func invalidRequest(message string) *api.Error {
	return &api.Error{Code: api.Code_INVALID_REQUEST, Message: message}
}

var (
	errRepeated = invalidRequest("the request names it more than once")
	errTooMany  = api.Errorf(api.Code_INVALID_REQUEST, "one request is for at most %d topics or partitions; send several", maxResources)
)

// onceEach returns the first element for each key, and for each of those the reason to refuse it, or
// nil: its key is repeated, or the list is too long.
func onceEach[T any, K comparable](list []T, key func(T) K) (firsts []T, refusals []*api.Error) {
	var refusal *api.Error
	if len(list) > maxResources {
		refusal = errTooMany
	}
	places := make(map[K]int)
	for _, element := range list {
		if i, seen := places[key(element)]; seen {
			refusals[i] = errRepeated
			continue
		}
		places[key(element)] = len(firsts)
		firsts, refusals = append(firsts, element), append(refusals, refusal)
	}
	return firsts, refusals
}

// mapped returns the results of a function for the elements of a list.
func mapped[T, R any](list []T, f func(T) R) []R {
	results := make([]R, len(list))
	for i, element := range list {
		results[i] = f(element)
	}
	return results
}

// changeUnless is change, unless there is a refusal. Then that is the answer.
func (x *exchange) changeUnless(refusal *api.Error, body api.RequestBody, done func(*api.Response)) {
	if refusal != nil {
		done(&api.Response{Error: refusal})
		return
	}
	x.change(body, done)
}

// latest is topics, or allTopics for nil, with the changes that other nodes have acknowledged. While
// the meta group has no leader, the view has what this node knows.
func (x *exchange) latest(names []string, done func(*view)) {
	x.ask(&api.MetadataRequest{OnlyNamed: true, Linearizable: true}, func(*api.Response) { x.topicsOrAll(names, done) })
}

// confirmed is latest for a change that is computed from the view. If the view may be old, done also
// gets the error with which to refuse the change.
func (x *exchange) confirmed(names []string, done func(*view, *api.Error)) {
	x.retry(&api.MetadataRequest{OnlyNamed: true, Linearizable: true}, func(r *api.Response) {
		x.topicsOrAll(names, func(v *view) { done(v, r.GetError()) })
	})
}

func (x *exchange) topicsOrAll(names []string, done func(*view)) {
	if names == nil {
		x.allTopics(done)
	} else {
		x.topics(names, done)
	}
}

// leaderDeadline is when a request with a timeout stops waiting for leaders. It uses half of the
// time, so that the answer comes before the client gives up.
func (x *exchange) leaderDeadline(timeoutMillis int32) env.Time {
	return x.conn.now + min(env.Time(timeoutMillis)*env.Millisecond/2, maxLeaderWait)
}

// watch looks topics up until they are as wanted or a deadline passes. done gets the last view.
func (x *exchange) watch(names []string, deadline env.Time, wanted func(*view) bool, done func(*view)) {
	pause := minPause
	var look func()
	look = func() {
		x.topics(names, func(v *view) {
			if wanted(v) || x.conn.now >= deadline {
				done(v)
				return
			}
			x.after(min(pause, deadline-x.conn.now), look)
			pause = min(2*pause, maxPause)
		})
	}
	look()
}

// isLed reports whether all partitions of the view have leaders.
func (v *view) isLed() bool {
	return !slices.ContainsFunc(v.Topics, func(t *api.TopicInfo) bool {
		return slices.ContainsFunc(t.Partitions, func(p *api.PartitionInfo) bool { return !v.isUp(p.Leader) })
	})
}

// partition returns a partition, or the reason why the view lacks it.
func (v *view) partition(topic string, number int32) (*api.PartitionInfo, *api.Error) {
	t, e := v.topic(topic)
	switch {
	case e != nil:
		return nil, e
	case number < 0 || int(number) >= len(t.Partitions):
		return nil, api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "the topic has the partitions 0 to %d, not %d", len(t.Partitions)-1, number)
	}
	return t.Partitions[number], nil
}

// partitionList is how several requests name some partitions of a topic.
type partitionList = struct {
	Topic       string
	Partitions  []int32
	UnknownTags kmsg.Tags
}

// selection returns the test of whether a request names a partition. A list of nil names all.
func selection[T ~partitionList](lists []T) func(*api.TopicInfo, *api.PartitionInfo) bool {
	named := make(map[topicPartition]bool)
	for _, list := range lists {
		for _, number := range partitionList(list).Partitions {
			named[topicPartition{partitionList(list).Topic, number}] = true
		}
	}
	return func(t *api.TopicInfo, p *api.PartitionInfo) bool {
		return lists == nil || named[topicPartition{topicName(t.Name), p.Partition}]
	}
}

func assignmentOf(nodes []int32) *api.Assignment {
	return &api.Assignment{Nodes: mapped(nodes, func(node int32) uint64 { return uint64(node) })}
}
