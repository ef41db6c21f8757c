package plan

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
)

// SchemasTopic has the state of the schema registry.
const SchemasTopic = "_schemas"

// registryName is the name of the workload that always has a Registry.
const registryName = "registry"

// Registry has the keepers of a schema registry. They run the code that each real node runs, but on machines of their
// own. They register, read and delete schemas for as long as faults last.
type Registry struct {
	Keepers int `json:"keepers" needed:"true"`
	// Subjects is how many subjects they share; 0 is 1. Each two subjects share their schemas.
	Subjects int `json:"subjects,omitempty"`
	// Pause is the longest pause between two requests of the first keeper; 0 is 100 ms. Each further keeper pauses
	// twice as long, so that it lags.
	Pause Milliseconds `json:"pause_ms,omitempty"`
	// DeleteRetention, if not 0, has the topic created beforehand, with that delete.retention.ms and with frequent
	// compaction. Otherwise the keepers create it.
	DeleteRetention Milliseconds `json:"delete_retention_ms,omitempty"`
}

// Used reports whether the plan has a registry.
func (r *Registry) Used() bool { return r.Keepers > 0 }

const (
	maxKeepers  = 8
	maxSubjects = 100
)

// CheckRegistry returns an error if the registry has a number out of range, or does not fit the rest of the plan.
func (p *Plan) CheckRegistry() error {
	r := &p.Registry
	switch {
	case r.Keepers < 0 || r.Keepers > maxKeepers || r.Subjects < 0 || r.Subjects > maxSubjects:
		return fmt.Errorf("a registry has 0 to %d keepers, and 0 to %d subjects", maxKeepers, maxSubjects)
	case r.Pause < 0 || r.Pause > maxTime || r.DeleteRetention < 0 || r.DeleteRetention > maxTime:
		return fmt.Errorf("a registry's pause and delete retention are each from 0 to %d ms", maxTime)
	case r.Used() && !p.admitsRegistry():
		return errors.New("a registry needs a plan without an overload, whose nodes have cluster level 7 or higher")
	}
	return nil
}

func (p *Plan) admitsRegistry() bool {
	// The judges of an overload must know all traffic. Bounds of a compacted log are exact from OperationsLevel on.
	tooOld := p.Config.Older && api.Level(p.Config.OlderLevel) < api.OperationsLevel
	return !p.Overload.Used() && !tooOld
}

// drawRegistry gives a registry to an eighth of the plans whose workload is drawn. It comes after all other clients and
// faults, so it changes none of them.
func (g *generator) drawRegistry(workload string) {
	p, s := g.plan, g.seed.Split(registryName)
	drawn := s.Chance(1, 8) && workload == "" && p.Seed > quotedSeeds
	if workload == registryName && p.Config.Older {
		g.startWithPreviousRelease()
	}
	if !drawn && workload != registryName || !p.admitsRegistry() || p.RecoveryBehindCut {
		return
	}

	p.Registry = Registry{
		Keepers:  oneOf(s, 2, 3, 3, 4),
		Subjects: oneOf(s, 1, 2, 4, 6),
		// A longer plan gets longer pauses, and so about as many requests.
		Pause: max(p.Safety/Milliseconds(logBetween(s, 50, 200)), 1),
	}
	// The keepers' own topic would inherit the cluster's defaults, which may refuse records or have too few replicas.
	if s.Chance(3, 4) || p.ChangesSetting("") {
		p.Registry.DeleteRetention = Milliseconds(logBetween(s, 10, 1_000))
	}

	if p.Families.Process && (p.Scenario == nil || p.Scenario.Name == denseName) {
		g.addRegistryFaults()
	}
}

// startWithPreviousRelease makes an upgrade begin one level below the highest, so that its nodes admit a registry.
func (g *generator) startWithPreviousRelease() {
	const previous = api.HighestLevel - 1
	g.plan.Config.OlderLevel = int(previous)
	for i := range g.plan.Faults {
		if f := &g.plan.Faults[i]; f.Kind == Upgrade {
			f.Strength = max(f.Strength, int64(previous))
		}
	}
}

// addRegistryFaults hits the keepers, and the leader of their topic.
func (g *generator) addRegistryFaults() {
	p, s := g.plan, g.seed.Split("registry faults")
	for range s.Between(1, 4) {
		g.schedule(Fault{
			Kind: oneOf(s, CrashClient, PauseClient), Client: p.drawClient(s, Keeper),
			At: between(s, denseStart, int64(p.Safety)), Length: Milliseconds(logBetween(s, 16, 4_000)),
		})
	}
	for range s.Between(1, 3) {
		f := Fault{
			Kind: oneOf(s, Kill, Crash), Target: Target{Role: Leader, Topic: SchemasTopic}, Moment: Proposing,
			At: between(s, denseStart, int64(p.Safety)), Length: between(s, 100, 1_500),
		}
		if p.Nodes >= SturdyVoters && p.Families.Network && s.Chance(1, 2) {
			f.Kind = Isolate
		}
		g.schedule(f)
	}
}
