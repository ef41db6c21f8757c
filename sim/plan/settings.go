package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// ClusterConfig sets the cluster's setting Fault.Name to Fault.Value.
const ClusterConfig Kind = "cluster-config"

// simulatedSetting is a setting that a ClusterConfig may change.
type simulatedSetting struct {
	name string
	// least, if above 0, is the lowest number with which the clients can do their work.
	least int64
	draw  func(*prng.Stream) string
	// shield is the value by which topics override a default that could refuse their records; see KeepAll.
	shield string
}

// simulatedSettings begins with those of retention, then of compaction, and ends with those that have a shield.
// A KafkaAdmin changes the settings for new topics.
var simulatedSettings = []simulatedSetting{
	{name: "log.retention.ms", draw: decimal(retentionTime)},
	{name: "log.retention.bytes", draw: decimal(retentionBytes)},
	{name: "log.retention.minutes", draw: among("-1", "1", "2")},
	{name: "log.retention.hours", draw: among("-1", "1", "168")},
	{name: "log.cleaner.delete.retention.ms", draw: decimal(deleteRetention)},
	{name: "log.cleaner.min.compaction.lag.ms", draw: decimal(minLag)},
	{name: "log.cleaner.max.compaction.lag.ms", draw: decimal(maxLag)},
	{name: "log.cleaner.min.cleanable.ratio", draw: among("0", "0.25", "1")},
	{name: "log.roll.ms", draw: among("64", "500", "4000")},
	{name: "log.roll.hours", draw: among("1", "168")},
	{name: "log.segment.bytes", draw: decimal(segmentBytes)},
	{name: "message.max.bytes", least: 2 << 20, draw: among("2097152", "8388608")},
	{name: "offsets.retention.minutes", least: 600, draw: among("600", "1440", "12000")},
	{name: "transaction.max.timeout.ms", least: 900_000, draw: among("900000", "7200000")},
	{name: consumerSession, least: 6000, draw: among("6000", "10000", "45000")},
	{name: "group.consumer.heartbeat.interval.ms", draw: among("100", "5000")},
	{name: "group.max.session.timeout.ms", least: 6000, draw: among("6000", "7200000")},
	{name: replicaSelector, draw: among(emptyValue)},
	{name: "log.message.timestamp.type", draw: among("LogAppendTime", "LogAppendTime", "CreateTime")},
	{name: "compression.type", draw: among("uncompressed", "gzip", "snappy", "lz4", "zstd", "producer")},
	{name: "compression.gzip.level", draw: among("1", "9")},
	{name: "compression.lz4.level", draw: among("1", "17")},
	{name: "compression.zstd.level", draw: among("1", "9")},
	{name: DefaultPolicy, draw: among(Policies...), shield: "delete"},
	{name: "log.message.timestamp.before.max.ms", draw: decimal(timeBound), shield: noBound},
	{name: "log.message.timestamp.after.max.ms", draw: decimal(timeBound), shield: noBound},
	{name: "log.message.timestamp.difference.max.ms", draw: decimal(timeBound), shield: noBound},
	{name: RecordBytes, least: kibi, draw: decimal(recordBytes), shield: "2147483639"},
}

const (
	retentionSettings, compactionSettings, shieldedSettings = 4, 6, 5
	noBound                                                 = "9223372036854775807"

	consumerSession = "group.consumer.session.timeout.ms"
	replicaSelector = "replica.selector.class"
	// emptyValue stands for the empty text, because an empty Fault.Value restores the default.
	emptyValue = "none"
	// DefaultPolicy is the setting that is the default of cleanup.policy.
	DefaultPolicy = "log.cleanup.policy"
)

func settingNamed(name string) simulatedSetting {
	return simulatedSettings[slices.IndexFunc(simulatedSettings, func(s simulatedSetting) bool { return s.name == name })]
}

func among(values ...string) func(*prng.Stream) string {
	return func(s *prng.Stream) string { return oneOf(s, values...) }
}

func decimal(draw func(*prng.Stream) int64) func(*prng.Stream) string {
	return func(s *prng.Stream) string { return fmt.Sprint(draw(s)) }
}

