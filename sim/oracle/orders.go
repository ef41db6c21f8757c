package oracle

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/internal/effects"
)

// ConfigLost: a topic's configs, partitions or replicas are not as its administrators have asked.
const ConfigLost Name = "config-lost"

// The subjects of orders. The first five are the configs of a topic.
const (
	retentionTime  = "retention.ms"
	retentionBytes = "retention.bytes"
	segmentBytes   = "segment.bytes"
	messageBytes   = "max.message.bytes"
	replicaCount   = "replication.factor"
	partitionCount = "the number of partitions"
	// cleanupPolicy is 1 for a policy that suspends retention, and 0 for one with "delete".
	cleanupPolicy = "cleanup.policy"
	// compacts is 1 for a policy with "compact", and 0 for any other.
	compacts      = "compacts"
	tombstoneTime = "delete.retention.ms"
	minLag        = "min.compaction.lag.ms"
	// moved is 1 for a command that may add or remove replicas of a partition, and 0 for one that moves one.
	moved = "moved"
)

// trimmed is the subject of the requests to delete a partition's records.
func trimmed(partition int) string { return fmt.Sprint("trimmed ", partition) }

// unlimited stands for a limit that is not set, and for a value that the cluster may choose.
const unlimited = math.MaxInt64

// orders are what clients have asked of topics, as the wire shows it. The checks take their expected
// values from here and not from meta's state, which may be wrong itself.
type orders struct {
	// byTopic has the orders for each topic name.
	byTopic map[string][]*order
	// waiting has the orders of the attempts without an answer.
	waiting map[callKey]*order
	// unsettled are the acknowledged orders that have no version yet.
	unsettled []*order
	defaults  map[string]int64
}

// order is one request, with all attempts that have its idempotency token.
type order struct {
	// topic is 0 if the request names none by id. creates: the order is for a new topic.
	topic   api.TopicID
	creates bool
	token   string
	values  map[string]int64
	// sent is the time of the first attempt. acked is that of the first success, 0 without one.
	sent, acked env.Time
	// open counts the attempts that were not refused for certain.
	open int
	// A node that has applied meta up to index knows the order, and so does a partition whose settings
	// have version. Both are valid if settled is set.
	settled bool
	index   api.Index
	version uint64
	// ofCluster: the order changes settings. versions then has the version for each topic that there was.
	ofCluster bool
	versions  map[api.TopicID]uint64
}

func newOrders() orders {
	return orders{
		byTopic: make(map[string][]*order), waiting: make(map[callKey]*order),
		defaults: map[string]int64{
			retentionTime: unlimited, retentionBytes: unlimited, segmentBytes: unlimited, messageBytes: 1 << 20,
			replicaCount: unlimited, partitionCount: unlimited, cleanupPolicy: 0, compacts: 0, tombstoneTime: 86_400_000, minLag: 0,
			"segment.ms": 604_800_000, recordBytes: largestRecordLimit,
			timestampType: 0, timestampBehind: unlimited, timestampAhead: unlimited, timestampBoth: unlimited, compressionType: 0,
		},
	}
}

// FoundedWith tells the oracle the default segment size that the cluster's first node was given.
func (l *logs) FoundedWith(defaultSegmentBytes uint64) {
	l.orders.defaults[segmentBytes] = int64(defaultSegmentBytes)
}

// noteOrder notes a client's request, if it changes a topic or settings.
func (l *logs) noteOrder(from env.Endpoint, q *api.Request) {
	ref, values := l.orders.parse(q)
	if ref == nil {
		return
	}
	name, token := ref.GetName(), string(q.GetIdempotencyToken())
	if t := l.topic(api.TopicID(ref.GetId())); t != nil {
		name = t.Name
	}
	list := l.orders.byTopic[name]
	at := slices.IndexFunc(list, func(o *order) bool { return token != "" && o.token == token })
	if at < 0 {
		at, list = len(list), append(list, &order{
			topic: api.TopicID(ref.GetId()), creates: q.GetCreateTopic() != nil, token: token, values: values, sent: l.world.Now(),
			ofCluster: q.GetAlterSettings() != nil,
		})
	}
	list[at].open++
	l.orders.byTopic[name], l.orders.waiting[callKey{from, q.GetId()}] = list, list[at]
}

