package main

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// failureKind names a failure that lasts until an operator acts. Scripts read its values in JSON output.
type failureKind string

const (
	lostMajority    failureKind = "no_majority"
	pendingRecovery failureKind = "recovery_pending"
	unopenedReplica failureKind = "replica_cannot_open"
	damagedSegments failureKind = "damaged_segments"
	stuckMove       failureKind = "move_stuck"
)

// failureView is a failure of one partition, with what to do about it.
type failureView struct {
	Kind      failureKind `json:"kind"`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	// Node is 0 if the failure is not that of one replica.
	Node    uint64 `json:"node,omitempty"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// failureList collects the failures of one partition.
type failureList struct {
	view  partitionView
	found []failureView
}

func (l *failureList) add(kind failureKind, node uint64, problem, remedy string) {
	l.found = append(l.found, failureView{kind, l.view.Topic, l.view.Partition, node, problem, remedy})
}

// command returns a quoted command line that names the partition.
func (l *failureList) command(name, flags string) string {
	return fmt.Sprintf("'reprise %s --topic %s --partition %d%s'", name, l.view.Topic, l.view.Partition, flags)
}

// viewFailures returns the failures of a partition. Without the meta group no remedy works, and
// clusterView.Works says what to do.
func (w *nodeReports) viewFailures(v *clusterView, view partitionView, p *api.PartitionInfo) []failureView {
	l := failureList{view: view}
	recovery := "run " + l.command("cluster recover", "") + ", which may lose records"
	if api.Level(v.Level) < api.IntegrityLevel {
		recovery = "see 'reprise recover --help'"
	}
	switch {
	case !v.Meta.State.serves():
		return nil
	case view.State == noMajority:
		l.add(lostMajority, 0, "has no majority", "start its missing nodes; if their replicas are lost for good, "+recovery)
	case p.Recovering:
		l.add(pendingRecovery, 0, "serves no client until its recovery ends",
			"that needs a leader in each partition of "+api.GroupsTopic+": start their nodes, or run 'reprise cluster recover'")
	}
	for _, r := range p.Replicas {
		if report := w.nodes[r.Node]; report != nil {
			l.addDamage(r.Node, slices.Contains(report.node.Unopened, p.Group), w.groups[r.Node][p.Group])
		}
		if r.Adding && !r.Removing {
			l.addMove(r.Node, w.nodes[r.Node])
		}
	}
	return l.found
}

func (l *failureList) addDamage(node uint64, unopened bool, g *api.GroupStatus) {
	const salvage = "to save what is readable, see 'reprise recover --help'"
	switch {
	case unopened:
		remedy := "start the nodes of its other replicas; if there is none, " + salvage
		if l.view.State.serves() {
			remedy = "if the repair does not end, run " + l.command("cluster move", fmt.Sprintf(" --from %d --to %d", node, node))
		}
		l.add(unopenedReplica, node, fmt.Sprintf("has a log on node %d that is too damaged to open", node), remedy)
	case g != nil && g.DamagedBelow != nil:
		remedy := "start the nodes of its other replicas; if none has a copy, " + salvage
		l.add(damagedSegments, node, fmt.Sprintf("has damage below offset %d on node %d that no replica has repaired", g.GetDamagedBelow(), node), remedy)
	}
}

func (l *failureList) addMove(node uint64, report *nodeReport) {
	elsewhere := fmt.Sprintf(", or run 'reprise cluster drain --node %d'", node)
	switch {
	case report == nil:
		l.add(stuckMove, node, fmt.Sprintf("waits for a new replica on node %d, which does not answer", node), "start the node"+elsewhere)
	case report.node.LowSpace:
		l.add(stuckMove, node, fmt.Sprintf("waits for a new replica on node %d, whose disk is nearly full", node), "free some space there"+elsewhere)
	}
}

// judgeFailures reports the first failure of each kind, because there may be thousands.
func (v *clusterView) judgeFailures(worsen func(health, string, ...any)) {
	for _, kind := range []failureKind{lostMajority, pendingRecovery, unopenedReplica, damagedSegments, stuckMove} {
		list := slices.DeleteFunc(slices.Clone(v.Failures), func(f failureView) bool { return f.Kind != kind })
		if len(list) == 0 {
			continue
		}
		state, more := degraded, ""
		if kind == pendingRecovery {
			state = noMajority
		}
		if len(list) > 1 {
			more = fmt.Sprintf(" (--json lists %d more like it)", len(list)-1)
		}
		worsen(state, "%s/%d %s: %s%s", list[0].Topic, list[0].Partition, list[0].Problem, list[0].Remedy, more)
		if v.Works == everythingWorks && (kind == pendingRecovery || kind == damagedSegments) {
			v.Works = "everything but damaged records, and partitions that are being recovered"
		}
	}
}
