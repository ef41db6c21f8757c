package oracle

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/internal/effects"
)

// inherited is the value of an order that leaves a subject to its default.
const inherited = math.MinInt64

// wholeCluster stands in for the topic of the orders that change settings. No topic can have its name.
var wholeCluster = &Topic{Name: "the cluster"}

// orderedSettings returns the values that a request gives to settings.
func orderedSettings(r *api.AlterSettingsRequest) (*api.TopicRef, map[string]int64) {
	if r.GetValidateOnly() || r.GetNode() != 0 {
		return nil, nil
	}
	return &api.TopicRef{Name: wholeCluster.Name}, withConfigs(unsetting(r.GetUnset()), r.GetSet())
}

// settleSettings is settle for an order that changes settings.
func (l *logs) settleSettings(o *order) {
	o.settled, o.index, o.versions = true, l.groups[api.MetaGroup].last(), make(map[api.TopicID]uint64)
	for _, t := range l.Meta().Topics() {
		o.versions[t.ID] = t.ConfigVersion
	}
}

// possibleDefaults is possible for a topic that does not set the subject.
func (l *logs) possibleDefaults(t *Topic, subject string, known func(*order) bool) (values []int64) {
	if len(l.orders.byTopic[wholeCluster.Name]) > 0 {
		knownHere := func(o *order) bool {
			here := *o
			here.version = o.versions[t.ID]
			return known(&here)
		}
		synonyms := effects.Synonyms[subject]
		if subject == compacts {
			synonyms = []effects.Synonym{{Name: compacts, Scale: 1}}
		}
		for _, s := range synonyms {
			set, mayBeUnset := l.possibleSetting(s, knownHere)
			if values = append(values, set...); !mayBeUnset {
				return values
			}
		}
	}
	if value, has := l.orders.defaults[subject]; has {
		values = append(values, value)
	}
	return values
}

// possibleSetting returns the values to which a setting may be set, in the unit of its synonym.
func (l *logs) possibleSetting(s effects.Synonym, known func(*order) bool) (values []int64, mayBeUnset bool) {
	ordered, replaced := l.counting(wholeCluster, s.Name, known)
	for _, value := range ordered {
		switch value {
		case inherited:
			mayBeUnset = true
		case unlimited:
			values = append(values, value)
		default:
			values = append(values, value*s.Scale)
		}
	}
	return values, mayBeUnset || !replaced
}

// pendingSettings describes a shard whose retention of offsets is not as ordered, or returns "".
func (l *logs) pendingSettings(g *group) string {
	want, mayBeUnset := l.possibleSetting(effects.Synonym{Name: string(meta.OffsetMinutes), Scale: 60_000}, acknowledged)
	if mayBeUnset {
		want = append(want, int64(effects.OffsetRetention))
	}
	if have := int64(g.machine.groups().Settings().Retention); !slices.Contains(want, have) {
		return fmt.Sprintf("group %d keeps offsets for %d ms, but the cluster's settings say %s", g.id, have, valuesText(want...))
	}
	return ""
}
