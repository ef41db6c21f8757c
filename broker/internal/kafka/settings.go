package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

type (
	describedConfig = kmsg.DescribeConfigsResponseResourceConfig
	synonym         = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

// createsTopics reports whether a Metadata request may create the topics that it names.
func (x *exchange) createsTopics(v *view) bool {
	if on, set := meta.AutoCreate.In(v.Settings); set {
		return on == 1
	}
	return x.conn.cfg.AutoCreateTopics
}

func (v *view) defaultPartitions() int32 {
	n, _ := meta.DefaultPartitions.In(v.Settings)
	return int32(n)
}

// brokerConfigs shows the cluster's settings as Kafka's broker configs.
type brokerConfigs struct {
	*view
	table []meta.SettingInfo
	conn  *Conn
}

func (x *exchange) brokerConfigs(v *view) brokerConfigs {
	b := brokerConfigs{v, meta.AllSettings(v.MetadataResponse), x.conn}
	for i := range b.table {
		switch s := &b.table[i]; {
		case s.Name == string(meta.AutoCreate):
			s.Default = strconv.FormatBool(x.conn.cfg.AutoCreateTopics)
		case s.Config == meta.MaxMessageBytes.String():
			s.Default = strconv.Itoa(meta.DefaultMessageBytes + meta.KafkaExtraBytes)
		}
	}
	return b
}

// values lists where a setting's value may come from, the strongest first: this node, the cluster, and the default.
func (b brokerConfigs) values(s meta.SettingInfo) (chain []synonym) {
	for _, one := range slices.Backward(b.Settings) {
		source := kmsg.ConfigSourceDynamicDefaultBrokerConfig
		if one.Node != 0 {
			source = kmsg.ConfigSourceDynamicBrokerConfig
		}
		if one.Name == s.Name {
			chain = append(chain, synonym{Name: s.Name, Value: &one.Value, Source: source})
		}
	}
	return append(chain, synonym{Name: s.Name, Value: &s.Default, Source: kmsg.ConfigSourceDefaultConfig})
}

// defaultsOf is like values, for all settings that are defaults of a topic config.
func (b brokerConfigs) defaultsOf(config string) []synonym {
	var set, builtIn []synonym
	for _, s := range b.table {
		if s.Config == config {
			chain := b.values(s)
			if set = append(set, chain[:len(chain)-1]...); builtIn == nil {
				builtIn = chain[len(chain)-1:]
			}
		}
	}
	return append(set, builtIn...)
}

// ofCluster describes the settings that are set for all nodes.
func (b brokerConfigs) ofCluster() (list []describedConfig) {
	for _, s := range b.table {
		chain := slices.DeleteFunc(b.values(s), func(v synonym) bool { return v.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig })
		if len(chain) > 0 {
			list = append(list, describedBy(chain, s.Type, s.Note))
		}
	}
	return list
}

// ofNode describes all settings as this node has them, and the fixed configs that tools ask for.
func (b brokerConfigs) ofNode() []describedConfig {
	list := b.fixed()
	for _, s := range b.table {
		c := describedBy(b.values(s), s.Type, s.Note)
		if s.Replaced && c.Source == kmsg.ConfigSourceDefaultConfig {
			c.Value, c.ConfigSynonyms = nil, b.defaultsOf(s.Config)
		}
		list = append(list, c)
	}
	return list
}

// describedBy describes the config whose value is the first of a chain.
func describedBy(chain []synonym, typ meta.ConfigType, note string) describedConfig {
	return describedConfig{
		Name: chain[0].Name, Value: chain[0].Value, Source: chain[0].Source, ConfigSynonyms: chain, ConfigType: kmsg.ConfigType(typ), Documentation: &note,
	}
}

// alteration translates a change of a broker's configs. The request is nil if none has to be sent.
func (b brokerConfigs) alteration(c configChange) (api.RequestBody, *api.Error) {
	present := mapped(b.table, func(s meta.SettingInfo) meta.ConfigInfo {
		return meta.ConfigInfo{Name: s.Name, Value: *b.values(s)[0].Value, Type: s.Type}
	})
	edits, e := c.editsOf(present)
	if e != nil {
		return nil, e
	}
	// As in Kafka, it is no error to delete a config that cannot be set. Tools do so when they clean up.
	unset := slices.DeleteFunc(edits.Unset, func(name string) bool {
		_, known := configNamed(present, name)
		return !known || api.Level(b.Level) < api.SettingsLevel
	})
	if len(edits.Set)+len(unset) == 0 {
		return nil, nil
	}
	q := &api.AlterSettingsRequest{Set: edits.Set, Unset: unset, ValidateOnly: c.validateOnly}
	if c.name != "" {
		q.Node = b.NodeId
	}
	return q, nil
}
