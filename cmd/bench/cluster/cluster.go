// Package cluster runs three servers of Reprise, Kafka or NATS on this machine, and gives their
// clients one interface. It has every setting that differs from a system's defaults. It measures
// nothing.
//
// This package is not a stable API.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/internal/loop"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// Size is the number of nodes of a cluster, and of copies of a record.
const Size = 3

const (
	retryPause   = 20 * time.Millisecond
	startTimeout = 3 * time.Minute
)

// Setup says how to start Reprise or Kafka.
type Setup struct {
	// Folder is an empty folder for data and logs.
	Folder string
	Hardware
}

// Cluster is the servers of one system.
type Cluster struct {
	// Nodes are the servers' processes.
	Nodes []*machine.Process
	// Folder has the servers' data and logs.
	Folder string
	// Loops says where the event loops can be measured. It is empty unless the servers are Reprise with --pprof.
	Loops []loop.Node

	addresses []string // for clients, in the order of Nodes
	proxies   proxies
	disks     []*faultydisk.Disk // in the order of Nodes, or none
	speed     faultydisk.Speed
	syncs     bool // the servers sync what they write
	system    system
	topics    int // number of topics created, used to name the next one
}

// system is the part of a cluster that differs between brokers.
type system interface {
	// ready returns nil if every node has joined the cluster and can host replicas.
	ready(ctx context.Context, addresses []string) error
	createTopic(ctx context.Context, addresses []string, name string, options TopicOptions) (Topic, error)
}

// Start starts all nodes, and waits until they listen.
func (c *Cluster) Start(ctx context.Context) error {
	for _, node := range c.Nodes {
		if err := node.Start(); err != nil {
			return err
		}
	}
	return c.await(ctx, listening)
}

// AwaitReady waits until every node has joined the cluster and can host replicas.
func (c *Cluster) AwaitReady(ctx context.Context) error { return c.await(ctx, c.system.ready) }

// Kill ends all nodes.
func (c *Cluster) Kill() {
	for _, node := range c.Nodes {
		node.Kill()
	}
}

// Close ends all nodes for good, and removes their own disks.
func (c *Cluster) Close() (err error) {
	c.Kill()
	c.proxies.close()
	for _, disk := range c.disks {
		err = errors.Join(err, disk.Close())
	}
	c.disks = nil
	return err
}

// CreateTopic makes a topic with a new name, and a client for it.
func (c *Cluster) CreateTopic(ctx context.Context, options TopicOptions) (Topic, error) {
	c.topics++
	return c.system.createTopic(ctx, c.addresses, fmt.Sprint("bench-", c.topics), options)
}

// Evict drops the stored records from the page cache. It leaves Reprise's journal there, which never
// gets old because it is overwritten all the time.
func (c *Cluster) Evict() error {
	machine.Flush()
	return filepath.WalkDir(c.Folder, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && entry.Name() == "journal":
			return fs.SkipDir
		case entry.Type().IsRegular():
			err = machine.Evict(name)
		}
		if errors.Is(err, fs.ErrNotExist) { // a server has deleted it meanwhile
			return nil
		}
		return err
	})
}

// launch starts a new cluster. If that fails, no node is left running.
func (c *Cluster) launch(ctx context.Context) (*Cluster, error) {
	err := c.Start(ctx)
	if err == nil {
		err = c.AwaitReady(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// await waits until a condition returns nil. It gives up at once if a node has ended.
func (c *Cluster) await(ctx context.Context, condition func(context.Context, []string) error) error {
	ctx, giveUp := context.WithTimeout(ctx, startTimeout)
	defer giveUp()
	return retry(ctx, func(ctx context.Context) error {
		for _, node := range c.Nodes {
			if err := node.Check(); err != nil {
				giveUp()
				return err
			}
		}
		return condition(ctx, c.addresses)
	})
}

func listening(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		conn.Close()
	}
	return nil
}

var errNodeMissing = errors.New("not all nodes have joined the cluster")

// retry is launch.Retry with a time limit for each attempt.
func retry(ctx context.Context, attempt func(context.Context) error) error {
	return launch.Retry(ctx, func() error {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		return attempt(limited)
	})
}

// freeAddresses returns n different loopback addresses at which nobody listens.
func freeAddresses(n int) (free []string, err error) {
	for range n {
		address, release, err := launch.ClaimAddress()
		if err != nil {
			return nil, err
		}
		defer release() // not before the last claim, or an address could come twice
		free = append(free, address)
	}
	return free, nil
}
