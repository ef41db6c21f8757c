package faultydisk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// ownerCommand makes the test binary act as a program that has a stalled disk.
const ownerCommand = "owner"

func TestMain(m *testing.M) {
	var err error
	switch {
	case len(os.Args) == 2 && os.Args[1] == ServerCommand:
		err = Serve()
	case len(os.Args) == 3 && os.Args[1] == ownerCommand:
		err = ownStalledDisk(os.Args[2])
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func configIn(folder string) Config { return Config{Folder: folder, Log: filepath.Join(folder, "log")} }

// obstacle is why this machine allows no disks, or nil. It tries the rights without the package's own mounts,
// so that a bug in those fails the tests, and does not skip them.
var obstacle = sync.OnceValue(func() error {
	if err := checkMachine(); err != nil {
		return err
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return err
	}
	for _, open := range []func() (*os.File, error){
		func() (*os.File, error) { return openContext("ext4") },
		func() (*os.File, error) { return os.Open(fusePath) },
		func() (*os.File, error) { return os.Open(loopControlPath) },
		func() (*os.File, error) { return os.Open("/dev/loop0") },
	} {
		file, err := open()
		if err != nil {
			return err
		}
		_ = file.Close()
	}
	return nil
})

func needDisks(t *testing.T) {
	t.Helper()
	if err := obstacle(); err != nil {
		t.Skip("no disks: ", err)
	}
}

func newDisk(t *testing.T) *Disk {
	needDisks(t)
	d, err := New(configIn(t.TempDir()))
	must(t, err)
	return d
}

// writeSynced makes a file durable, with its name.
func writeSynced(d *Disk, name string) error {
	file, err := os.Create(filepath.Join(d.Path(), name))
	if err != nil {
		return err
	}
	_, err = file.WriteString(name)
	return errors.Join(err, file.Sync(), file.Close())
}

func TestPowerFailureKeepsOnlyWhatWasSynced(t *testing.T) {
	d := newDisk(t)
	for seed := range uint64(5) {
		synced := fmt.Sprint("synced-", seed)
		must(t, writeSynced(d, synced))
		unsynced, err := os.Create(filepath.Join(d.Path(), "unsynced"))
		must(t, err)
		_, err = d.PowerOff(seed)
		must(t, err)
		_, err = unsynced.WriteString("too late")
		must(t, errors.Join(err, unsynced.Sync(), unsynced.Close(), d.PowerOn()))

		if text, err := os.ReadFile(filepath.Join(d.Path(), synced)); string(text) != synced {
			t.Errorf("the file %s has %q, %v", synced, text, err)
		}
		if text, _ := os.ReadFile(filepath.Join(d.Path(), "unsynced")); len(text) > 0 {
			t.Errorf("a write after the power failure has survived: %q", text)
		}
	}
	loop := loopOf(d)
	must(t, d.Close())
	awaitDetached(t, loop)
}

func TestFailingDiskWorksAfterAPowerCycle(t *testing.T) {
	d := newDisk(t)
	defer d.Close()
	must(t, writeSynced(d, "before"))
	must(t, d.Fail(false))
	if writeSynced(d, "during") == nil {
		t.Error("a sync succeeds on a failing disk")
	}
	_, err := d.PowerOff(1)
	must(t, errors.Join(err, d.PowerOn()))
	_, err = os.Stat(filepath.Join(d.Path(), "before"))
	must(t, errors.Join(err, writeSynced(d, "after")))
}

func TestCloseReportsAServerThatHasFailed(t *testing.T) {
	d := newDisk(t)
	d.server.kill()
	if err := d.Close(); err == nil || !strings.Contains(err.Error(), "server has failed (signal: killed)") {
		t.Error(err)
	}
}

// ownStalledDisk stalls a disk, and starts a process that writes to it, as a node would. It prints the ids of the
// server and the writer, and the loop device. Then it waits for the end of its input.
func ownStalledDisk(folder string) error {
	d, err := New(configIn(folder))
	if err != nil {
		return err
	}
	loop := loopOf(d)
	if err := d.Stall(time.Hour); err != nil {
		return err
	}
	command := exec.Command("sh", "-c", `dd if=/dev/zero of="$0/file" bs=4k count=1 conv=fsync && echo synced; exec sleep 600`)
	command.Args = append(command.Args, d.Share(command))
	writer, err := launch.Start(command, filepath.Join(folder, "writer"))
	if err != nil {
		return err
	}
	fmt.Println(d.server.process.Command.Process.Pid, writer.Command.Process.Pid, loop.folder, loop.sequence)
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// stalled is a running ownStalledDisk.
type stalled struct {
	owner, server, writer int
	loop                  loopDevice
	folder                string
	input                 io.Closer
}

func startStalled(t *testing.T) *stalled {
	needDisks(t)
	t.Parallel()
	s := &stalled{folder: t.TempDir()}
	command := exec.Command(os.Args[0], ownerCommand, s.folder)
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	must(t, err)
	s.input, err = command.StdinPipe()
	must(t, err)
	must(t, launch.StartInGroup(command, 0))
	t.Cleanup(func() { _, _ = command.Process.Kill(), command.Wait() })
	s.owner = command.Process.Pid
	_, err = fmt.Fscanln(bufio.NewReader(output), &s.server, &s.writer, &s.loop.folder, &s.loop.sequence)
	must(t, err)
	await(t, "a request to wait for the disk", func() bool {
		inFlight, _ := os.ReadFile(filepath.Join(s.loop.folder, "inflight"))
		return strings.ContainsAny(string(inFlight), "123456789") || s.hasSynced()
	})
	return s
}

func (s *stalled) hasSynced() bool {
	printed, _ := os.ReadFile(filepath.Join(s.folder, "writer"))
	return strings.Contains(string(printed), "synced")
}

func (s *stalled) awaitNothingLeft(t *testing.T) {
	for name, pid := range map[string]int{"owner": s.owner, "server": s.server, "writer": s.writer} {
		await(t, "the end of the "+name, func() bool { return hasEnded(pid) })
	}
	// A mount would keep the loop device attached.
	awaitDetached(t, s.loop)
	if images, _ := filepath.Glob(filepath.Join(s.folder, "disk-*")); images != nil {
		t.Errorf("%v is left", images)
	}
}

func TestNothingIsLeftAfterAnyEndDuringAStall(t *testing.T) {
	kill := func(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }
	for name, end := range map[string]func(*stalled) error{
		"exit without Close":  func(s *stalled) error { return s.input.Close() },
		"Ctrl-C":              func(s *stalled) error { return syscall.Kill(-s.owner, syscall.SIGINT) },
		"kill":                func(s *stalled) error { return kill(s.owner) },
		"kill of the group":   func(s *stalled) error { return kill(-s.owner) },
		"kill of all at once": func(s *stalled) error { return errors.Join(kill(s.server), kill(s.writer), kill(s.owner)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := startStalled(t)
			must(t, end(s))
			s.awaitNothingLeft(t)
		})
	}
}

func TestStallEndsWhileOwnerAndServerAreSuspended(t *testing.T) {
	s := startStalled(t)
	must(t, syscall.Kill(-s.owner, syscall.SIGSTOP))
	must(t, syscall.Kill(s.server, syscall.SIGSTOP))
	defer syscall.Kill(s.server, syscall.SIGCONT) // a failed test must not leave a stall either
	await(t, "the end of the stall", s.hasSynced)
	must(t, syscall.Kill(s.owner, syscall.SIGKILL))
	s.awaitNothingLeft(t)
}

// loopDevice is one use of a loop device. The kernel gives each use another sequence number.
type loopDevice struct{ folder, sequence string }

func loopOf(d *Disk) loopDevice {
	var status unix.Stat_t
	_ = unix.Stat(d.Path(), &status)
	folder := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(status.Dev)), unix.Minor(uint64(status.Dev)))
	return loopDevice{folder, sequenceIn(folder)}
}

func sequenceIn(folder string) string {
	text, _ := os.ReadFile(filepath.Join(folder, "diskseq"))
	return "#" + strings.TrimSpace(string(text))
}

func awaitDetached(t *testing.T, loop loopDevice) {
	t.Helper()
	_, err := os.Stat(loop.folder)
	must(t, err)
	await(t, "the loop device to be detached", func() bool {
		_, err := os.Stat(filepath.Join(loop.folder, "loop"))
		return err != nil || sequenceIn(loop.folder) != loop.sequence
	})
}

// hasEnded counts a zombie as ended, because a container may have no process that reaps orphans.
func hasEnded(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err != nil || strings.Contains(string(status), "zombie")
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), MaxDelay+time.Minute)
	defer cancel()
	must(t, launch.Retry(ctx, func() error {
		if !done() {
			return errors.New("waited in vain for " + what)
		}
		return nil
	}))
}

func TestBrokerLinksNoFUSE(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", "../../reprise").Output()
	if err != nil || strings.Contains(string(linked), "go-fuse") {
		t.Errorf("reprise links go-fuse, or the list has failed: %v", err)
	}
}
