package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

// DiskMode says whether nodes get disks of their own, with faults.
type DiskMode int

// The modes. The last two make Start fail if the machine cannot provide such disks.
const (
	NoDisks DiskMode = iota
	DisksIfPossible
	HonestDisks
	// LyingDisks ignore flushes, so that a power failure loses acknowledged records.
	LyingDisks
)

// diskFaults names the faults that need such disks.
const diskFaults = "power failures and disk faults"

// DiskReport counts what the faults have done to the disks.
type DiskReport struct {
	// PowerCuts counts each node that lost power, also at the end of a failing disk.
	PowerCuts int                  `json:"power_cuts"`
	Unflushed faultydisk.Unflushed `json:"unflushed"`
	// Stops counts the nodes that stopped at an I/O error, and were started again.
	Stops int `json:"stops"`
}

// String describes the counts in one line.
func (r *DiskReport) String() string {
	u := r.Unflushed
	return fmt.Sprintf("power cuts: %d; unflushed writes: %d lost, %d torn, %d kept; stops at an I/O error: %d",
		r.PowerCuts, u.Lost, u.Torn, u.Kept, r.Stops)
}

// Disks returns the counts so far, or nil if the nodes have no disks of their own. No fault may be under way.
func (c *Cluster) Disks() *DiskReport {
	if c.nodes[0].disk == nil {
		return nil
	}
	var total DiskReport
	for _, n := range c.nodes {
		total.PowerCuts += n.diskReport.PowerCuts
		total.Unflushed.Add(n.diskReport.Unflushed)
		total.Stops += n.diskReport.Stops
	}
	return &total
}

// SaveData copies the data of stopped nodes from their disks to the folder, because Close removes the disks.
func (c *Cluster) SaveData() (err error) {
	for _, n := range c.nodes {
		if failed := n.saveData(); failed != nil {
			err = errors.Join(err, fmt.Errorf("save the data of node %d: %w", n.id, failed))
		}
	}
	return err
}

func (n *node) saveData() error {
	if n.disk == nil {
		return nil
	}
	if err := onEach(n.disks(), (*faultydisk.Disk).PowerOn); err != nil {
		return err
	}
	source := n.dataOn(n.disk.Path())
	if _, err := os.Stat(source); errors.Is(err, os.ErrNotExist) {
		return nil // the node has never run
	}
	if err := os.CopyFS(n.data, os.DirFS(source)); err != nil || n.journalDisk == nil {
		return err
	}
	// The copy has its journal inside, so that it is of use without --journal.
	const journal = "journal"
	return os.CopyFS(filepath.Join(n.data, journal), os.DirFS(filepath.Join(n.journalDisk.Path(), journal)))
}

// disks returns the disks that the node has.
func (n *node) disks() []*faultydisk.Disk {
	return slices.DeleteFunc([]*faultydisk.Disk{n.disk, n.journalDisk}, func(d *faultydisk.Disk) bool { return d == nil })
}

// hitDisks returns the disks that a fault makes slow or fail. Of two disks, the seed chooses either one or both.
func (n *node) hitDisks(t faults.Target) []*faultydisk.Disk {
	disks := n.disks()
	choice := int(t.Seed / 4 % 3) // the remainder by 4 sets the fault's strength
	if choice < len(disks) {
		return disks[choice : choice+1]
	}
	return disks
}

func onEach(disks []*faultydisk.Disk, do func(*faultydisk.Disk) error) (err error) {
	for _, d := range disks {
		err = errors.Join(err, do(d))
	}
	return err
}

// dataOn returns the node's data folder, given the root of its disk.
func (n *node) dataOn(root string) string { return filepath.Join(root, filepath.Base(n.data)) }

// addDisks gives all nodes a disk, or none.
func (c *Cluster) addDisks(mode DiskMode) error {
	if mode == NoDisks {
		c.lacks = append(c.lacks, diskFaults+": they are switched off")
		return nil
	}
	err := c.createDisks(mode == LyingDisks)
	switch {
	case err == nil:
		c.addDiskFaults(mode == LyingDisks)
	case mode == DisksIfPossible:
		c.lacks = append(c.lacks, fmt.Sprintf("%s: %v", diskFaults, err))
	default:
		return fmt.Errorf("%s are demanded, but impossible here: %w", diskFaults, err)
	}
	return nil
}

func (c *Cluster) createDisks(lying bool) (err error) {
	for _, n := range c.nodes {
		config := faultydisk.Config{Folder: filepath.Dir(n.data), Log: n.data + ".disk.log", Lying: lying}
		n.disk, err = faultydisk.New(config)
		if err == nil && c.journalDisks {
			config.Log = n.data + ".journal-disk.log"
			n.journalDisk, err = faultydisk.New(config)
		}
		if err != nil {
			_ = c.closeDisks() // nothing has used them
			return err
		}
	}
	return nil
}

