package nemesis

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/world"
)

// injectIntoNode injects a fault into one node that is up.
func (n *Nemesis) injectIntoNode(i *injection) bool {
	f, node := i.fault, i.node
	if node == nil || !node.Host.Up() {
		return false
	}
	length := env.Time(f.Length) * env.Millisecond
	switch f.Kind {
	case plan.Crash:
		n.cutPower(node, f)
		i.endLater(node.Boot)
	case plan.Kill:
		node.Kill()
		i.endLater(node.Boot)
	case plan.SetRack:
		node.Kill()
		node.Rack = f.Rack
		i.endLater(node.Boot)
	case plan.Pause:
		node.Host.Pause()
		i.endLater(node.Host.Resume)
	case plan.SlowNode:
		node.Host.Slow(f.Strength)
		i.endLater(func() { node.Host.Slow(0) })
	case plan.FailCalls:
		node.FailCalls(f.Strength)
		i.endLater(func() { node.FailCalls(0) })
	case plan.Shutdown:
		node.Shutdown()
		i.endLater(node.Boot)
	case plan.CrashLoop:
		n.crashLoop(i)
	case plan.Drift:
		node.Host.Drift(f.Strength)
		i.endLater(func() { node.Host.Drift(world.TrueRate) })
	case plan.Freeze:
		node.Freeze(length)
		i.endLater(node.Host.Thaw)
	case plan.WallJump:
		node.Host.ShiftWall(wallShift(f))
		i.endLater(func() { node.Host.ShiftWall(0) })
	default:
		if !n.injectIntoDisk(i) {
			return false
		}
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Begin)
	return true
}

// wallShift is the number of milliseconds by which a fault shifts the wall clock.
func wallShift(f *plan.Fault) int64 {
	if f.Inward {
		return -f.Strength
	}
	return f.Strength
}

// injectIntoDisk injects a fault into a node's disk.
func (n *Nemesis) injectIntoDisk(i *injection) bool {
	f, node, d := i.fault, i.node, i.node.Host.Disk
	switch f.Kind {
	case plan.SlowDisk:
		d.Slow(f.Strength)
		i.endLater(func() { d.Slow(1) })
	case plan.StallDisk:
		d.Stall(n.run.World.Agenda.Now() + env.Time(f.Length)*env.Millisecond)
		i.endLater(func() {})
	case plan.FullDisk:
		node.LimitDisk(f.Strength * 1024)
		n.run.FullUntil[node.Host.Name] = n.run.World.Agenda.Now() + env.Time(f.Length)*env.Millisecond
		if f.Strength == 0 {
			d.HideLimit()
		}
		i.endLater(func() { d.LimitFree(cluster.Unlimited) })
	case plan.Misdirect:
		if !n.damage.mayTake(i, node, cluster.Loss{Data: true}) {
			return false
		}
		d.Misdirect()
	case plan.StaleRead:
		for range f.Strength {
			d.ReadStale()
		}
	case plan.FailReads:
		d.FailReads(f.Strength)
		i.endLater(func() { d.FailReads(0) })
	case plan.FailWrite:
		d.FailWrite()
	case plan.FailSync:
		d.FailSync()
	default:
		panic(fmt.Sprintf("nemesis: a fault of unknown kind %q", f.Kind))
	}
	return true
}

// cutPower cuts the power of a node.
func (n *Nemesis) cutPower(node *cluster.Node, f *plan.Fault) {
	loss := node.Crash(disk.Crash{Lose: f.Lose, Mix: f.Mix, Tear: f.Tear})
	if loss.Bytes > 0 {
		n.run.Counts.LossyCrashes++
	}
	n.run.Counts.LostBytes += loss.Bytes
	n.run.Counts.TornWrites += loss.Torn
	if node.Host.Disk.Lies() {
		n.run.LogEventAs(recording.LosesPower, string(node.Host.Name), "loses power, and with it the %d bytes in its disk's cache", loss.Bytes)
		return
	}
	n.run.LogEventAs(recording.LosesPower, string(node.Host.Name),
		"loses power, and with it %d unsynced bytes (%d writes lost, %d torn) and %d creations or removals of files",
		loss.Bytes, loss.Writes, loss.Torn, loss.Names)
}

