package checker

import (
	"slices"

	"github.com/reprise-mq/reprise/histories"
)

// allowances has the anomalies that the notes of a history allow. Each has the limit of its notes, or "".
type allowances map[allowance]string

// allowance is for all topics if topic is empty.
type allowance struct {
	name  Name
	topic string
}

func allowancesOf(h *histories.History) allowances {
	all := make(allowances)
	for _, e := range h.Notes() {
		if e.Op != histories.Allowed {
			continue
		}
		key := allowance{Name(e.Note.Name), e.Note.Topic}
		limit, noted := all[key]
		if !noted || leniency(e.Note.Target) > leniency(limit) {
			all[key] = e.Note.Target
		}
	}
	return all
}

func (all allowances) has(name Name, topic string) bool {
	_, everywhere := all[allowance{name, ""}]
	_, here := all[allowance{name, topic}]
	return name != JudgesDisagree && (everywhere || here)
}

// limitOf returns the more lenient limit on an allowed anomaly in a topic. It is "" if there is no limit, or
// nothing is allowed.
func (all allowances) limitOf(name Name, topic string) string {
	general, everywhere := all[allowance{name, ""}]
	own, here := all[allowance{name, topic}]
	if here && (!everywhere || leniency(own) > leniency(general)) {
		return own
	}
	return general
}

// leniency orders limits. One that the checker does not know counts as the strictest, and has its effect.
func leniency(limit string) int { return slices.Index([]string{Unreplicated, ""}, limit) }

// makeSparse reports whether a topic may have more offsets than values were sent.
func (all allowances) makeSparse(topic string) bool {
	return all.has(OffsetGap, topic) || all.has(Duplicate, topic)
}

// staleName names a read that has ended too early. Where StaleRead is allowed, it means only an empty answer to
// a fetch, because a client that gets an old end or OFFSET_OUT_OF_RANGE moves its position.
func (p *partition) staleName(o *histories.Operation) Name {
	if p.mayLag && (o.Call.Op != histories.Fetch || o.Outcome != histories.Ok) {
		return EndOffsetRegress
	}
	return StaleRead
}

// sort adds each anomaly to the report's Anomalies or Allowed. The unexcused ones are beyond the limit of an
// allowance. They stand for all anomalies of their name and partition.
func (all allowances) sort(found, unexcused []Anomaly, to *Report) {
	replaced := make(map[findingKey]bool)
	for _, a := range unexcused {
		replaced[a.finding()] = true
	}
	for _, a := range found {
		switch {
		case replaced[a.finding()]:
		case all.has(a.Name, a.Topic):
			to.Allowed = append(to.Allowed, a)
		default:
			to.Anomalies = append(to.Anomalies, a)
		}
	}
	to.Anomalies = append(to.Anomalies, unexcused...)
}
