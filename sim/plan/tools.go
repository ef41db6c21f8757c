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
	// PauseCommits: all shards pause the commits of transactions Strength times, as for a backup. Each
	// pause lasts for Length, and up to a quarter of a second more. From five pauses on, three transactions in
	// a new topic commit during each.
	PauseCommits Kind = "pause-commits"
	// DropTopic: a new topic is deleted after Length, in the middle of writes, a long poll and a reassignment.
	DropTopic Kind = "drop-topic"
)

// HasKafkaAdmin reports whether the plan has a fault of that kind.
func (p *Plan) HasKafkaAdmin() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == KafkaAdmin })
}

// addTools starts most tools in a quarter of the seeds, and early, so that they meet the faults.
func (g *generator) addTools() {
	add := func(kind Kind, low, high int64) {
		if s := g.seed.Split(string(kind)); s.Chance(1, 4) {
			g.addFaults(s, kind, 1, func(s *prng.Stream, f *Fault) { f.At, f.Strength = (quiet+f.At)/2, s.Between(low, high) })
		}
	}
	add(KafkaAdmin, 50, 250)
	add(Restore, 10, 60)
	if s := g.seed.Split(string(DropTopic)); s.Chance(1, 12) {
		g.addFaults(s, DropTopic, 1, func(s *prng.Stream, f *Fault) { f.Length = between(s, 300, 1_200) })
	}
	if s := g.seed.Split(string(PauseCommits)); g.plan.Pipeline.Used() && s.Chance(1, 3) {
		g.addFaults(s, PauseCommits, 1, func(s *prng.Stream, f *Fault) {
			f.At, f.Strength = (quiet+f.At)/2, s.Between(8, 16)
			f.Length = between(s, 20, 60) // long enough for a commit to be decided
		})
	}
}
