package meta

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// settings are the values that are set for the cluster, or for one node. They are nil if there are none.
type settings map[Setting]textValue

// Setting returns the cluster's value of a setting. If it is not set, the value is the built-in
// default. A word is given as its index, so true is 1.
func (s *State) Setting(name Setting) (value int64, set bool) {
	if v, set := s.settings[name]; set {
		return v.number, true
	}
	return name.kind().standard, false
}

// NodeSetting is like Setting, but a node's own value comes first.
func (s *State) NodeSetting(node api.NodeID, name Setting) (value int64, set bool) {
	if n := s.Node(node); n != nil {
		if v, set := n.settings[name]; set {
			return v.number, true
		}
	}
	return s.Setting(name)
}

// Settings lists the values that are set for a node, or with 0 for the cluster, by name.
func (s *State) Settings(node api.NodeID) (list []*api.Setting) {
	if k := s.settingsOf(node); k != nil && len(*k) > 0 {
		for _, name := range slices.Sorted(maps.Keys(*k)) {
			list = append(list, &api.Setting{Name: string(name), Value: (*k)[name].text, Node: uint64(node)})
		}
	}
	return list
}

// In is State.Setting for a list that came with metadata.
func (name Setting) In(list []*api.Setting) (value int64, set bool) {
	for _, one := range list {
		if one.Name == string(name) && one.Node == 0 {
			return name.kind().parse(one.Value)
		}
	}
	return name.kind().standard, false
}

// settingsOf returns the values of a node, or with 0 of the cluster. It returns nil for an unknown node.
func (s *State) settingsOf(node api.NodeID) *settings {
	if node == 0 {
		return &s.settings
	}
	if n := s.Node(node); n != nil {
		return &n.settings
	}
	return nil
}

// inherits reports whether a topic takes a config from the cluster's settings. The topic of the consumer
// groups takes none.
func (s *State) inherits(t *Topic, c Config) bool {
	return s.defaults.set[c] && !t.configs.set[c] && t.Name != api.GroupsTopic
}

// defaultFactor returns the number of replicas of a new topic whose creator names none.
func (s *State) defaultFactor(topic string) int {
	if s.setsFactorOf(topic) {
		return int(s.settings[DefaultFactor].number)
	}
	return min(DefaultReplicas, len(s.eligibleNodes()))
}

// setsFactorOf reports whether an operator has set the default replication factor, and it applies to a topic.
func (s *State) setsFactorOf(topic string) bool {
	_, set := s.settings[DefaultFactor]
	return set && topic != api.GroupsTopic
}

// settingsAfter returns the values that a valid request would leave, or the reason why it is refused.
func (s *State) settingsAfter(r *api.AlterSettingsRequest) (settings, *api.Error) {
	present := s.settingsOf(api.NodeID(r.Node))
	if present == nil {
		return nil, unknownNode(r.Node)
	}
	k := maps.Clone(*present)
	for _, name := range r.Unset {
		if delete(k, Setting(name)); len(k) == 0 {
			k = nil
		}
	}
	for _, one := range r.Set {
		value, _ := Setting(one.Name).kind().read(one.Value)
		k.put(Setting(one.Name), value)
	}
	for _, low := range settingKinds {
		if low.ceiling == "" {
			continue
		}
		if least, most := k.or(low.name, low.standard), k.or(low.ceiling, low.ceiling.kind().standard); least > most {
			return nil, api.Errorf(api.Code_INVALID_CONFIG, "%s=%d would be above %s=%d; change both at once", low.name, least, low.ceiling, most)
		}
	}
	return k, nil
}

