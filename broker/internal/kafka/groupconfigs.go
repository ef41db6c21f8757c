package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

var groupConfigTable = meta.AllGroupConfigs()

// groupConfigs describes all configs of a group, which need not exist.
func (x *exchange) groupConfigs(group string, done func([]describedConfig, *api.Error)) {
	x.retry(&api.DescribeGroupConfigsRequest{Group: group}, func(r *api.Response) {
		var list []describedConfig
		for _, g := range r.GetDescribeGroupConfigs().GetGroups() {
			values := slices.Concat(g.Configs, r.GetDescribeGroupConfigs().Defaults)
			for _, c := range groupConfigTable {
				one := describedBy(groupSynonyms(c, values), c.Type, c.Note)
				one.Name = c.Name
				list = append(list, one)
			}
		}
		done(list, r.Error)
	})
}

// groupSynonyms lists where a config's value may come from, the strongest first.
func groupSynonyms(c meta.GroupConfigInfo, values []*api.TopicConfig) (chain []synonym) {
	for _, v := range values {
		switch {
		case v.Name != c.Name:
		case !v.IsDefault:
			chain = append(chain, synonym{Name: c.Name, Value: &v.Value, Source: kmsg.ConfigSourceGroupConfig})
		case v.FromCluster:
			chain = append(chain, synonym{Name: c.Setting, Value: &v.Value, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig})
		}
	}
	return append(chain, synonym{Name: cmp.Or(c.Setting, c.Name), Value: &c.Default, Source: kmsg.ConfigSourceDefaultConfig})
}

// groupAlteration translates a change of a group's configs. The request is nil if none has to be sent.
func (c configChange) groupAlteration() (api.RequestBody, *api.Error) {
	known := mapped(groupConfigTable, func(c meta.GroupConfigInfo) meta.ConfigInfo { return meta.ConfigInfo{Name: c.Name, Type: c.Type} })
	edits, e := c.editsOf(known)
	unset := slices.DeleteFunc(edits.GetUnset(), func(name string) bool {
		_, is := configNamed(known, name)
		return !is // Kafka ignores them, too
	})
	if len(edits.GetSet())+len(unset) == 0 {
		return nil, e
	}
	return &api.AlterGroupConfigsRequest{Group: c.name, Set: edits.Set, Unset: unset, ValidateOnly: c.validateOnly}, nil
}