func (c *Cluster) closeDisks() (err error) {
	for _, n := range c.nodes {
		if failed := onEach(n.disks(), (*faultydisk.Disk).Close); failed != nil {
			err = errors.Join(err, fmt.Errorf("the test's own disk of node %d broke, so the node is not to blame: %w", n.id, failed))
		}
		n.disk = nil
		n.journalDisk = nil
	}
	return err
}

func (c *Cluster) addDiskFaults(lying bool) {
	all := len(c.nodes)
	resume := func(n *node, _ faults.Target) error { return onEach(n.disks(), (*faultydisk.Disk).Resume) }
	stall := func(n *node, t faults.Target) error {
		return onEach(n.hitDisks(t), func(d *faultydisk.Disk) error { return d.Stall(faultydisk.MaxDelay) })
	}

	// Only the failure of all nodes is sure to show that disks lie, because other replicas make up for one.
	c.add(faults.Fault{Name: "power", Aim: faults.Leader, Opens: !lying}, (*node).cutPower, (*node).reboot)
	c.add(faults.Fault{Name: "power-all", Count: all, Opens: true}, (*node).cutPower, (*node).reboot)
	c.add(faults.Fault{Name: "slow-disk", Aim: faults.Leader}, (*node).slowDisk, resume)
	c.add(faults.Fault{Name: "slow-disk-all", Count: all}, (*node).slowDisk, resume)
	c.add(faults.Fault{Name: "stalled-disk", Aim: faults.Leader}, stall, resume)
	c.add(faults.Fault{Name: "failing-disk", Aim: faults.Leader}, (*node).failDisk, (*node).reboot)
	c.add(faults.Fault{Name: "failing-disk-all", Count: all}, (*node).failDisk, (*node).reboot)
}

// cutPower holds the disk's flushes for 25 to 200 ms first. A flush takes almost no time otherwise, so the cache
// would be empty, and a node that answers before its sync would get away with it.
func (n *node) cutPower(t faults.Target) error {
	// With two disks, the seed may hold only one, so that the other runs ahead of it.
	if err := slow(n.hitDisks(t), faultydisk.Delays{Flush: faultydisk.MaxDelay}); err != nil {
		return err
	}
	time.Sleep(25 * time.Millisecond << (t.Seed % 4))
	return n.powerOff(t)
}

func (n *node) powerOff(t faults.Target) (err error) {
	cut := func() {
		for i, d := range n.disks() {
			unflushed, failed := d.PowerOff(t.Seed + uint64(n.id+i*MaxNodes))
			n.diskReport.Unflushed.Add(unflushed)
			err = errors.Join(err, failed)
		}
	}
	if n.process == nil {
		cut()
	} else {
		n.stopDuring(syscall.SIGKILL, cut)
	}
	n.diskFailing = false
	n.diskReport.PowerCuts++
	return err
}

// slowDisk makes a flush take 150 to 1200 ms, and a read or write a hundredth of that.
func (n *node) slowDisk(t faults.Target) error {
	flush := 150 * time.Millisecond << (t.Seed % 4)
	return slow(n.hitDisks(t), faultydisk.Delays{Read: flush / 100, Write: flush / 100, Flush: flush})
}

func slow(disks []*faultydisk.Disk, delays faultydisk.Delays) error {
	return onEach(disks, func(d *faultydisk.Disk) error { return d.Slow(delays, faultydisk.MaxDelay) })
}

func (n *node) failDisk(t faults.Target) error {
	if n.process != nil && !n.process.Running() {
		n.stop(syscall.SIGKILL) // notes the failure, which this fault must not excuse
	}
	n.diskFailing = true
	return onEach(n.hitDisks(t), func(d *faultydisk.Disk) error { return d.Fail(t.Seed%2 == 0) })
}

// reboot starts the node on a fresh mount. A failing disk needs that too, because ext4 stays read-only after
// an error in its journal.
func (n *node) reboot(t faults.Target) error {
	if n.diskFailing {
		if err := n.powerOff(t); err != nil {
			return err
		}
	}
	n.stop(syscall.SIGKILL) // an earlier try may have left a process
	if err := onEach(n.disks(), (*faultydisk.Disk).PowerOn); err != nil {
		return err
	}
	return n.start(context.Background())
}

// stoppedAtIOError reports whether a node has ended as it should on a failing disk: with an error, not a panic.
func (n *node) stoppedAtIOError(state *os.ProcessState) bool {
	return n.diskFailing && state.ExitCode() == cli.Failed
}