// parse returns the topic that a request changes, nil if there is none, and the values that it sets.
func (s *orders) parse(q *api.Request) (*api.TopicRef, map[string]int64) {
	switch body := q.GetBody().(type) {
	case *api.Request_CreateTopic:
		c, values := body.CreateTopic, make(map[string]int64)
		given := map[string]int64{partitionCount: int64(c.GetPartitions()), replicaCount: int64(c.GetReplicationFactor()), segmentBytes: int64(c.GetSegmentBytes())}
		for _, subject := range append(slices.Sorted(maps.Keys(s.defaults)), slices.Sorted(maps.Keys(effects.Synonyms))...) {
			if values[subject] = given[subject]; values[subject] <= 0 {
				values[subject] = inherited
			}
		}
		return &api.TopicRef{Name: c.GetName()}, withConfigs(values, c.GetConfigs())
	case *api.Request_AlterTopic:
		if body.AlterTopic.GetValidateOnly() {
			return nil, nil
		}
		return body.AlterTopic.GetTopic(), withConfigs(unsetting(body.AlterTopic.GetUnset()), body.AlterTopic.GetSet())
	case *api.Request_AlterSettings:
		return orderedSettings(body.AlterSettings)
	case *api.Request_AddPartitions:
		return body.AddPartitions.GetTopic(), map[string]int64{partitionCount: int64(body.AddPartitions.GetPartitions())}
	case *api.Request_DeleteRecords:
		d := body.DeleteRecords
		return d.GetTopic(), map[string]int64{trimmed(int(d.GetPartition())): orUnlimited(d.GetBefore())}
	case *api.Request_RestoreRecords:
		r := body.RestoreRecords
		return r.GetTopic(), map[string]int64{trimmed(int(r.GetPartition())): r.GetLogStart()}
	case *api.Request_Reassign:
		return body.Reassign.GetTopic(), map[string]int64{moved: 1}
	case *api.Request_MoveReplica:
		if m := body.MoveReplica; m.GetFrom() == 0 || m.GetTo() == 0 {
			return m.GetTopic(), map[string]int64{moved: 1}
		}
		return body.MoveReplica.GetTopic(), map[string]int64{moved: 0}
	}
	return nil, nil
}

// unsetting returns the values of an order that unsets configs or settings.
func unsetting(names []string) map[string]int64 {
	values := make(map[string]int64)
	for _, name := range names {
		if values[name] = inherited; strings.HasSuffix(name, cleanupPolicy) {
			values[compacts] = inherited
		}
	}
	return values
}

func withConfigs(values map[string]int64, configs []*api.TopicConfig) map[string]int64 {
	for _, c := range configs {
		config := strings.TrimPrefix(c.GetName(), "log.") // a default has the words of its config
		switch value, err := strconv.ParseInt(c.GetValue(), 10, 64); {
		case config == cleanupPolicy:
			has := func(word string) int64 { return int64(min(strings.Count(c.GetValue(), word), 1)) }
			values[c.GetName()], values[compacts] = 1-has("delete"), has("compact")
		case config == replicaSelector:
			values[config] = int64(min(len(c.GetValue()), 1))
		case words[config] != nil:
			values[c.GetName()] = int64(max(slices.Index(words[config], c.GetValue()), 0))
		case strings.HasSuffix(c.GetName(), ".ratio"): // a fraction, even if it is 0 or 1
		case err == nil:
			values[c.GetName()] = orUnlimited(value)
		}
	}
	return values
}

// orUnlimited converts the -1 by which requests say "no limit".
func orUnlimited(value int64) int64 {
	if value == -1 {
		return unlimited
	}
	return value
}

// noteOutcome notes a node's answer to an order.
func (l *logs) noteOutcome(to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	o := l.orders.waiting[key]
	if o == nil {
		return
	}
	delete(l.orders.waiting, key)
	switch {
	case r.GetError().GetCode().Definite():
		o.open--
	case r.GetError() == nil && o.acked == 0:
		o.acked = l.world.Now()
		l.orders.unsettled = append(l.orders.unsettled, o)
	}
}

// settleTime is how long after an acknowledgement the oracle's copy of meta has the change. It may lag,
// because it is read from segments, and a write to those may fail.
const settleTime = env.Second

