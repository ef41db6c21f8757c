package meta

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Config identifies a topic config. The values are stored on disk, so they must never change.
type Config byte

// These configs have the names and meanings of Kafka's topic configs.
const (
	// MaxMessageBytes limits the size of a record batch, both as sent and after decompression.
	MaxMessageBytes Config = iota
	// RetentionBytes is how much of each partition is kept at least; NoLimit keeps all.
	RetentionBytes
	// RetentionTime is how long records are kept at least, in milliseconds. NoLimit keeps them for
	// ever. 0 deletes them as soon as possible. At cluster level 0 (see api.Level), the value 0 is
	// refused.
	RetentionTime
	// SegmentBytes is the size at which segments are rolled.
	SegmentBytes
	// ReplicationFactor is the number of replicas of each partition. Setting it adds or removes
	// replicas once, and new partitions get that many. It has no default value, and is refused below
	// api.ReplicaChangesLevel.
	ReplicationFactor
	configCount
)

// NoLimit is the value of a retention that keeps everything.
const NoLimit = -1

// Bounds of max.message.bytes.
const (
	MinMessageBytes     = 1 << 10
	HighestMessageBytes = 8 << 20
	DefaultMessageBytes = 1 << 20
)

// kinds describes each config.
var kinds = [configCount]struct {
	name      string
	low, high int64
	// unlimited: NoLimit is allowed, too, and is the default.
	unlimited bool
	unit      string
}{
	{"max.message.bytes", MinMessageBytes, HighestMessageBytes, false, "bytes"},
	{"retention.bytes", 0, math.MaxInt64, true, "bytes"},
	{"retention.ms", 0, math.MaxInt64, true, "milliseconds"},
	{"segment.bytes", MinSegmentBytes, MaxSegmentBytes, false, "bytes"},
	{"replication.factor", 1, MaxReplicas, false, "replicas"},
}

// configs are the configs that a topic has set.
type configs struct {
	set    [configCount]bool
	values [configCount]int64
}

// Config returns the value of a config. If the topic has not set it, the value is the default, and
// set is false.
func (s *State) Config(t *Topic, c Config) (value int64, set bool) {
	switch {
	case t.configs.set[c]:
		return t.configs.values[c], true
	case c == MaxMessageBytes:
		return DefaultMessageBytes, false
	case c == SegmentBytes:
		return int64(s.segmentBytes), false
	}
	return NoLimit, false
}

// Configs lists the configs of a topic by name: those that are set, and those that have a default.
func (s *State) Configs(t *Topic) []*api.TopicConfig {
	var list []*api.TopicConfig
	for _, c := range byName {
		if value, set := s.Config(t, c); set || c != ReplicationFactor {
			list = append(list, &api.TopicConfig{Name: kinds[c].name, Value: strconv.FormatInt(value, 10), IsDefault: !set})
		}
	}
	return list
}

// byName lists the configs in the order of their names.
var byName = [configCount]Config{MaxMessageBytes, ReplicationFactor, RetentionBytes, RetentionTime, SegmentBytes}

// ValidateAlter returns the error that this request would get, or nil if it would succeed.
func (s *State) ValidateAlter(r *api.AlterTopicRequest) *api.Error {
	if err := cmp.Or(checkAlterTopic(r), checkLevel(s.level, api.NewRequest(r))); err != nil {
		return err
	}
	_, err := s.topicToAlter(r)
	return err
}

// topicToAlter returns the topic of a valid request, or the reason why it cannot be altered now.
func (s *State) topicToAlter(r *api.AlterTopicRequest) (*Topic, *api.Error) {
	t, err := s.ResolveTopic(r.GetTopic())
	if err != nil {
		return nil, err
	}
	if !namesFactor(r) || len(r.GetSet())+len(r.GetUnset()) > 1 {
		err = refuseGroupsTopic(t)
	}
	if factor := factorIn(r.GetSet()); factor > 0 && err == nil {
		err = s.checkFactor(t, factor)
	}
	return t, err
}

// namesFactor reports whether a request sets or unsets the replication factor.
func namesFactor(r *api.AlterTopicRequest) bool {
	return factorIn(r.GetSet()) > 0 || slices.Contains(r.GetUnset(), kinds[ReplicationFactor].name)
}

