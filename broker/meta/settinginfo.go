package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// SettingInfo describes a row of the table of settings.
type SettingInfo struct {
	Name string
	Type ConfigType
	// Default is the built-in value, and Values names all that are allowed.
	Default, Values string
	// Note says what the setting does.
	Note string
	// Config is the topic config of which the setting is the default, or "".
	Config string
	// OfGroups: the setting is the default or a bound of a group config.
	OfGroups bool
	// PerNode: a node may have a value of its own.
	PerNode bool
	// Replaced: Default does not apply, because the cluster has set this default of Config, or another.
	Replaced bool
}

// AllSettings describes every setting, for the cluster of some metadata. With nil, it is a cluster of three
// nodes that was founded without flags.
func AllSettings(m *api.MetadataResponse) []SettingInfo {
	all, defaults, replicas := make([]SettingInfo, len(settingKinds)), settingsIn(m.GetSettings()).defaults(), DefaultReplicas
	present := replicas
	if m != nil {
		eligible := slices.DeleteFunc(slices.Clone(m.Nodes), func(n *api.NodeInfo) bool { return n.Removing || n.Draining })
		// A tool may read the default factor, and then ask for that number explicitly.
		size, _ := ClusterSize.In(m.Settings)
		replicas = min(replicas, max(len(eligible), int(size)))
		present = min(present, len(eligible))
	}
	for i, k := range settingKinds {
		switch {
		case k.name == DefaultFactor:
			k.standard = int64(replicas)
		case k.config == minInSync:
			k.standard = majorityOf(present)
		case k.config == SegmentBytes && m != nil:
			k.standard = int64(m.DefaultSegmentBytes)
		}
		all[i] = SettingInfo{Name: string(k.name), Type: k.typ, Default: k.format(k.standard), Values: k.describe(), Note: k.note, PerNode: k.perNode, OfGroups: k.ofGroups}
		if k.scale > 0 {
			all[i].Config, all[i].Replaced = k.config.String(), defaults.set[k.config]
		}
	}
	return slices.DeleteFunc(all, func(s SettingInfo) bool { return m != nil && Setting(s.Name).kind().level > api.Level(m.Level) })
}

// CheckSetting returns an error unless the cluster has a setting with this name that can take this value.
func CheckSetting(name, value string) *api.Error {
	return checkSetting(&api.TopicConfig{Name: name, Value: value}, 0)
}

// TopicDefault returns the value that the listed settings give to a config of the topics that do not set it,
// and its built-in default.
func TopicDefault(list []*api.Setting, config string) (value, builtIn string) {
	c, ok := configNamed(config)
	if !ok {
		return "", ""
	}
	builtIn = kinds[c].format(kinds[c].standard)
	if d := settingsIn(list).defaults(); d.set[c] {
		return kinds[c].format(d.values[c]), builtIn
	}
	return builtIn, builtIn
}

// settingsIn returns the cluster's values in a list. It ignores what only a newer release knows.
func settingsIn(list []*api.Setting) (k settings) {
	for _, one := range list {
		if kind := Setting(one.Name).kind(); kind != nil && one.Node == 0 {
			if value, ok := kind.read(one.Value); ok {
				k.put(kind.name, value)
			}
		}
	}
	return k
}