// crashAll cuts the power of all nodes. They restart one after the other.
func (n *Nemesis) crashAll(i *injection) bool {
	any, count := false, int64(len(n.cluster.Nodes))
	for at, node := range n.cluster.Nodes {
		if node.Host.Up() {
			any = true
			n.cutPower(node, i.fault)
			n.run.After(i.fault, int64(at+1), count, node.Boot)
		}
	}
	n.run.LogFault(i.fault, "all nodes", histories.Begin)
	i.endLater(func() {})
	return any
}

// crashLoop cuts a node's power. Then it restarts the node and soon cuts the power again, as many
// times as the fault's Strength says. At the end the node starts and stays up.
func (n *Nemesis) crashLoop(i *injection) {
	f, node := i.fault, i.node
	n.cutPower(node, f)
	whole := 2*f.Strength + 1
	for round := range f.Strength {
		n.run.After(f, 2*round+1, whole, node.Boot)
		n.run.After(f, 2*round+2, whole, func() {
			if node.Host.Up() {
				n.cutPower(node, f)
			}
		})
	}
	i.endLater(node.Boot)
}

// rollingRestart restarts the nodes, one after the other. A node that does not shut down in time is
// killed.
func (n *Nemesis) rollingRestart(i *injection) bool {
	f, whole := i.fault, int64(3*len(n.cluster.Nodes))
	i.node = nil
	for at, node := range n.cluster.Nodes {
		first := int64(3 * at)
		n.run.After(f, first, whole, node.Shutdown)
		n.run.After(f, first+2, whole, node.BootAfterShutdown)
	}
	n.run.LogFault(f, "all nodes", histories.Begin)
	i.endLater(func() {})
	return true
}

// upgrade restarts a node with another release.
func (n *Nemesis) upgrade(i *injection) bool {
	f, node := i.fault, i.node
	level := api.Level(f.Strength)
	if node == nil || !node.Host.Up() || !node.MayInstall(level) {
		return false
	}
	node.Shutdown()
	// Use Agenda.After, not run.After, so that the node gets the other software version even if the
	// run stops injecting faults before then.
	n.run.World.Agenda.After(env.Time(max(f.Length, 1))*env.Millisecond, func() { node.Install(level) })
	n.run.LogFault(f, fmt.Sprintf("%s, to level %d", node.Host.Name, level), histories.Point)
	return true
}

// readdress restarts nodes at other addresses.
func (n *Nemesis) readdress(i *injection) bool {
	if n.run.Plan.Strict && (i.node == nil || !i.node.Host.Up()) {
		return false
	}
	movers := n.cluster.Movable(i.node, int(i.fault.Strength))
	if len(movers) == 0 {
		return false
	}
	n.run.LogFault(i.fault, fmt.Sprintf("%d nodes", len(movers)), histories.Begin)
	n.cluster.Readdress(movers, i.fault.Inward)
	i.node = nil
	i.endLater(func() {
		for _, node := range movers {
			node.Boot()
		}
		n.cluster.BootJoiners()
	})
	return true
}

// injectIntoClient injects a fault into one client.
func (n *Nemesis) injectIntoClient(i *injection) bool {
	f, c := i.fault, i.client
	if c == nil {
		c = n.clients.All[f.Client%len(n.clients.All)]
	}
	if !c.Host.Up() || c.Done() {
		return false
	}
	var end func()
	switch f.Kind {
	case plan.CrashClient:
		if c.Crash(); f.Strength == plan.LeavesGroup {
			n.adversary.LeaveFor(c.Host.Name)
		}
		end = c.Restart
	case plan.PauseClient:
		c.Host.Pause()
		end = c.Host.Resume
	default:
		c.Host.Drift(f.Strength)
		hours := (f.Strength - world.TrueRate) * int64(3600*env.Second/env.Millisecond)
		c.Host.ShiftWall(hours)
		end = c.Host.SetClockRight
	}
	target := string(c.Host.Name)
	n.run.LogFault(f, target, histories.Begin)
	n.run.After(f, 1, 1, func() {
		n.run.LogFault(f, target, histories.End)
		end()
	})
	return true
}