// SettingsChange returns the request that a ClusterConfig stands for.
func (f *Fault) SettingsChange() *api.AlterSettingsRequest {
	switch f.Value {
	case "":
		return &api.AlterSettingsRequest{Unset: []string{f.Name}}
	case emptyValue:
		return &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: f.Name}}}
	}
	return &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: f.Name, Value: f.Value}}}
}

// KeepAll returns the configs that shield a topic from the plan's defaults that delete or refuse records.
func (p *Plan) KeepAll() []*api.TopicConfig { return append(p.NoRetention(), p.NoRefusals()...) }

// NoRetention returns the configs that override the plan's default retention, or nil if there is none.
func (p *Plan) NoRetention() []*api.TopicConfig {
	if !p.ChangesSetting("log.retention.") {
		return nil
	}
	return []*api.TopicConfig{{Name: "retention.ms", Value: "-1"}, {Name: "retention.bytes", Value: "-1"}}
}

// NoRefusals returns the configs that override the plan's defaults that refuse records. A cluster of older
// nodes does not accept them.
func (p *Plan) NoRefusals() (list []*api.TopicConfig) {
	for _, s := range simulatedSettings {
		if s.shield != "" && p.ChangesSetting(s.name) {
			list = append(list, &api.TopicConfig{Name: strings.TrimPrefix(s.name, "log."), Value: s.shield})
		}
	}
	return list
}

// ChangesSetting reports whether a fault changes a setting whose name has the prefix.
func (p *Plan) ChangesSetting(prefix string) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == ClusterConfig && strings.HasPrefix(f.Name, prefix) })
}

func (f *Fault) checkClusterConfig() error {
	var names []string
	for _, s := range simulatedSettings {
		if names = append(names, s.name); s.name != f.Name {
			continue
		}
		if n, _ := strconv.ParseInt(f.Value, 10, 64); f.Value != "" && s.least > 0 && n < s.least {
			return fmt.Errorf("%s is simulated with a number of at least %d", s.name, s.least)
		}
		return nil
	}
	return fmt.Errorf("give the name of a simulated setting: %s", strings.Join(names, ", "))
}

// addSettings changes the cluster's settings. Only the main topic of a workload with retention inherits
// the defaults that delete or refuse records. All other topics override them.
func (g *generator) addSettings() {
	s, w := g.seed.Split(string(ClusterConfig)), &g.plan.Workload
	if !s.Chance(1, 4) && !(w.Retains() && s.Chance(1, 2)) {
		return
	}
	if w.Retains() && !g.plan.Config.Older && s.Chance(1, 2) {
		g.inheritRetention(s)
	}
	cut := len(simulatedSettings) - shieldedSettings
	harmless, shielded := simulatedSettings[:cut], simulatedSettings[cut:]
	g.addFaults(s, ClusterConfig, s.Between(4, 12), func(s *prng.Stream, f *Fault) {
		one := oneOf(s, harmless...)
		switch {
		case w.Retains() && s.Chance(1, 2):
			one = harmless[min(s.Below(retentionSettings), s.Below(retentionSettings))]
		case w.Retains() && !g.plan.Config.Older && s.Chance(2, 3):
			one = oneOf(s, shielded...)
		case g.plan.Pipeline.Compacts() && s.Chance(1, 2):
			one = harmless[retentionSettings+s.Below(compactionSettings)]
		case s.Chance(1, 3):
			one = settingNamed(oneOf(s, consumerSession, replicaSelector))
		}
		if f.Name = one.name; s.Chance(3, 4) {
			f.Value = one.draw(s)
		}
	})
}

// inheritRetention moves the main topic's retention time to the cluster. Most later changes of it only unset it.
func (g *generator) inheritRetention(s *prng.Stream) {
	g.plan.Workload.RetentionTime = 0
	for i := range g.plan.Faults {
		if f := &g.plan.Faults[i]; f.Kind == RetainTime && s.Chance(3, 4) {
			f.Strength = 0
		}
	}
	g.schedule(Fault{Kind: ClusterConfig, At: quiet, Name: "log.retention.ms", Value: fmt.Sprint(retentionTime(s))})
}
