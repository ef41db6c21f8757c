package meta

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Throttle is one of Kafka's two replication throttles. Each has a rate for a node, and a topic config
// that lists the replicas to which the rate applies.
type Throttle int

// A node is throttled as the source of a copy, or as its target.
const (
	LeaderThrottle Throttle = iota
	FollowerThrottle
)

// Rate returns the setting that has the throttle's bytes per second.
func (t Throttle) Rate() Setting { return [...]Setting{leaderRate, followerRate}[t] }

// Throttles reports whether a group's topic lists its replica on a node for a throttle.
func (s *State) Throttles(t Throttle, group api.GroupID, node api.NodeID) bool {
	p := s.PartitionOf(group)
	if p == nil {
		return false
	}
	list := &p.Topic.configs.lists[t]
	_, found := slices.BinarySearch(list.keys, replicaKey(uint64(p.Number), uint64(node)))
	return found || list.text == allReplicas
}

// replicaList is the value of a config that lists throttled replicas.
type replicaList struct {
	// text is allReplicas, or has elements PARTITION:NODE between commas.
	text string
	// keys has the replicaKey of each element, ascending.
	keys []uint64
}

const (
	allReplicas = "*"
	// maxListBytes is the longest string of Kafka's protocol.
	maxListBytes = 1<<15 - 1
)

// replicaLists stores 0 for an empty list and 1 for any other. The list itself is in configs.lists.
var replicaLists = domain{typ: ListConfig, high: 1, words: []string{""}}

func replicaKey(partition, node uint64) uint64 { return partition<<32 | node }

func parseReplicaList(text string) (list replicaList, ok bool) {
	if len(text) > maxListBytes {
		return list, false
	}
	if list.text = strings.ReplaceAll(text, " ", ""); list.text == allReplicas {
		return list, true
	}
	for element := range strings.SplitSeq(text, ",") {
		if element = strings.Trim(element, " "); element == "" {
			continue
		}
		left, right, _ := strings.Cut(element, ":")
		partition, badPartition := strconv.ParseUint(left, 10, 31)
		node, badNode := strconv.ParseUint(right, 10, 31)
		if badPartition != nil || badNode != nil {
			return replicaList{}, false
		}
		list.keys = append(list.keys, replicaKey(partition, node))
	}
	slices.Sort(list.keys)
	return list, true
}

func (c Config) listsReplicas() bool { return c == leaderThrottled || c == followerThrottled }

// parseThrottled is parseConfig for a config that lists replicas.
func parseThrottled(c Config, text string) (Config, int64, *api.Error) {
	list, ok := parseReplicaList(text)
	if !ok {
		return 0, 0, api.Errorf(api.Code_INVALID_CONFIG,
			"config %s cannot be %s; give * or a list of PARTITION:NODE, such as 0:1,0:2, of at most %d bytes", c, quote(text), maxListBytes)
	}
	return c, int64(min(len(list.text), 1)), nil
}

// setList keeps the text of a config if that lists replicas.
func (k *configs) setList(c Config, text string) {
	if c.listsReplicas() {
		k.lists[c-leaderThrottled], _ = parseReplicaList(text)
	}
}

// format returns the text of a config that has a value.
func (k *configs) format(c Config, value int64) string {
	if c.listsReplicas() {
		return k.lists[c-leaderThrottled].text
	}
	return kinds[c].format(value)
}
