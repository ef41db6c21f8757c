package meta

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

const (
	// MaxConfiguredGroups limits the groups that have configs of their own.
	MaxConfiguredGroups = 10_000
	maxGroupName        = 249
)

// GroupConfig has the configs that are in force for a group.
type GroupConfig struct {
	// Consumer applies to members by KIP-848. Share and all further fields apply to a share group.
	Consumer, Share Timing
	LockDuration    api.Milliseconds
	// DeliveryLimit is how often a record is delivered at most. MaxLocks limits a partition's records in flight.
	DeliveryLimit, MaxLocks int
	Isolation               api.Isolation
	// Renew: consumers may renew their locks.
	Renew bool
	// Start is where the group begins in a partition: LATEST, EARLIEST, or AT_TIME, which is StartAge ago.
	Start    api.OffsetSpec
	StartAge api.Milliseconds
	// DeadLetterTopic is "" if the group has none. CopyRecord: its letters have the records' keys and values.
	DeadLetterTopic string
	CopyRecord      bool
}

// Timing has a member's session timeout, and the time between its heartbeats.
type Timing struct{ Session, Heartbeat api.Milliseconds }

// groupConfigs has the values that groups have set, by group and by place in groupKinds. No inner map is empty.
// Meta does not know which groups exist, so configs may precede and outlive their group. A duration keeps its
// spelling, because tools compare it with the one they set.
type groupConfigs map[string]map[int]textValue

// GroupConfig returns the configs of a group, which need not exist.
func (s *State) GroupConfig(group string) GroupConfig {
	own := s.groupConfigs[group]
	value := func(c int) int64 {
		if v, set := own[c]; set {
			return s.settings.clamp(c, v).number
		}
		return s.settings.or(groupKinds[c].fallback, groupKinds[c].standard)
	}
	timing := func(session, heartbeat int64) Timing {
		return Timing{api.Milliseconds(session), api.Milliseconds(min(heartbeat, session/2))}
	}
	g := GroupConfig{
		Consumer: timing(value(consumerSession), value(consumerHeartbeat)), Share: timing(value(shareSession), value(shareHeartbeat)),
		LockDuration: api.Milliseconds(value(lockDuration)), DeliveryLimit: int(value(deliveryLimit)), MaxLocks: int(value(maxLocks)),
		Isolation: api.Isolation_READ_UNCOMMITTED, Renew: value(shareRenew) == 1,
		DeadLetterTopic: own[deadLetterTopic].text, CopyRecord: value(copyRecord) == 1,
	}
	if value(shareIsolation) == 1 {
		g.Isolation = api.Isolation_READ_COMMITTED
	}
	switch start := value(shareStart); start {
	case startLatest:
		g.Start = api.OffsetSpec_LATEST
	case startEarliest:
		g.Start = api.OffsetSpec_EARLIEST
	default:
		g.Start, g.StartAge = api.OffsetSpec_AT_TIME, api.Milliseconds(start-startByAge)
	}
	return g
}

// DescribeGroupConfigs lists the defaults, and the own values of a group, or with "" of all groups.
func (s *State) DescribeGroupConfigs(group string) *api.DescribeGroupConfigsResponse {
	out, names := &api.DescribeGroupConfigsResponse{}, []string{group}
	for _, k := range groupKinds {
		_, set := s.settings[k.fallback]
		out.Defaults = append(out.Defaults, &api.TopicConfig{Name: k.name, Value: k.format(s.settings.or(k.fallback, k.standard)), IsDefault: true, FromCluster: set})
	}
	if group == "" {
		names = slices.Sorted(maps.Keys(s.groupConfigs))
	}
	for _, name := range names {
		out.Groups = append(out.Groups, &api.GroupConfigs{Group: name, Configs: s.groupConfigs.list(name, s.settings.clamp)})
	}
	return out
}

func (k settings) or(name Setting, standard int64) int64 {
	if value, set := k[name]; set {
		return value.number
	}
	return standard
}

func (k settings) bounds(c int) (least, most int64) {
	kind := &groupKinds[c]
	return k.or(kind.lowest, kind.least), k.or(kind.highest, kind.most)
}

// clamp keeps a group's own value within bounds that have changed since it was set.
func (k settings) clamp(c int, v textValue) textValue {
	least, most := k.bounds(c)
	if n := min(max(v.number, least), most); n != v.number {
		return textValue{groupKinds[c].format(n), n}
	}
	return v
}

