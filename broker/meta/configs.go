package meta

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// configs are the configs that a topic has set.
type configs struct {
	set    [configCount]bool
	values [configCount]int64
	// lists has the throttled replicas, by Throttle.
	lists [2]replicaList
}

// Config returns the value of a config. If neither the topic nor the cluster's settings have one, it is
// the built-in default, and set is false.
func (s *State) Config(t *Topic, c Config) (value int64, set bool) {
	switch {
	case t.configs.set[c]:
		return t.configs.values[c], true
	case s.inherits(t, c):
		return s.defaults.values[c], true
	case c == SegmentBytes:
		return int64(s.segmentBytes), false
	}
	return kinds[c].standard, false
}

// Retention returns the limits of time and size by which a topic's records are deleted.
func (s *State) Retention(t *Topic) (milliseconds, bytes int64) {
	if !s.hasPolicy(t, "delete") {
		return NoLimit, NoLimit
	}
	milliseconds, _ = s.Config(t, RetentionTime)
	bytes, _ = s.Config(t, RetentionBytes)
	return milliseconds, bytes
}

// MinInSync returns how many replicas of a partition must have a record when it is acknowledged. Without the config
// that is 1, so a majority of whatever replicas there are is enough.
func (s *State) MinInSync(p *Partition) int {
	// Kafka does not apply the config to a partition that is meant to have one replica, and images for tests rely
	// on that. A partition that has lost replicas, or awaits them, is not meant to.
	if len(p.Founders) == 1 && len(p.wanted()) == 1 && p.LostReplicas() == 0 {
		return 1
	}
	least, _ := s.Config(p.Topic, minInSync)
	return int(least)
}

// Compacted reports whether a topic's cleanup.policy has compact.
func (s *State) Compacted(t *Topic) bool { return s.hasPolicy(t, "compact") }

// DirtyRatio returns a topic's min.cleanable.dirty.ratio times scale, rounded down.
func (s *State) DirtyRatio(t *Topic, scale int64) int64 {
	bits, _ := s.Config(t, dirtyRatio)
	return int64(math.Float64frombits(uint64(bits)) * float64(scale)) //detvet:allow floats a single product rounds alike on every machine
}

func (s *State) hasPolicy(t *Topic, name string) bool {
	policy, _ := s.Config(t, cleanupPolicy)
	return strings.Contains(kinds[cleanupPolicy].format(policy), name)
}

// Configs lists the configs of a topic by name: those that it sets or inherits, and the limits of size and
// retention in any case. The other defaults would only make all metadata larger.
func (s *State) Configs(t *Topic) []*api.TopicConfig {
	var list []*api.TopicConfig
	for _, c := range byName {
		if value, set := s.Config(t, c); set || c < ReplicationFactor {
			list = append(list, &api.TopicConfig{Name: kinds[c].name, Value: t.configs.format(c, value), IsDefault: !t.configs.set[c], FromCluster: s.inherits(t, c)})
		}
	}
	return list
}

// ConfigInfo describes a config and its value.
type ConfigInfo struct {
	Name, Value string
	Type        ConfigType
	// Set: the value is the topic's own.
	Set bool
	// FromCluster: the value is a setting of the cluster.
	FromCluster bool
	// Note says what the config does.
	Note string
}

// AllConfigs completes a list of State.Configs with the other defaults, for a topic with so many
// replicas, as Kafka's clients see them. The result is sorted by name.
func AllConfigs(listed []*api.TopicConfig, replicas int) []ConfigInfo {
	all := make([]ConfigInfo, 0, configCount)
	for _, c := range byName {
		k := &kinds[c]
		info := ConfigInfo{Name: k.name, Value: k.format(k.standard), Type: k.typ, Note: k.note}
		switch i := slices.IndexFunc(listed, func(l *api.TopicConfig) bool { return l.Name == k.name }); {
		case c == MaxMessageBytes && (i < 0 || listed[i].IsDefault && !listed[i].FromCluster):
			info.Value = k.format(k.standard + KafkaExtraBytes)
		case i >= 0:
			info.Value, info.Set, info.FromCluster = listed[i].Value, !listed[i].IsDefault, listed[i].FromCluster
		case c == minInSync:
			info.Value = k.format(majorityOf(replicas))
		case c == ReplicationFactor:
			continue // it has no default
		case c == timestampDistance:
			continue // Kafka 4 does not have it
		}
		all = append(all, info)
	}
	return all
}

// byName lists the configs in the order of their names.
var byName = func() (list [configCount]Config) {
	for c := range configCount {
		list[c] = c
	}
	slices.SortFunc(list[:], func(a, b Config) int { return cmp.Compare(kinds[a].name, kinds[b].name) })
	return list
}()

