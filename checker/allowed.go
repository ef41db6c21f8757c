package checker

import "github.com/reprise-mq/reprise/histories"

// allowances has the anomalies that the notes of a history allow.
type allowances map[allowance]bool

// allowance is for all topics if topic is empty.
type allowance struct {
	name  Name
	topic string
}

func allowancesOf(h *histories.History) allowances {
	all := make(allowances)
	for _, e := range h.Notes() {
		if e.Op == histories.Allowed {
			all[allowance{Name(e.Note.Name), e.Note.Topic}] = true
		}
	}
	return all
}

func (all allowances) has(name Name, topic string) bool {
	return name != JudgesDisagree && (all[allowance{name, ""}] || all[allowance{name, topic}])
}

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

// sort adds each anomaly to the report's Anomalies or Allowed.
func (all allowances) sort(found []Anomaly, to *Report) {
	for _, a := range found {
		if all.has(a.Name, a.Topic) {
			to.Allowed = append(to.Allowed, a)
		} else {
			to.Anomalies = append(to.Anomalies, a)
		}
	}
}