// settle gives index and version to the orders that the oracle's copy of meta must include by now.
// Call it before that copy gets another entry, and before the orders are used.
func (l *logs) settle() {
	for s := &l.orders; len(s.unsettled) > 0 && s.unsettled[0].acked+settleTime <= l.world.Now(); s.unsettled = s.unsettled[1:] {
		if o, t := s.unsettled[0], l.Meta().TopicByID(s.unsettled[0].topic); t != nil {
			o.settled, o.index, o.version = true, l.groups[api.MetaGroup].last(), t.ConfigVersion
		} else if o.ofCluster {
			l.settleSettings(o)
		}
	}
}

// possible returns the values that a subject of a topic may have, ascending. An order counts from its
// first attempt until it is refused, or until a later one is acknowledged and known.
func (l *logs) possible(t *Topic, subject string, known func(*order) bool) []int64 {
	values, _ := l.counting(t, subject, known)
	if len(values) == 0 || slices.Contains(values, inherited) {
		values = append(slices.DeleteFunc(values, func(v int64) bool { return v == inherited }), l.possibleDefaults(t, subject, known)...)
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// counting returns the values of the orders that count, and whether one has replaced the first value for certain.
func (l *logs) counting(t *Topic, subject string, known func(*order) bool) (values []int64, replaced bool) {
	l.settle()
	var counting []*order
	replacedBefore := env.Time(-1)
	for _, o := range l.orders.byTopic[t.Name] {
		if _, sets := o.values[subject]; sets && o.open > 0 && (o.topic == 0 || o.topic == t.ID) {
			counting = append(counting, o)
			if o.acked > 0 && o.topic == t.ID && known(o) {
				replacedBefore = max(replacedBefore, o.sent)
			}
		}
	}
	for _, o := range counting {
		if replaced := replacedBefore >= 0 && (o.creates || o.acked > 0 && o.acked < replacedBefore); !replaced {
			values = append(values, o.values[subject])
		}
	}
	return values, replacedBefore >= 0
}

func acknowledged(*order) bool { return true }
func noneKnown(*order) bool    { return false }

// checkTopics compares what meta has of each topic with the orders. The cluster must be at rest.
func (l *logs) checkTopics() {
	for _, have := range l.Meta().Topics() {
		t := l.topic(have.ID)
		if t.Name == api.GroupsTopic {
			continue // the cluster creates it
		}
		l.checkOrdered(t, partitionCount, int64(len(have.Partitions)))
		l.checkOrdered(t, cleanupPolicy, withConfigs(map[string]int64{}, l.Meta().Configs(have))[cleanupPolicy]) // listed only when set
		for _, c := range l.Meta().Configs(have) {
			value, isNumber := withConfigs(map[string]int64{}, []*api.TopicConfig{c})[c.GetName()]
			if isNumber && c.GetName() != replicaCount && c.GetName() != cleanupPolicy {
				l.checkOrdered(t, c.GetName(), value)
			}
		}
		// A command for one replica overrides the factor, and a move may cancel a change of the factor.
		moves := l.possible(t, moved, noneKnown)
		if len(moves) == 0 || !slices.Contains(moves, 1) && len(l.possible(t, replicaCount, noneKnown)) == 1 {
			for _, p := range have.Partitions {
				l.checkOrdered(t, replicaCount, orderedReplicas(p, len(l.Meta().Nodes())))
			}
		}
	}
}

// orderedReplicas counts no spare, present or awaited. Package effects judges whether the partition should have one.
// Replicas that the partition has yet to get count only while no node is left to take one.
func orderedReplicas(p *meta.Partition, nodes int) int64 {
	count := len(p.Wanted())
	switch {
	case p.HasSpare():
		count--
	case count == nodes:
		count += p.LostReplicas()
		if p.WantsSpare() {
			count--
		}
	}
	return int64(count)
}

func (l *logs) checkOrdered(t *Topic, subject string, have int64) {
	want := l.possible(t, subject, acknowledged)
	chosen := subject != retentionTime && subject != retentionBytes && slices.Contains(want, unlimited)
	if !chosen && !slices.Contains(want, have) {
		l.fail(ConfigLost, About(Retention).In(api.MetaGroup), "%s of topic %s is %s, but by the requests that were not refused or replaced it must be %s",
			subject, t.Name, valuesText(have), valuesText(want...))
	}
}

func valuesText(values ...int64) (text string) {
	for i, value := range values {
		if i > 0 {
			text += " or "
		}
		if value == unlimited {
			text += "unlimited"
		} else {
			text += strconv.FormatInt(value, 10)
		}
	}
	return text
}
