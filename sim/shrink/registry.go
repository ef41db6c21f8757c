package shrink

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/plan"
)

// smallerRegistry removes the schema registry, or else keepers, subjects and requests.
func (s *shrinker) smallerRegistry() {
	if !s.best.Registry.Used() {
		return
	}
	s.stage = "the registry"
	removed := s.try(func(p *plan.Plan) {
		p.Registry = plan.Registry{}
		p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return f.Target.Topic == plan.SchemasTopic })
	})
	if removed {
		return
	}

	// try refuses a plan that it has seen, so each loop ends when its change has no effect any more.
	for _, change := range smallerRegistries {
		for s.try(func(p *plan.Plan) { change(&p.Registry, p.Safety) }) {
		}
	}
}

var smallerRegistries = []func(r *plan.Registry, length plan.Milliseconds){
	func(r *plan.Registry, _ plan.Milliseconds) { r.Keepers = max(r.Keepers-1, 1) },
	func(r *plan.Registry, _ plan.Milliseconds) { r.Subjects = min(r.Subjects, 1) },
	func(r *plan.Registry, length plan.Milliseconds) { r.Pause = max(r.Pause, min(2*r.Pause, length)) },
}
