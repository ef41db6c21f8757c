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
	// least is the lowest value with which the clients can do their work.
	least int64
	draw  func(*prng.Stream) int64
}

// simulatedSettings begins with those of retention. A KafkaAdmin changes the settings for new topics.
var simulatedSettings = []simulatedSetting{
	{"log.retention.ms", -1, retentionTime},
	{"log.retention.bytes", -1, retentionBytes},
	{"log.retention.minutes", -1, among(-1, 1, 2)},
	{"log.retention.hours", -1, among(-1, 1, 168)},
	{"log.segment.bytes", 0, segmentBytes},
	{"log.roll.ms", 0, among(64, 500, 4_000)},
	{"message.max.bytes", 2 << 20, among(2<<20, 8<<20)},
	{"offsets.retention.minutes", 600, among(600, 1_440, 12_000)},
	{"transaction.max.timeout.ms", 900_000, among(900_000, 7_200_000)},
}

const retentionSettings = 4

func among(values ...int64) func(*prng.Stream) int64 {
	return func(s *prng.Stream) int64 { return oneOf(s, values...) }
}

// SettingsChange returns the request that a ClusterConfig stands for.
func (f *Fault) SettingsChange() *api.AlterSettingsRequest {
	if f.Value == "" {
		return &api.AlterSettingsRequest{Unset: []string{f.Name}}
	}
	return &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: f.Name, Value: f.Value}}}
}

// KeepAll returns the configs that shield a topic from the plan's default retention, or nil if there is none.
func (p *Plan) KeepAll() []*api.TopicConfig {
	if !slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == ClusterConfig && strings.HasPrefix(f.Name, "log.retention.") }) {
		return nil
	}
	return []*api.TopicConfig{{Name: "retention.ms", Value: "-1"}, {Name: "retention.bytes", Value: "-1"}}
}

func (f *Fault) checkClusterConfig() error {
	var names []string
	for _, s := range simulatedSettings {
		if names = append(names, s.name); s.name != f.Name {
			continue
		}
		if n, err := strconv.ParseInt(f.Value, 10, 64); f.Value != "" && (err != nil || n < s.least) {
			return fmt.Errorf("%s is simulated with a number of at least %d", s.name, s.least)
		}
		return nil
	}
	return fmt.Errorf("give the name of a simulated setting: %s", strings.Join(names, ", "))
}

// addSettings changes the cluster's settings. Only the main topic of a workload with retention inherits a
// retention. In other workloads, every topic overrides it.
func (g *generator) addSettings() {
	s, w := g.seed.Split(string(ClusterConfig)), &g.plan.Workload
	if !s.Chance(1, 4) && !(w.Retains() && s.Chance(1, 2)) {
		return
	}
	if w.Retains() && !g.plan.Config.Older && s.Chance(1, 2) {
		g.inheritRetention(s)
	}
	g.addFaults(s, ClusterConfig, s.Between(3, 8), func(s *prng.Stream, f *Fault) {
		one := oneOf(s, simulatedSettings...)
		if w.Retains() && s.Chance(2, 3) {
			one = simulatedSettings[min(s.Below(retentionSettings), s.Below(retentionSettings))]
		}
		if f.Name = one.name; s.Chance(3, 4) {
			f.Value = fmt.Sprint(one.draw(s))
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
