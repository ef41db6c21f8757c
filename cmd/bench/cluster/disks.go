package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

// newCluster returns a cluster without nodes, with the links and the disks of its setup.
func newCluster(setup Setup, addresses []string) (c *Cluster, err error) {
	c = &Cluster{Folder: setup.Folder, addresses: addresses, speed: setup.Disk}
	c.proxies, err = setup.startProxies(addresses)
	for err == nil && c.HasOwnDisks() && len(c.disks) < Size {
		err = c.addDisk()
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) addDisk() error {
	disk, err := faultydisk.New(faultydisk.Config{Folder: c.Folder, Log: filepath.Join(c.Folder, "disks.log")})
	if err != nil {
		return fmt.Errorf("make the nodes' disks: %w", err)
	}
	c.disks = append(c.disks, disk)
	return nil
}

// HasOwnDisks reports whether each node has a disk of a limited speed.
func (c *Cluster) HasOwnDisks() bool { return c.speed != faultydisk.Speed{} }

// dataOf returns a node's data folder.
func (c *Cluster) dataOf(node int) string {
	if c.HasOwnDisks() {
		return filepath.Join(c.disks[node].Path(), "data")
	}
	return c.fileOf(node, "")
}

// fileOf returns the name of a node's log or settings.
func (c *Cluster) fileOf(node int, extension string) string {
	return filepath.Join(c.Folder, fmt.Sprint(node, extension))
}

// LimitDisks makes the nodes' own disks as slow as the setup says. Until then they are as fast as they can be,
// which shortens the warm-up.
func (c *Cluster) LimitDisks() (err error) {
	for _, disk := range c.disks {
		err = errors.Join(err, disk.Limit(c.speed))
	}
	return err
}

// writeBackPause is the time between two rounds of WriteBack.
const writeBackPause = 100 * time.Millisecond

// WriteBack sends the logs of a broker that does not sync to its own disks, until stop is called. The kernel would
// begin only after 30 s or with a full cache, so in a short run the disks would be idle. Like the kernel, it writes
// large pieces and syncs nothing: frequent syncs would use up the disk's requests.
func (c *Cluster) WriteBack(ctx context.Context) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	if c.syncs {
		return stop
	}
	for node := range c.disks {
		go func() {
			for ctx.Err() == nil {
				logs, _ := filepath.Glob(filepath.Join(c.dataOf(node), "*", "*.log")) // the pattern is valid
				for _, name := range logs {
					machine.StartWriteBack(name)
				}
				time.Sleep(writeBackPause)
			}
		}()
	}
	return stop
}

// Written returns how much the devices under the nodes have written. It reports false if that is unknown.
func (c *Cluster) Written() (all machine.Written, ok bool) {
	if !c.HasOwnDisks() {
		return machine.WrittenTo(c.Folder)
	}
	for _, disk := range c.disks {
		one, ok := machine.WrittenTo(disk.Path())
		if !ok {
			return all, false
		}
		all.Bytes += one.Bytes
		all.Requests += one.Requests
	}
	return all, true
}

// Flush writes the dirty pages of the nodes to their disks. It flushes own disks at the same time.
func (c *Cluster) Flush() {
	var flushes sync.WaitGroup
	for _, disk := range c.disks {
		flushes.Go(func() { machine.FlushFileSystem(disk.Path()) })
	}
	flushes.Wait()
	if !c.HasOwnDisks() {
		machine.Flush()
	}
}
