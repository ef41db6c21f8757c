// Package disaster carries out a plan.LostMajority as an operator would, and judges the result. It
// recovers the survivors, adds new nodes, and lets destroyed nodes return.
//
// What the new cluster must hold comes from oracle.Remains, and never from the recovery's own account.
// The package judges only what is special about a recovery. All other judges go on as in any run.
package disaster

import (
	"errors"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Names of violations.
const (
	// RecoveryFailed: a recovery hangs, or ends with an error that no fault justifies.
	RecoveryFailed oracle.Name = "recovery-failed"
	// FalsePreview: the preview of a recovery changes a file, or differs from the survivors' logs or
	// from the result.
	FalsePreview oracle.Name = "false-preview"
	// NotRecovered: the recovered cluster lacks something that a survivor had, or has a wrong group
	// offset or a wrongly ended transaction.
	NotRecovered oracle.Name = "not-recovered"
	// NotFenced: the recovered cluster reuses an id of the former one, or serves one of its nodes, or lets one keep running.
	NotFenced = oracle.NotFenced
)

// Disaster is the loss of a majority, and all that follows from it.
type Disaster struct {
	// Fault is the plan.LostMajority.
	Fault *plan.Fault

	run       *testbed.Run
	cluster   *cluster.Cluster
	survivors []*cluster.Node
	wrecks    []cluster.Wreck
	stage     stage
	// remains and preview are nil until all survivors have been inspected.
	remains *oracle.Remains
	preview *recovery.Plan
	// commits says of each transaction that the recovery ends whether it commits.
	commits  map[oracle.Transaction]bool
	fence    fence
	verifier *verifier
}

// stage says what runs on the survivors' machines.
type stage string

const (
	serving    stage = ""
	inspecting stage = "the preview of the recovery"
	applying   stage = "the recovery"
)

// New logs that a fault leaves only some nodes. The caller must stop all nodes, and then call Recover.
func New(run *testbed.Run, c *cluster.Cluster, f *plan.Fault, survivors []*cluster.Node) *Disaster {
	d := &Disaster{Fault: f, run: run, cluster: c, survivors: survivors}
	run.LogFault(f, "all nodes", histories.Point)
	for _, n := range survivors {
		run.LogEvent(string(n.Host.Name), "survives")
	}
	return d
}

// Recover runs the recovery until it is complete, and judges its preview. given are the producer ids
// that the former cluster has given out.
func (d *Disaster) Recover(given Producers) {
	d.fence = fence{
		run: d.run, former: d.run.Oracle.Meta().Cluster(), given: given, asked: make(map[testbed.RequestKey]bool),
		leased: make(map[env.Endpoint]bool), callingSince: make(map[env.Endpoint]env.Time),
	}
	d.wrecks = d.cluster.Destroy(d.survivors)
	for !d.attempt() { // each failed attempt uses up a fault
		if d.run.Over() {
			return
		}
	}
	for _, n := range d.survivors {
		n.Crash(disk.Crash{Lose: 100}) // a complete recovery must be durable
		n.Host.Disk.CancelFaults()
	}
	d.stage = serving
	d.run.LogEvent("", "the survivors are recovered")
	former := d.run.Oracle.Meta()
	d.run.Oracle.Rewind(d.remains, d.preview.Term)
	d.checkMetadata(former)
}

// Recovering reports whether the survivors' machines run the recovery, and no nodes. d may be nil.
func (d *Disaster) Recovering() bool { return d != nil && d.stage != serving }

// Called is called with each operation that the recovery requests from a disk.
func (d *Disaster) Called(host env.Endpoint, op disk.Operation) {
	if d.stage == inspecting && op.Kind != disk.Sync {
		d.run.FailAbout(FalsePreview, oracle.About().On(host).File(op.Name), "%s: the preview calls %v on %s, but must change nothing", host, op.Kind, op.Name)
	}
}

// Reopen starts the survivors, and judges what they serve by themselves. Later, new nodes join until the
// cluster has its first size. Clients know their addresses from the start.
func (d *Disaster) Reopen() {
	for _, n := range d.survivors {
		n.Reopen()
	}
	var joiners []*cluster.Node
	for i := range d.run.Plan.Nodes - len(d.survivors) {
		if joiners = append(joiners, d.cluster.Add()); d.Fault.Inward && i < len(d.wrecks) {
			joiners[i].TakeAddress(&d.wrecks[i])
		}
	}
	d.verifier = newVerifier(d)
	d.verifier.takeOver()
	for _, n := range joiners {
		d.run.After(d.Fault, 1, 1, n.Boot)
	}
}

// CheckEnd reads the inherited topics again, and counts their replicas. The cluster must be at rest.
func (d *Disaster) CheckEnd() {
	d.verifier.checkEnd()
	d.checkReplicas()
}

// attempt is one run of "reprise recover". It reports whether the run was complete.
func (d *Disaster) attempt() bool {
	var folders []*recovery.Folder
	d.stage = inspecting
	inspected := d.onEach(func(o recovery.Options, w broker.World, done func(error)) env.Process {
		return recovery.Inspect(o, w, func(f *recovery.Folder, err error) {
			folders = append(folders, f)
			done(err)
		})
	})
	if !inspected {
		return false
	}
	p, err := recovery.NewPlan(folders, nil)
	if err != nil {
		d.run.FailAbout(RecoveryFailed, oracle.About().On(d.hosts()...), "the survivors' folders yield no plan: %v", err)
		return false
	}
	if d.remains == nil { // only once, because an interrupted recovery must lose nothing
		d.remains = d.run.Oracle.Remains(d.hosts())
	}
	d.preview, d.stage = p, applying
	d.checkPreview()
	return d.onEach(func(o recovery.Options, w broker.World, done func(error)) env.Process {
		return recovery.Apply(o, w, p, done)
	})
}

// onEach runs a step of the recovery on one survivor after the other. It reports whether all succeeded.
func (d *Disaster) onEach(step func(recovery.Options, broker.World, func(error)) env.Process) bool {
	for _, n := range d.survivors {
		var failure error
		ended, h := false, n.Host
		n.Kill()
		d.run.LogEvent(string(h.Name), "runs %s", d.stage)
		h.Start(func(p world.Place) env.Process {
			w := broker.World{Clock: p.Clock, Disk: p.Disk, Random: p.Random, Limits: d.run.NodeLimits(), Paired: d.run.Plan.Config.Paired}
			return step(recovery.Options{Node: n.Config(), Verify: d.run.Plan.Seed%2 == 0}, w, func(err error) { ended, failure = true, err })
		})
		switch {
		case !d.run.Until(d.run.Liveness(), func() bool { return ended || !h.Up() }):
			d.run.FailAbout(RecoveryFailed, oracle.About().On(h.Name), "the recovery of %s has not ended after %d ms", h.Name, d.run.Plan.Liveness)
		case !ended, h.Disk.Failed() && errors.Is(failure, env.ErrIO):
			d.run.LogEvent(string(h.Name), "its recovery is interrupted")
		case failure != nil:
			d.run.FailAbout(RecoveryFailed, oracle.About().On(h.Name), "the recovery of %s ends with an error that no fault justifies: %v", h.Name, failure)
		default:
			continue
		}
		return false
	}
	return true
}

func (d *Disaster) hosts() (names []env.Endpoint) {
	for _, n := range d.survivors {
		names = append(names, n.Host.Name)
	}
	return names
}

// partitions returns all partitions that the survivors know of, shards included.
func (d *Disaster) partitions() (all []*meta.Partition) {
	for _, t := range d.remains.Meta.Topics() {
		all = append(all, t.Partitions...)
	}
	return all
}

// fail reports a violation in a group.
func (d *Disaster) fail(name oracle.Name, id api.GroupID, format string, args ...any) {
	d.run.FailAbout(name, oracle.About().On(d.hosts()...).In(id), format, args...)
}