func (s *State) alterTopic(r *api.AlterTopicRequest, silent []api.NodeID) *api.Response {
	t, err := s.topicToAlter(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	for _, name := range r.Unset {
		c, _ := configNamed(name)
		t.configs.set[c], t.configs.values[c] = false, 0
	}
	t.configs.put(r.Set)
	t.ConfigVersion++
	if factor := factorIn(r.Set); factor > 0 {
		loads := s.loads(silent)
		for _, p := range t.Partitions {
			p.resize(loads, factor)
		}
	}
	return api.NewResponse(&api.AlterTopicResponse{})
}

func (k *configs) setTo(c Config, value int64) { k.set[c], k.values[c] = true, value }

// put sets the valid configs of a list.
func (k *configs) put(list []*api.TopicConfig) {
	for _, one := range list {
		if c, value, err := parseConfig(one); err == nil {
			k.setTo(c, value)
		}
	}
}

func checkAlterTopic(r *api.AlterTopicRequest) *api.Error {
	if len(r.GetSet())+len(r.GetUnset()) == 0 {
		return api.Errorf(api.Code_INVALID_CONFIG, "nothing is to be changed; set or unset some of %s", configNames())
	}
	if err := checkConfigs(r.GetSet()); err != nil {
		return err
	}
	for i, name := range r.GetUnset() {
		_, ok := configNamed(name)
		set := slices.ContainsFunc(r.GetSet(), func(c *api.TopicConfig) bool { return c.GetName() == name })
		switch {
		case !ok:
			return unknownConfig(name)
		case set || slices.Contains(r.GetUnset()[:i], name):
			return api.Errorf(api.Code_INVALID_CONFIG, "config %s is given twice; set it once or unset it once", name)
		}
	}
	return checkTopicRef(r.GetTopic())
}

// checkConfigs checks configs that are to be set.
func checkConfigs(list []*api.TopicConfig) *api.Error {
	var seen [configCount]bool
	for _, one := range list {
		c, _, err := parseConfig(one)
		if err != nil {
			return err
		}
		if seen[c] {
			return api.Errorf(api.Code_INVALID_CONFIG, "config %s is given twice; set it once", kinds[c].name)
		}
		seen[c] = true
	}
	return nil
}

// checkLevel refuses configs that need a higher cluster level. Nodes of older releases would refuse
// them when applying the command, so their state would diverge from that of newer nodes.
func checkLevel(level api.Level, request *api.Request) *api.Error {
	var k configs
	k.put(request.GetCreateTopic().GetConfigs())
	k.put(request.GetAlterTopic().GetSet())
	switch {
	case k.set[RetentionTime] && k.values[RetentionTime] == 0 && level < 1:
		return api.Errorf(api.Code_INVALID_CONFIG,
			"config %s cannot be 0 while nodes of an older release are in the cluster, which do not know it; upgrade them (see cluster status), or give 1", kinds[RetentionTime].name)
	case (k.set[ReplicationFactor] || namesFactor(request.GetAlterTopic())) && level < api.ReplicaChangesLevel:
		return api.Errorf(api.Code_INVALID_CONFIG,
			"config %s needs cluster level %d, and nodes of an older release keep the cluster at %d; upgrade them (see cluster status), or add and remove replicas with cluster move",
			kinds[ReplicationFactor].name, api.ReplicaChangesLevel, level)
	}
	return nil
}

func configNamed(name string) (Config, bool) {
	for c := range configCount {
		if kinds[c].name == name {
			return c, true
		}
	}
	return 0, false
}

func parseConfig(one *api.TopicConfig) (Config, int64, *api.Error) {
	c, ok := configNamed(one.GetName())
	if !ok {
		return 0, 0, unknownConfig(one.GetName())
	}
	value, err := strconv.ParseInt(one.GetValue(), 10, 64)
	if err != nil || !validConfig(c, value) {
		return 0, 0, api.Errorf(api.Code_INVALID_CONFIG, "config %s cannot be %s; give %s", kinds[c].name, quote(one.GetValue()), rangeOf(c))
	}
	return c, value, nil
}

func validConfig(c Config, value int64) bool {
	k := &kinds[c]
	return value >= k.low && value <= k.high || k.unlimited && value == NoLimit
}

// rangeOf describes the values that a config may have.
func rangeOf(c Config) string {
	k := &kinds[c]
	if k.unlimited {
		return fmt.Sprintf("%d or more %s, or %d for no limit", k.low, k.unit, NoLimit)
	}
	return fmt.Sprintf("%d to %d %s", k.low, k.high, k.unit)
}

func unknownConfig(name string) *api.Error {
	return api.Errorf(api.Code_INVALID_CONFIG, "there is no config %s of a topic; there are %s", quote(name), configNames())
}

func configNames() string {
	var names []string
	for _, c := range byName {
		names = append(names, kinds[c].name)
	}
	return strings.Join(names, ", ")
}
