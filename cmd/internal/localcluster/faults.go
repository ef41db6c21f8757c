package localcluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// With these, a minute has about a dozen faults. The longest is shorter than faultydisk.MaxDelay.
var (
	faultLength = faults.Span{Min: time.Second, Max: 5 * time.Second}
	faultPause  = faults.Span{Min: time.Second, Max: 2 * time.Second}
)

// step does or undoes a fault on a node.
type step func(*node, faults.Target) error

func (c *Cluster) addProcessFaults() {
	stop := func(s syscall.Signal) step {
		return func(n *node, _ faults.Target) error { n.stop(s); return nil }
	}
	signal := func(s os.Signal) step {
		return func(n *node, _ faults.Target) error { n.signal(s); return nil }
	}
	restart := func(n *node, _ faults.Target) error {
		n.stop(syscall.SIGKILL) // an earlier try may have left a process
		return n.start(context.Background())
	}
	c.add(faults.Fault{Name: "kill", Aim: faults.Leader}, stop(syscall.SIGKILL), restart)
	c.add(faults.Fault{Name: "kill-all", Count: len(c.nodes)}, stop(syscall.SIGKILL), restart)
	c.add(faults.Fault{Name: "restart"}, stop(syscall.SIGTERM), restart)
	c.add(faults.Fault{Name: "freeze", Aim: faults.Leader}, signal(launch.Freeze), signal(launch.Thaw))
}

// addNetworkFaults tries loss and rates once, because they need more of the kernel and its tools.
func (c *Cluster) addNetworkFaults() {
	c.addCut("cut", func(h *Host, peers []*Host) []link { return bothWays(h, append(peers, c.hub)) })
	if len(c.nodes) > 1 {
		c.addCut("cut-peers", bothWays)
		c.addCut("cut-link", func(h *Host, peers []*Host) []link { return bothWays(h, peers[:1]) })
		c.addCut("cut-one-way", inbound)
	}
	first := c.nodes[0]
	if c.has("packet loss", cmp.Or(first.lose(1), first.stopLosing())) {
		c.add(faults.Fault{Name: "loss"},
			func(n *node, t faults.Target) error { return n.lose(10 << (t.Seed % 3)) },
			func(n *node, _ faults.Target) error { return n.stopLosing() })
	}
	if c.has("rate limits", cmp.Or(first.Limit(1000), first.Unlimit())) {
		c.add(faults.Fault{Name: "slow-link"},
			func(n *node, t faults.Target) error { return n.Limit(250 << (t.Seed % 3)) },
			func(n *node, _ faults.Target) error { return n.Unlimit() })
	}
}

// has notes faults as lacking if their trial has failed.
func (c *Cluster) has(what string, trial error) bool {
	if trial != nil {
		c.lacks = append(c.lacks, fmt.Sprintf("%s: %v", what, trial))
	}
	return trial == nil
}

// add relies on the ids 1, 2, ... that the nodes get by joining one after another.
func (c *Cluster) add(f faults.Fault, do, undo step) {
	f.Do = func(_ context.Context, t faults.Target) error { return do(c.nodes[t.Node.ID-1], t) }
	f.Undo = func(_ context.Context, t faults.Target) error { return undo(c.nodes[t.Node.ID-1], t) }
	f.Length = faultLength
	c.plan.Faults = append(c.plan.Faults, f)
}

// addCut adds a fault that cuts links of a leader. A link that two cuts share is healed with the first.
func (c *Cluster) addCut(name string, links func(h *Host, peers []*Host) []link) {
	each := func(change func(from, to *Host) error) step {
		return func(n *node, t faults.Target) (err error) {
			var peers []*Host
			for _, other := range t.Others {
				peers = append(peers, c.nodes[other.ID-1].Host)
			}
			for _, l := range links(n.Host, peers) {
				err = cmp.Or(err, change(l.from, l.to))
			}
			return err
		}
	}
	c.add(faults.Fault{Name: name, Aim: faults.Leader}, each((*Host).cut), each((*Host).heal))
}

type link struct{ from, to *Host }

func inbound(h *Host, others []*Host) (links []link) {
	for _, other := range others {
		links = append(links, link{other, h})
	}
	return links
}

func bothWays(h *Host, others []*Host) (links []link) {
	for _, other := range others {
		links = append(links, link{other, h}, link{h, other})
	}
	return links
}
