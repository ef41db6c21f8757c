// Package localcluster runs real nodes of Reprise on this machine, and offers faults for them.
//
// Where Linux allows it, each node has a network namespace, and the clients' sockets are in another that joins
// them. Elsewhere the nodes listen on loopback ports. The machine's own network is never changed.
// Where the machine allows it, each node also has a disk of its own, of package faultydisk.
package localcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

const (
	// MaxNodes is the size of the largest cluster.
	MaxNodes = 9
	// patience limits the wait for a node to start, join or stop.
	patience = time.Minute
)

// Config describes a cluster.
type Config struct {
	Nodes int
	// Binary is the program reprise. By default it is the one beside this program, or else the one on the PATH.
	Binary string
	// Folder gets a new folder with the nodes' logs and data. The caller removes it.
	Folder string
	// Seed chooses the size of segments, and whether faults overlap.
	Seed uint64
	// Disks other than NoDisks need a program that can be their server; see faultydisk.New.
	Disks DiskMode
	// JournalDisks gives each node that has a disk a second one, for its journal.
	JournalDisks bool
}

// Cluster is a set of running nodes.
type Cluster struct {
	// journalDisks is Config.JournalDisks.
	journalDisks bool

	binary   string
	hub      *Host
	nodes    []*node
	plan     faults.Plan
	lacks    []string
	cleanups []func()
}

// Start returns when all nodes are members. They run until Stop or Close, or until this process ends in any way.
func Start(ctx context.Context, config Config) (_ *Cluster, err error) {
	if config.Nodes < 1 || config.Nodes > MaxNodes {
		return nil, fmt.Errorf("the number of nodes is %d; give 1 to %d", config.Nodes, MaxNodes)
	}
	// Faults do not wait for recovery, because the promises hold however many nodes are down.
	c := &Cluster{plan: faults.Plan{Pause: faultPause, NoWait: true}, journalDisks: config.JournalDisks}
	if config.Seed%3 == 0 {
		c.plan.Overlap = 2
	}
	if c.binary, err = findBinary(config.Binary); err != nil {
		return nil, fmt.Errorf("find the program reprise: %w; give its path, or put it beside this program or on the PATH", err)
	}
	if err := c.start(ctx, config); err != nil {
		return nil, errors.Join(err, c.Stop(), c.SaveData(), c.Close())
	}
	return c, nil
}

// Bootstrap returns the nodes' addresses, for Dial.
func (c *Cluster) Bootstrap() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.address)
	}
	return addresses
}

// Dial connects a client to a node.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.hub.dial(ctx, network, address)
}

// Faults returns the faults that this machine allows.
func (c *Cluster) Faults() *faults.Plan { return &c.plan }

// Lacks names the other faults, with the reason.
func (c *Cluster) Lacks() []string { return c.lacks }

// Stop kills the nodes. It returns an error if one has ended by itself, or has failed to stop cleanly.
func (c *Cluster) Stop() (err error) {
	for _, n := range c.nodes {
		n.stop(syscall.SIGKILL)
		err = errors.Join(err, n.failure)
	}
	return err
}

// Close kills the nodes, and removes their networks and disks. It returns an error if a disk has broken by itself.
func (c *Cluster) Close() error {
	_ = c.Stop() // a caller that judges the nodes has called it before
	for _, cleanup := range c.cleanups {
		cleanup()
	}
	return c.closeDisks()
}

func findBinary(given string) (string, error) {
	if given != "" {
		return exec.LookPath(given)
	}
	if self, err := os.Executable(); err == nil {
		if beside, err := exec.LookPath(filepath.Join(filepath.Dir(self), "reprise")); err == nil {
			return beside, nil
		}
	}
	return exec.LookPath("reprise")
}

func (c *Cluster) start(ctx context.Context, config Config) error {
	if err := os.MkdirAll(config.Folder, 0o777); err != nil {
		return err
	}
	folder, err := os.MkdirTemp(config.Folder, "nodes-")
	if err != nil {
		return err
	}
	for id := 1; id <= config.Nodes; id++ {
		c.nodes = append(c.nodes, &node{cluster: c, id: id, data: filepath.Join(folder, fmt.Sprint("node-", id))})
	}
	c.addProcessFaults()
	if c.has("cuts, packet loss and rate limits", c.useNamespaces()) {
		c.addNetworkFaults()
	} else if err := c.useLoopback(); err != nil {
		return err
	}
	if err := c.addDisks(config.Disks); err != nil {
		_ = os.Remove(folder) // only if it has no logs
		return err
	}
	// Segments have 64 KiB to 4 MiB, so that they roll within a short run.
	flags := []string{"--init", "--segment-bytes", fmt.Sprint(64 << 10 << (config.Seed % 7))}
	for _, n := range c.nodes {
		if err := n.start(ctx, flags...); err != nil {
			return err
		}
		if err := n.await(ctx, "join", n.checkJoined); err != nil {
			return err
		}
		flags = []string{"--join", n.address}
	}
	return nil
}

func (c *Cluster) useNamespaces() (err error) {
	if c.hub, err = NewHub(); err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, c.hub.Close)
	for _, n := range c.nodes {
		if n.Host, err = c.hub.Attach(n.id); err != nil {
			return err
		}
		n.address, c.cleanups = n.IP+":9092", append(c.cleanups, n.Host.Close)
	}
	return nil
}

func (c *Cluster) useLoopback() error {
	c.hub = &Host{}
	for _, n := range c.nodes {
		address, release, err := launch.ClaimAddress()
		if err != nil {
			return err
		}
		n.Host, n.address, c.cleanups = c.hub, address, append(c.cleanups, release)
	}
	return nil
}
