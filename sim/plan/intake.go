package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// RecordBytes is the config that limits each record of a compressed batch. Its default has the same name.
const RecordBytes = "max.decompressed.message.bytes"

// SetsConfig reports whether a fault of the plan sets a config whose name ends with the given one. So it
// finds a default of the cluster, such as log.message.timestamp.type, by the topic's name for it.
func (p *Plan) SetsConfig(name string) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Value != "" && strings.HasSuffix(f.Name, name) })
}

// addIntakeChanges changes the configs of timestamps and compression in a third of the plans.
func (g *generator) addIntakeChanges() {
	s, main := g.seed.Split("intake"), g.plan.Workload.Topic
	if !s.Chance(1, 3) {
		return
	}
	for _, topic := range append(g.plan.Pipeline.Topics(), main) {
		change := func(name string, most int64, values ...string) {
			g.addFaults(s, SetConfig, s.Between(0, most), func(s *prng.Stream, f *Fault) {
				f.Target.Topic, f.Name, f.Value = topic, name, oneOf(s, values...)
			})
		}
		change("message.timestamp.type", 4, "LogAppendTime", "LogAppendTime", "LogAppendTime", "LogAppendTime", "CreateTime", "")
		change("compression.type", 4, "uncompressed", "gzip", "snappy", "lz4", "zstd", "producer", "")
		change("compression."+oneOf(s, "gzip", "lz4", "zstd")+".level", 1, "1", "9")
	}
	// Only the workload's clients go on after a refusal. Their timestamps are off by seconds, or by a year.
	g.addFaults(s, SetConfig, s.Between(0, 6), func(s *prng.Stream, f *Fault) {
		f.Target.Topic, f.Name = main, "message.timestamp."+oneOf(s, "before", "after", "difference")+".max.ms"
		if s.Chance(5, 6) {
			f.Value = fmt.Sprint(timeBound(s))
		}
	})
	g.addFaults(s, SetConfig, s.Between(0, 2), func(s *prng.Stream, f *Fault) {
		if f.Target.Topic, f.Name = main, RecordBytes; s.Chance(5, 6) {
			f.Value = fmt.Sprint(recordBytes(s))
		}
	})
}

func timeBound(s *prng.Stream) int64   { return logBetween(s, 1_000, 64_000) }
func recordBytes(s *prng.Stream) int64 { return s.Between(kibi, 3*kibi) }
