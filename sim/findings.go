package sim

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Finding is one thing that was wrong in a run.
type Finding struct {
	Name, Message string
	// At is when the finding showed, counted from when the cluster was ready. It is 0 if unknown.
	At env.Time
	// Anomaly is the checker's anomaly, or nil if an oracle made the finding.
	Anomaly *checker.Anomaly
	// Proof has the events of the history that show the anomaly.
	Proof []histories.Index
}

// Findings returns the earliest finding of each kind (Name). The first element gives the run's
// failure its name. The oracle's violation comes last if the checker's first anomaly happened
// before it, because the violation is then often only a consequence. Otherwise it comes first.
func (r *Result) Findings() []Finding {
	all := r.anomalies()
	v := r.Violation
	if v == nil {
		return all
	}
	inside := Finding{Name: string(v.Name), Message: v.Message, At: v.At - env.Time(r.Counts.ReadyMillis)*env.Millisecond}
	place := 0
	// The violation's time may be up to 1 ms too late, because ReadyMillis is rounded down. So the
	// checker's anomalies come first only if the first of them is more than 1 ms earlier.
	if len(all) > 0 && all[0].At > 0 && all[0].At+env.Millisecond < inside.At {
		place = len(all)
	}
	return slices.Insert(all, place, inside)
}

// anomalies returns the earliest anomaly of each name. The names keep the order of the report.
func (r *Result) anomalies() (all []Finding) {
	for i := range r.Report.Anomalies {
		a := &r.Report.Anomalies[i]
		f := Finding{Name: string(a.Name), Message: a.Message, Anomaly: a, Proof: proof(r.History, a)}
		if len(f.Proof) > 0 {
			f.At = env.Time(r.History.Events[slices.Max(f.Proof)].Time)
		}
		known := slices.IndexFunc(all, func(other Finding) bool { return other.Name == f.Name })
		if known < 0 {
			all = append(all, f)
		} else if f.At > 0 && f.At < all[known].At {
			all[known] = f
		}
	}
	return all
}

// proof returns the answers and notes that show an anomaly. It leaves out operations that never
// completed, because they do not tell when the anomaly showed.
func proof(h *histories.History, a *checker.Anomaly) []histories.Index {
	return slices.DeleteFunc(a.Proof(h), func(i histories.Index) bool { return slices.Contains(a.Witness, i) })
}
