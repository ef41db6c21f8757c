package plan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
)

// SetConfig sets the topic config Fault.Name to Fault.Value. The kinds that set one config to their
// Strength, such as RetainTime, are its aliases.
const SetConfig Kind = "set-config"

// Alteration returns the request that a SetConfig or one of its aliases stands for.
func (f *Fault) Alteration() *api.AlterTopicRequest {
	q := &api.AlterTopicRequest{Topic: &api.TopicRef{Name: f.Target.Topic}}
	if name, value := f.setting(); value == "" {
		q.Unset = []string{name}
	} else {
		q.Set = []*api.TopicConfig{{Name: name, Value: value}}
	}
	return q
}

// setting returns the config or setting that the fault changes, or "". The value is "" for the broker's default.
func (f *Fault) setting() (name, value string) {
	switch name = faultkind.Of(f.Kind).Config; {
	case f.Kind == SetConfig, f.Kind == ClusterConfig:
		return f.Name, f.Value
	case name == "" || f.Strength == 0:
		return name, ""
	}
	return name, f.Kind.ConfigValue(f.Strength)
}

// ConfigValue returns the value that a strength stands for in an alias of SetConfig.
func (k Kind) ConfigValue(strength int64) string {
	switch k {
	case CleanupPolicy:
		return Policies[min(strength, int64(len(Policies)-1))]
	case DirtyRatio:
		return fmt.Sprintf("%d.%02d", strength/100, strength%100)
	}
	return strconv.FormatInt(strength, 10)
}

// Alias returns the kind that sets the same config as a SetConfig does, if there is one. Otherwise it
// returns f.Kind. Judges ask for it, so that they treat both spellings alike.
func (f *Fault) Alias() Kind {
	if f.Kind == SetConfig && f.Name != "" {
		for _, k := range Kinds {
			if faultkind.Of(k).Config == f.Name {
				return k
			}
		}
	}
	return f.Kind
}

// Least returns the lowest number to which the plan's faults set the config of an alias, if it is below
// first. Otherwise it returns first.
func (p *Plan) Least(alias Kind, first int64) int64 {
	return p.LeastOf(faultkind.Of(alias).Config, first)
}

// LeastOf is Least for the name of a config. A default of that name counts too, also under log.cleaner.
func (p *Plan) LeastOf(config string, first int64) int64 {
	for i := range p.Faults {
		if name, value := p.Faults[i].setting(); strings.TrimPrefix(name, "log.cleaner.") == config {
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && n >= 0 {
				first = min(first, n)
			}
		}
	}
	return first
}

func (f *Fault) checkSetting() error {
	const longest = 200
	switch text := f.Name + f.Value; {
	case f.Kind == ClusterConfig:
		return f.checkClusterConfig()
	case f.Kind != SetConfig && text != "":
		return fmt.Errorf("name and value are for the kinds %s and %s", SetConfig, ClusterConfig)
	case f.Kind == SetConfig && f.Name == "":
		return errors.New("give the name of a topic config, such as segment.ms")
	case len(text) > longest || strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c > '~' }):
		return fmt.Errorf("name and value have at most %d printable ASCII characters together", longest)
	}
	return nil
}

// setOtherConfigs changes configs of a topic that have no alias. Only segment.ms has an effect; the
// others must leave the topic as it is.
func (g *generator) setOtherConfigs(topic Target) {
	names := []string{"segment.ms", "segment.ms", "segment.ms", "segment.jitter.ms", "flush.ms", "local.retention.ms", "local.retention.bytes"}
	g.maybeAddFaults(SetConfig, 1, 6, func(s *prng.Stream, f *Fault) {
		if f.Target, f.Name = topic, names[s.Below(int64(len(names)))]; s.Chance(3, 4) {
			f.Value = fmt.Sprint(logBetween(s, 64, 4_000))
		}
	})
}
