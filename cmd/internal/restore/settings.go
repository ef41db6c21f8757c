package restore

import (
	"context"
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
	inUse := len(cluster.Settings) > 0 || slices.ContainsFunc(cluster.Topics, func(t *api.TopicInfo) bool { return t.Name != api.GroupsTopic })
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
