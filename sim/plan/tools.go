package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// The work of an operator's tools.
const (
	// KafkaAdmin: a client of Kafka's protocol makes Strength rounds of admin requests.
	KafkaAdmin Kind = "kafka-admin"
	// Restore: Strength ranges of a backup are restored into a new topic, and read back.
	Restore Kind = "restore"
	// PauseCommits: all shards pause the commits of transactions Strength times, as for a backup.
	PauseCommits Kind = "pause-commits"
)

// HasKafkaAdmin reports whether the plan has a fault of that kind.
func (p *Plan) HasKafkaAdmin() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == KafkaAdmin })
}

// addTools starts each tool in a quarter of the seeds, and early, so that it meets the faults.
func (g *generator) addTools() {
	add := func(kind Kind, low, high int64) {
		if s := g.seed.Split(string(kind)); s.Chance(1, 4) {
			g.addFaults(s, kind, 1, func(s *prng.Stream, f *Fault) { f.At, f.Strength = (quiet+f.At)/2, s.Between(low, high) })
		}
	}
	add(KafkaAdmin, 50, 250)
	add(Restore, 10, 60)
	if g.plan.Pipeline.Used() {
		add(PauseCommits, 5, 20)
	}
}
