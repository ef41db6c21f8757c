package shrink

import "github.com/reprise-mq/reprise/sim/plan"

// shortenPipeline removes the last steps of the pipeline, and makes the others plainer.
func (s *shrinker) shortenPipeline() {
	if !s.best.Pipeline.Used() {
		return
	}
	s.stage = "pipeline"
	s.try(func(p *plan.Plan) { p.Pipeline = plan.Pipeline{} })
	for n := 1; n < len(s.best.Pipeline.Steps); n++ {
		s.try(func(p *plan.Plan) { p.Pipeline.Steps = p.Pipeline.Steps[:n] })
	}
	s.try(func(p *plan.Plan) { p.Pipeline.Readers = 0 })
	s.try(func(p *plan.Plan) { p.Pipeline.KafkaReaders = 0 })
	s.try(func(p *plan.Plan) { p.Pipeline.Bystander = false })
	s.try(func(p *plan.Plan) { p.Pipeline.Partitions = 0 })
	for _, change := range plainerCompaction {
		s.try(func(p *plan.Plan) { change(&p.Pipeline.Compaction) })
	}
	for i := range s.best.Pipeline.Steps {
		for _, change := range plainerStep {
			s.try(func(p *plan.Plan) { change(&p.Pipeline.Steps[i]) })
		}
	}
}

var plainerStep = []func(*plan.Step){
	func(s *plan.Step) { s.Rivals = 0 },
	func(s *plan.Step) { s.Workers, s.Rivals = 1, min(s.Rivals, 1) },
	func(s *plan.Step) { s.Kafka, s.Protocol = 0, "" },
	func(s *plan.Step) { s.Stalls = 0 },
	func(s *plan.Step) { s.Quits = 0 },
	func(s *plan.Step) { s.Aborts = 0 },
}

// plainerCompaction never turns compaction off, because faults of the plan may rely on the keys.
var plainerCompaction = []func(*plan.Compaction){
	func(c *plan.Compaction) { c.Keys = min(c.Keys, 2) },
	func(c *plan.Compaction) { c.Cold = 0 },
	func(c *plan.Compaction) { c.Tombstones = 0 },
	func(c *plan.Compaction) { c.MinLag = 0 },
	func(c *plan.Compaction) { c.MaxLag = 0 },
	func(c *plan.Compaction) { c.DirtyRatio = 0 },
}
