package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
)

// dependency says that one committed transaction read a record of another, or wrote after it.
type dependency struct {
	from, to *transaction
	key      Key
	// The produce wrote is a part of from. The fetch or produce then is a part of to.
	wrote, then *histories.Operation
}

// checkCycles reports transactions that read each other's records. Such a cycle always contains a
// precommitted read, but that does not show if the history lacks the moment of each commit.
func (r *run) checkCycles() {
	if cycle := findCycle(r.readDependencies()); cycle != nil {
		r.findings.add(cycle[0].key, cycleAnomaly(cycle))
	}
}

// noteWriteCycles notes a cycle that comes from interleaved writes.
func (r *run) noteWriteCycles(allowed *findings) {
	writes := r.writeDependencies()
	cycle := findCycle(writes)
	if cycle == nil {
		cycle = findCycle(append(writes, r.readDependencies()...))
	}
	if slices.ContainsFunc(cycle, func(d dependency) bool { return d.then.Call.Op == histories.Produce }) {
		allowed.add(cycle[0].key, cycleAnomaly(cycle))
	}
}

func (r *run) readDependencies() (list []dependency) {
	for _, p := range r.partitions {
		p.eachTransactionalRead(func(read sighting, s *send) {
			if to := r.byTxn[read.by.Call.Txn]; to != nil && to != s.txn && s.isCommitted() {
				list = append(list, dependency{s.txn, to, p.key, s.Operation, read.by})
			}
		})
	}
	return list
}

func (r *run) writeDependencies() (list []dependency) {
	for _, p := range r.partitions {
		var last *send
		for _, offset := range p.due {
			i := p.at(offset).send
			if i == noSend || p.sends[i].txn == nil {
				continue
			}
			s := &p.sends[i]
			if last != nil && last.txn != s.txn {
				list = append(list, dependency{last.txn, s.txn, p.key, last.Operation, s.Operation})
			}
			last = s
		}
	}
	return list
}

// findCycle returns a cycle, or nil. It searches depth first, and follows each dependency once.
func findCycle(all []dependency) []dependency {
	left := make(map[*transaction][]dependency)
	for _, d := range all {
		left[d.from] = append(left[d.from], d)
	}
	depth := make(map[*transaction]int) // from 1, for the transactions on the path
	for _, first := range all {
		path := []dependency{{to: first.from}}
		for len(path) > 0 {
			t := path[len(path)-1].to
			if len(left[t]) == 0 {
				path, depth[t] = path[:len(path)-1], 0
				continue
			}
			d := left[t][0]
			depth[t] = len(path)
			if path, left[t] = append(path, d), left[t][1:]; depth[d.to] > 0 {
				return path[depth[d.to]:]
			}
		}
	}
	return nil
}

func cycleAnomaly(cycle []dependency) Anomaly {
	const mostShown = 6
	a := Anomaly{Name: G0, Offset: -1, Value: -1, Txn: cycle[0].from.id}
	var steps []string
	for i, d := range cycle {
		verb := "wrote after"
		if d.then.Call.Op == histories.Fetch {
			a.Name, verb = G1c, "read"
		}
		if i < mostShown {
			a.Witness = append(a.Witness, d.wrote.Invoked, d.then.Invoked)
		}
		steps = append(steps, fmt.Sprintf("transaction %d %s value %s of transaction %d in %v", d.to.id, verb, list(d.wrote.Call.Values), d.from.id, d.key))
	}
	a.Message = joinFirst(steps)
	return a
}
