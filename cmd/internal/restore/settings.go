package restore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
)

// adoptSettings gives the backup's settings to a cluster without topics and settings. Any other keeps its
// own, because a default could delete the records of its topics.
func (r *run) adoptSettings(ctx context.Context) error {
	cluster, err := r.client.Metadata(ctx)
	if err != nil {
		return err
	}
	r.settings = cluster.Settings
	missing := maps.Clone(r.backup.Settings)
	for _, s := range cluster.Settings {
		if s.Node == 0 && missing[s.Name] == s.Value {
			delete(missing, s.Name)
		}
	}
	known := meta.AllSettings(cluster)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		if len(r.Topics) == 0 && !slices.ContainsFunc(known, func(s meta.SettingInfo) bool { return s.Name == name }) {
			r.notef("the backup's setting %q is left out, because it needs a higher cluster level", name+"="+missing[name])
			delete(missing, name)
		}
	}
	// A cluster may have a size from its first moment.
	configured := slices.ContainsFunc(cluster.Settings, func(s *api.Setting) bool { return s.Name != string(meta.ClusterSize) })
	inUse := configured || slices.ContainsFunc(cluster.Topics, func(t *api.TopicInfo) bool { return t.Name != api.GroupsTopic })
	switch names := slices.Sorted(maps.Keys(missing)); {
	case len(missing) == 0, len(r.Topics) > 0:
	case inUse, r.level < api.SettingsLevel:
		for _, name := range names {
			r.notef("the cluster keeps its settings, and lacks the backup's %q; see 'reprise cluster config'", name+"="+missing[name])
		}
	default:
		r.notef("the cluster gets the backup's settings %q", names)
		for _, name := range names {
			r.settings = append(r.settings, &api.Setting{Name: name, Value: missing[name]})
		}
		return r.client.AlterSettings(ctx, client.SettingsChange{Set: missing})
	}
	return nil
}

// addGroupConfigs gives groups the backup's configs. A value that a group has set in this cluster stays.
func (r *run) addGroupConfigs(ctx context.Context) error {
	if len(r.Topics) > 0 || len(r.backup.GroupConfigs) == 0 {
		return nil
	}
	if r.level < api.ShareLevel {
		r.lacks("", "the configs of groups are left out, because they need cluster level %d, and the cluster has %d; upgrade all nodes, and repeat the command", api.ShareLevel, r.level)
		return nil
	}
	groups, _, err := r.client.GroupConfigs(ctx, "")
	if err != nil {
		return err
	}
	existing := make(map[string][]*api.TopicConfig)
	for _, g := range groups {
		existing[g.Group] = g.Configs
	}
	for _, group := range slices.Sorted(maps.Keys(r.backup.GroupConfigs)) {
		missing := maps.Clone(r.backup.GroupConfigs[group])
		for _, c := range existing[group] {
			if saved, has := missing[c.Name]; has && saved != c.Value {
				r.notef("group %q keeps its %q; the backup has %q", group, c.Name+"="+c.Value, saved)
			}
			delete(missing, c.Name)
		}
		if len(missing) == 0 {
			continue
		}
		if err := r.setGroupConfigs(ctx, group, missing); err != nil {
			return err
		}
	}
	return nil
}

// setGroupConfigs sets those configs that the cluster accepts. A refused value must not cost a group the
// others, which may say where it begins, and whether it gets aborted records.
func (r *run) setGroupConfigs(ctx context.Context, group string, configs map[string]string) error {
	err := r.client.AlterGroupConfigs(ctx, group, client.GroupChange{Set: configs})
	switch invalid := errors.Is(err, &client.Error{Code: api.Code_INVALID_CONFIG}); {
	case invalid && len(configs) > 1:
		for _, name := range slices.Sorted(maps.Keys(configs)) {
			if err := r.setGroupConfigs(ctx, group, map[string]string{name: configs[name]}); err != nil {
				return err
			}
		}
	case invalid, errors.Is(err, &client.Error{Code: api.Code_INVALID_REQUEST}): // such as one group too many
		r.lacks("", "the configs %q of a group are left out: %v", slices.Sorted(maps.Keys(configs)), err)
	default:
		return err
	}
	return nil
}

// ownConfigs returns the configs that a topic must set itself, so that it keeps its records as it did in the source.
// It goes on inheriting those for which this cluster has the same default.
func (r *run) ownConfigs(t *topic) map[string]string {
	configs := map[string]string{}
	maps.Copy(configs, t.Configs)
	deleting := []string{"cleanup.policy", sizeConfig, "retention.ms"}
	if strings.Contains(configs["cleanup.policy"], "compact") {
		deleting = append(deleting, "delete.retention.ms", "min.compaction.lag.ms")
	}
	unset := slices.DeleteFunc(deleting, func(name string) bool { _, has := configs[name]; return has })
	for _, name := range slices.Concat(t.Inherited, unset) {
		here, source := meta.TopicDefault(r.settings, name)
		if value, has := configs[name]; has {
			source = value
		}
		if here == source || t.overrides(name) && slices.Contains(unset, name) {
			delete(configs, name)
			continue
		}
		configs[name] = source
		r.notef("topic %q needs its own %q, because this cluster's default is %q", t.Name, name+"="+source, here)
	}
	return configs
}

// overrides reports whether the existing topic sets a config.
func (t *topic) overrides(config string) bool {
	return slices.ContainsFunc(t.existing.GetConfigs(), func(c *api.TopicConfig) bool { return c.Name == config && !c.IsDefault })
}