// topicToAlter returns the topic of a valid request, or the reason why it cannot be altered now.
func (s *State) topicToAlter(r *api.AlterTopicRequest) (*Topic, *api.Error) {
	t, err := s.ResolveTopic(r.GetTopic())
	if err != nil {
		return nil, err
	}
	if !namesFactor(r) || len(r.GetSet())+len(r.GetUnset()) > 1 {
		err = refuseGroupsTopic(t)
	}
	next := t.configs
	next.alter(r)
	fewest, most := MaxReplicas, 0
	for _, p := range t.Partitions {
		fewest, most = min(fewest, len(p.wanted())), max(most, len(p.wanted()))
	}
	if factor := factorIn(r.GetSet()); factor > 0 {
		return t, cmp.Or(err, s.checkFactor(t, factor), s.checkInSync(&next, most, factor))
	}
	return t, cmp.Or(err, s.checkInSync(&next, fewest, fewest))
}

// checkInSync refuses a number of replicas with which fewer than min.insync.replicas would acknowledge a
// record. had is their number before the change.
//
// As in Kafka, a partition with one replica may ask for 2, which counts once it has more. A higher value is
// refused there, because three replicas would not satisfy it.
func (s *State) checkInSync(k *configs, had, replicas int) *api.Error {
	least := k.values[minInSync]
	if alone := had == 1 && least == 2 && s.level >= api.ShareLevel; least > majorityOf(replicas) && !alone {
		return api.Errorf(api.Code_INVALID_CONFIG, "%s=%d needs %d replicas of each partition, not %d, because a majority acknowledges each record; lower it, or have more replicas",
			kinds[minInSync].name, least, 2*least-2, replicas)
	}
	return nil
}

func majorityOf(replicas int) int64 { return int64(replicas/2 + 1) }

// namesFactor reports whether a request sets or unsets the replication factor.
func namesFactor(r *api.AlterTopicRequest) bool {
	return factorIn(r.GetSet()) > 0 || slices.Contains(r.GetUnset(), kinds[ReplicationFactor].name)
}

func (s *State) alterTopic(r *api.AlterTopicRequest, silent []api.NodeID) *api.Response {
	t, err := s.topicToAlter(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	t.configs.alter(r)
	t.ConfigVersion++
	if factor := factorIn(r.Set); factor > 0 {
		t.Regrow = 0
		loads := s.loadsFor(t, silent)
		for _, p := range t.Partitions {
			p.resize(loads, factor)
			p.spare, p.formerSpare = false, 0
		}
	}
	return api.NewResponse(&api.AlterTopicResponse{})
}

func (k *configs) alter(r *api.AlterTopicRequest) {
	for _, name := range r.GetUnset() {
		c, _ := configNamed(name)
		k.set[c], k.values[c] = false, 0
		k.setList(c, "")
	}
	k.put(r.GetSet())
}

func (k *configs) setTo(c Config, value int64) { k.set[c], k.values[c] = true, value }

// put sets the valid configs of a list.
func (k *configs) put(list []*api.TopicConfig) {
	for _, one := range list {
		if c, value, err := parseConfig(one); err == nil {
			k.setTo(c, value)
			k.setList(c, one.GetValue())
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

// checkConfigLevels refuses the configs of a request that need a higher cluster level.
func checkConfigLevels(level api.Level, request *api.Request) *api.Error {
	var k configs
	for _, name := range request.GetAlterTopic().GetUnset() {
		if c, ok := configNamed(name); ok {
			k.setTo(c, kinds[c].standard)
		}
	}
	k.put(request.GetCreateTopic().GetConfigs())
	k.put(request.GetAlterTopic().GetSet())
	for c := range configCount {
		if needed := levelOfValue(c, k.values[c]); k.set[c] && needed > level {
			return belowLevel(api.Code_INVALID_CONFIG, "this change of config "+kinds[c].name, needed, level)
		}
	}
	return nil
}

// levelOfValue returns the lowest cluster level at which a config may have a value of its domain.
func levelOfValue(c Config, value int64) api.Level {
	return kinds[c].level(value, kinds[c].standard)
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
	if c.listsReplicas() {
		return parseThrottled(c, one.GetValue())
	}
	k := &kinds[c]
	value, ok := k.parse(one.GetValue())
	if ok {
		return c, value, nil
	}
	advice := k.describe()
	if k.low == k.high {
		advice += ", because " + k.note
	}
	return 0, 0, api.Errorf(api.Code_INVALID_CONFIG, "config %s cannot be %s; give %s", k.name, quote(one.GetValue()), advice)
}

func unknownConfig(name string) *api.Error {
	return api.Errorf(api.Code_INVALID_CONFIG, "there is no config %s of a topic; there are %s, and Kafka's other topic configs", quote(name), configNames())
}

// configNames names the most important configs.
func configNames() string {
	var names []string
	for _, c := range byName {
		if c <= minInSync {
			names = append(names, kinds[c].name)
		}
	}
	return strings.Join(names, ", ")
}