func (s *State) alterSettings(r *api.AlterSettingsRequest) *api.Response {
	next, err := s.settingsAfter(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	size := s.size()
	*s.settingsOf(api.NodeID(r.Node)) = next
	s.settingsVersion++
	if s.size() < size {
		s.limitRegrowth()
	}
	s.changeDefaults(s.settings.defaults())
	return api.NewResponse(&api.AlterSettingsResponse{})
}

// SettingsVersion grows with each change of settings.
func (s *State) SettingsVersion() uint64 { return s.settingsVersion }

// changeDefaults gives a new version to the configs of each topic that the change reaches.
func (s *State) changeDefaults(next configs) {
	var changed []Config
	for c := range configCount {
		if next.set[c] != s.defaults.set[c] || next.values[c] != s.defaults.values[c] {
			changed = append(changed, c)
		}
	}
	s.defaults = next
	for _, t := range s.topics {
		if t.Name != api.GroupsTopic && slices.ContainsFunc(changed, func(c Config) bool { return !t.configs.set[c] }) {
			t.ConfigVersion++
		}
	}
}

func (k *settings) put(name Setting, value textValue) {
	if *k == nil {
		*k = make(settings)
	}
	(*k)[name] = value
}

// defaults returns the topic configs for which the settings give a default.
func (k settings) defaults() (d configs) {
	for _, kind := range settingKinds {
		if v, set := k[kind.name]; set && kind.scale > 0 && !d.set[kind.config] {
			value := v.number
			if value > 0 {
				value *= kind.scale
			}
			d.setTo(kind.config, value)
		}
	}
	return d
}

func checkAlterSettings(r *api.AlterSettingsRequest) *api.Error {
	for _, one := range r.GetSet() {
		if err := checkSetting(one, r.GetNode()); err != nil {
			return err
		}
	}
	names := namesIn(r.GetSet(), r.GetUnset())
	if len(names) == 0 {
		return api.Errorf(api.Code_INVALID_CONFIG, "nothing is to be changed; set or unset a setting")
	}
	for i, name := range names { // an error ends the loop within the length of the table
		switch {
		case Setting(name).kind() == nil:
			return unknownSetting(name)
		case slices.Contains(names[:i], name):
			return api.Errorf(api.Code_INVALID_CONFIG, "setting %s is given twice; set it once or unset it once", name)
		}
	}
	return nil
}

// namesIn returns the names that a change sets or unsets.
func namesIn(set []*api.TopicConfig, unset []string) []string {
	names := slices.Clone(unset)
	for _, one := range set {
		names = append(names, one.GetName())
	}
	return names
}

func checkSettingLevels(level api.Level, r *api.AlterSettingsRequest) *api.Error {
	for _, name := range namesIn(r.GetSet(), r.GetUnset()) {
		if k := Setting(name).kind(); k != nil && k.level > level {
			return belowLevel(api.Code_INVALID_CONFIG, "setting "+name, k.level, level)
		}
	}
	return nil
}

func checkSetting(one *api.TopicConfig, node uint64) *api.Error {
	k := Setting(one.GetName()).kind()
	if k == nil {
		return unknownSetting(one.GetName())
	}
	if _, ok := k.parse(one.GetValue()); !ok {
		return api.Errorf(api.Code_INVALID_CONFIG, "setting %s cannot be %s; give %s (%s)", k.name, quote(one.GetValue()), k.describe(), k.note)
	}
	if node != 0 && !k.perNode {
		return api.Errorf(api.Code_INVALID_CONFIG, "setting %s is the same on all nodes; set it for the cluster (in Kafka's tools, with --entity-default)", k.name)
	}
	return nil
}

func unknownSetting(name string) *api.Error {
	for _, k := range settingKinds {
		if k.scale > 0 && k.config.String() == name {
			return api.Errorf(api.Code_INVALID_CONFIG, "%s is a config of a topic; its default is the setting %s", name, k.name)
		}
	}
	return api.Errorf(api.Code_INVALID_CONFIG, "the cluster has no setting %s that can be changed; see reprise cluster config --help", quote(name))
}

// appendSettings appends the settings to a saved state.
func (s *State) appendSettings(b []byte) []byte {
	if s.level < api.SettingsLevel {
		return b
	}
	b = s.settings.append(codec.AppendUvarint(b, s.settingsVersion))
	for _, n := range s.nodes {
		b = n.settings.append(b)
	}
	return b
}

func (k settings) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(k)))
	for _, name := range slices.Sorted(maps.Keys(k)) {
		b = codec.AppendUvarint(codec.AppendBytes(b, string(name)), uint64(k[name].number)+1)
		if name.kind().accepts != nil {
			b = codec.AppendBytes(b, k[name].text)
		}
	}
	return b
}

func (r *loader) readSettings() {
	s := r.state
	if s.level < api.SettingsLevel {
		return
	}
	s.settingsVersion, s.settings = r.number(), r.settings(0)
	s.defaults = s.settings.defaults()
	for _, n := range s.nodes {
		n.settings = r.settings(n.ID)
	}
}

// settings reads the values of a node, or with 0 of the cluster. They must ascend by name.
func (r *loader) settings(node api.NodeID) (k settings) {
	const leastBytes = 2
	var last Setting
	for range r.Count(leastBytes) {
		name, value := Setting(r.String()), int64(r.Uvarint()-1)
		kind := name.kind()
		if r.need(name > last && kind != nil && kind.has(value) && kind.level <= r.state.level && (node == 0 || kind.perNode)); r.bad {
			return nil
		}
		v := textValue{kind.format(value), value}
		if kind.accepts != nil {
			v.text = r.String()
			r.need(kind.accepts(v.text))
		}
		k.put(name, v)
		last = name
	}
	return k
}
