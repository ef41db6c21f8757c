// Package faultydisk gives a process a real ext4 file system on a disk that can lose power, be slow, stall and
// fail. It needs Linux 5.8, root, FUSE, loop devices and mkfs.ext4. It touches only what it has made.
//
//	a process, such as a node   holds a descriptor of the file system
//	ext4
//	a loop device               turns the kernel's flushes into fsyncs
//	a FUSE file
//	the server                  a process of its own, with the write cache and the faults
//	the image                   a sparse file without a name
//
// A device that hangs blocks every program on the machine that syncs all file systems, and no signal ends such
// a wait. So these rules hold however any process ends. docs/design/verify.md has their reasons.
//
//   - No mount is in a directory tree, and each layer is held only by the one above it. So the kernel removes all
//     of them when the last descriptor of the file system is closed.
//   - Only the server has /dev/fuse open, and the server never holds a mount.
//   - The server ends each delay by its own clock, and exits when its input ends.
package faultydisk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const (
	// MaxDelay is the longest time for which one call of Slow or Stall has an effect.
	MaxDelay = 10 * time.Second
	// diskBytes is the size of a disk. Only what is written takes space.
	diskBytes = 64 << 30
)

// Config describes a disk.
type Config struct {
	// Folder is where the image takes its space.
	Folder string
	// Log names the file to which the server appends its errors.
	Log string
	// Lying makes the disk confirm each flush, and do nothing.
	Lying bool
}

// Disk is a disk with a file system. One goroutine at a time may use it.
type Disk struct {
	config Config
	image  *os.File
	// Each PowerOn makes a new server and new layers above it, because the kernel may keep the old file system
	// and its page cache for a while.
	server *server
	// root is nil while the power is off.
	root *os.File
}

// Delays are the times that a disk adds to each request.
type Delays struct{ Read, Write, Flush time.Duration }

// Unflushed counts what power failures have done to the writes in a disk's cache.
type Unflushed struct {
	Lost int `json:"lost"`
	Torn int `json:"torn"`
	Kept int `json:"kept"`
}

// Add adds the counts of another failure or disk.
func (u *Unflushed) Add(more Unflushed) {
	u.Lost += more.Lost
	u.Torn += more.Torn
	u.Kept += more.Kept
}

// New returns a disk with an empty file system. Its error says in one line what the machine lacks.
// This program must call Serve when its argument is ServerCommand.
func New(config Config) (*Disk, error) {
	if err := checkMachine(); err != nil {
		return nil, err
	}
	image, err := os.CreateTemp(config.Folder, "disk-")
	if err != nil {
		return nil, err
	}
	d := &Disk{config: config, image: image}
	err = cmp.Or(os.Remove(image.Name()), image.Truncate(diskBytes))
	if err == nil {
		err = format(image)
	}
	if err == nil {
		err = d.PowerOn()
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Path returns the path of the file system's root, for root's processes. It is valid until PowerOff.
func (d *Disk) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), d.root.Fd()) }

// Share lets a command inherit the file system, and returns the path of its root in that command.
func (d *Disk) Share(command *exec.Cmd) string { return inherit(command, d.root) }

// Slow delays requests for the given time, and for MaxDelay at most. It replaces earlier delays.
func (d *Disk) Slow(delays Delays, length time.Duration) error {
	_, err := d.server.ask(order{Action: slow, Delays: delays, Length: length})
	return err
}

// Limit sets the disk's speed until the power is off. Such a disk has no volatile cache, like a cloud's volume.
func (d *Disk) Limit(speed Speed) error {
	_, err := d.server.ask(order{Action: limit, Speed: speed})
	return err
}

// Stall holds all requests for the given time, and for MaxDelay at most.
func (d *Disk) Stall(length time.Duration) error {
	return d.Slow(Delays{Read: MaxDelay, Write: MaxDelay, Flush: MaxDelay}, length)
}

// Resume ends Slow and Stall, also for the requests that are waiting.
func (d *Disk) Resume() error { return d.Slow(Delays{}, 0) }

// Fail answers writes and flushes with an I/O error until the power is off, and optionally reads too.
func (d *Disk) Fail(reads bool) error {
	_, err := d.server.ask(order{Action: fail, Reads: reads})
	return err
}

// PowerOff cuts the power. The seed draws which of the unflushed writes are lost, torn or kept.
//
// Send SIGKILL to the processes that use the disk first, because from now on their syncs succeed without effect.
// Wait for their end only afterwards, because they cannot end while they wait for the disk.
func (d *Disk) PowerOff(seed uint64) (Unflushed, error) {
	if d.root == nil {
		return Unflushed{}, nil
	}
	unflushed, err := d.server.ask(order{Action: cut, Seed: seed})
	_ = d.root.Close() // only an unmount happens here
	d.root = nil
	return unflushed, err
}

// PowerOn mounts the file system as the last PowerOff has left it. It does nothing if the power is on.
func (d *Disk) PowerOn() (err error) {
	if d.root != nil {
		return nil
	}
	if err := d.endServer(); err != nil {
		return err
	}
	d.server, d.root, err = mount(d.image, d.config)
	return err
}

// Close removes the disk with its contents. It returns an error if the server has failed.
func (d *Disk) Close() error {
	_, _ = d.PowerOff(0) // endServer has the cause of an error
	return errors.Join(d.endServer(), d.image.Close())
}

func (d *Disk) endServer() error {
	ending := d.server
	d.server = nil
	if ending == nil {
		return nil
	}
	return ending.end(unmountTime)
}

// inherit passes a file to a command, and returns the file's path there.
func inherit(command *exec.Cmd, file *os.File) string {
	const firstExtra = 3
	command.ExtraFiles = append(command.ExtraFiles, file)
	return descriptorPath(firstExtra + len(command.ExtraFiles) - 1)
}

func descriptorPath(fd int) string { return fmt.Sprint("/proc/self/fd/", fd) }