func checkAlterGroupConfigs(r *api.AlterGroupConfigsRequest) *api.Error {
	if n := len(r.GetGroup()); n == 0 || n > maxGroupName {
		return api.Errorf(api.Code_INVALID_REQUEST, "the name of a group has 1 to %d bytes, not %d", maxGroupName, n)
	}
	names := namesIn(r.GetSet(), r.GetUnset())
	if len(names) == 0 {
		return api.Errorf(api.Code_INVALID_CONFIG, "nothing is to be changed; set or unset a config")
	}
	for i, name := range names { // an error ends the loop within the length of the table
		switch {
		case groupKindNamed(name) < 0:
			return api.Errorf(api.Code_INVALID_CONFIG, "there is no config %s of a group; see reprise group config --help", quote(name))
		case slices.Contains(names[:i], name):
			return api.Errorf(api.Code_INVALID_CONFIG, "config %s is given twice; set it once or unset it once", name)
		}
	}
	for _, one := range r.GetSet() {
		c := groupKindNamed(one.Name)
		if _, ok := parseGroupValue(c, one.Value); !ok {
			return api.Errorf(api.Code_INVALID_CONFIG, "config %s cannot be %s; give %s (%s)", one.Name, quote(one.Value), groupKinds[c].describe(), groupKinds[c].note)
		}
	}
	return nil
}

// refusal returns the reason why a valid request cannot be applied under the cluster's settings, or nil.
func (g groupConfigs) refusal(r *api.AlterGroupConfigsRequest, cluster settings) *api.Error {
	if len(r.Set) > 0 && g[r.Group] == nil && len(g) >= MaxConfiguredGroups {
		return api.Errorf(api.Code_INVALID_REQUEST, "%d groups have configs, which is as many as there may be; unset some, or use the cluster's defaults", len(g))
	}
	for _, one := range r.Set {
		c := groupKindNamed(one.Name)
		v, _ := parseGroupValue(c, one.Value)
		if least, most := cluster.bounds(c); v.number < least || v.number > most {
			return api.Errorf(api.Code_INVALID_CONFIG, "config %s cannot be %d; give %d to %d, or change the cluster's settings %s and %s",
				one.Name, v.number, least, most, groupKinds[c].lowest, groupKinds[c].highest)
		}
	}
	return nil
}

func (g groupConfigs) apply(r *api.AlterGroupConfigsRequest, cluster settings) *api.Response {
	if err := g.refusal(r, cluster); err != nil {
		return &api.Response{Error: err}
	}
	g.alter(r)
	return api.NewResponse(&api.AlterGroupConfigsResponse{})
}

func (g groupConfigs) alter(r *api.AlterGroupConfigsRequest) {
	if g[r.Group] == nil {
		g[r.Group] = make(map[int]textValue)
	}
	own := g[r.Group]
	for _, name := range r.Unset {
		delete(own, groupKindNamed(name))
	}
	for _, one := range r.Set {
		c := groupKindNamed(one.Name)
		own[c], _ = parseGroupValue(c, one.Value)
	}
	if len(own) == 0 {
		delete(g, r.Group)
	}
}

func (g groupConfigs) list(group string, show func(int, textValue) textValue) (list []*api.TopicConfig) {
	for _, c := range slices.Sorted(maps.Keys(g[group])) {
		list = append(list, &api.TopicConfig{Name: groupKinds[c].name, Value: show(c, g[group][c]).text})
	}
	return list
}

func asSet(_ int, v textValue) textValue { return v }

func (g groupConfigs) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(g)))
	for _, name := range slices.Sorted(maps.Keys(g)) {
		b = appendConfigs(codec.AppendBytes(b, name), g.list(name, asSet))
	}
	return b
}

// readGroupConfigs reads the configs of groups. They must be as append writes them.
func (r *loader) readGroupConfigs() {
	const leastBytes = 3
	g, last := r.state.groupConfigs, ""
	for range r.Count(leastBytes) {
		q := &api.AlterGroupConfigsRequest{Group: r.String(), Set: fields{r.Reader}.configs()}
		if r.need(q.Group > last && len(g) < MaxConfiguredGroups && checkAlterGroupConfigs(q) == nil); r.bad {
			return
		}
		r.need(checkDeadLetterLevel(r.state.level, q) == nil)
		g.alter(q)
		r.need(slices.EqualFunc(q.Set, g.list(q.Group, asSet), func(a, b *api.TopicConfig) bool { return a.Name == b.Name && a.Value == b.Value }))
		last = q.Group
	}
}
