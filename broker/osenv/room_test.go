package osenv

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// The free space is computed from a file system's figures, even if some are missing or impossible.
func TestRoom(t *testing.T) {
	const none = -1 // the file system does not limit the number of files
	for what, test := range map[string]struct {
		says statistics
		want Room
		err  error
	}{
		"ext4":                       {statistics{Size: 4096, Blocks: 1000, Available: 10, Files: 100, FreeFiles: 7}, Room{40960, 7}, nil},
		"btrfs, without inodes":      {statistics{Size: 4096, Blocks: 1000, Available: 10}, Room{40960, none}, nil},
		"full":                       {statistics{Size: 4096, Blocks: 1000, Files: 100}, Room{0, 0}, nil},
		"below what root may use":    {statistics{Size: 4096, Blocks: 1000, Available: -5, Files: 1, FreeFiles: 1}, Room{0, 1}, nil},
		"more than can be counted":   {statistics{Size: 1 << 20, Blocks: math.MaxUint64, Available: math.MaxInt64}, Room{math.MaxInt64 >> 20 << 20, none}, nil},
		"no blocks, as some of FUSE": {statistics{Size: 4096}, Room{}, ErrRoomUnknown},
		"nothing at all":             {statistics{}, Room{}, ErrRoomUnknown},
	} {
		if got, err := test.says.room(); got != test.want || !errors.Is(err, test.err) {
			t.Errorf("%s: %+v, %v; want %+v, %v", what, got, err, test.want, test.err)
		}
	}
	if room, err := RoomAt(t.TempDir()); err == nil && room.Bytes <= 0 {
		t.Errorf("this machine has %+v", room)
	}
	if _, err := RoomAt(filepath.Join(t.TempDir(), "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("of no folder: %v", err)
	}
}

// TryRoom finds out whether a file can be written, and leaves no file behind.
func TestTryRoom(t *testing.T) {
	path := t.TempDir()
	if err := TryRoom(path, 300<<10); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(path); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if err := env.CheckFile(trialName); err == nil {
		t.Error("a node would take the file of a trial that was cut short for one of its own")
	}
	if err := TryRoom(filepath.Join(path, "none"), 1); err == nil {
		t.Error("a folder that is not there takes a file")
	}
}

// If there is no room, the node gets env.ErrNoSpace. The error's text names the real cause, such as
// a quota.
func TestNoRoomIsNamed(t *testing.T) {
	for errno, says := range map[syscall.Errno]string{
		syscall.ENOSPC: `write "groups/1/f": no space left on the disk`,
		syscall.EDQUOT: `write "groups/1/f": no space left on the disk: disk quota exceeded`,
	} {
		err := explain(&fs.PathError{Op: "write", Path: "x", Err: errno}, "write", "groups/1/f")
		if !errors.Is(err, env.ErrNoSpace) || err.Error() != says {
			t.Errorf("%v is explained as %v", errno, err)
		}
	}
}

// Remedy has advice for a full, read-only or forbidden folder, but none for a plain I/O error.
func TestRemedy(t *testing.T) {
	path := t.TempDir()
	for _, test := range []struct {
		err  error
		says string
	}{
		{explain(syscall.EDQUOT, "write", "f"), "quota"},
		{explain(syscall.ENOSPC, "write", "f"), "disk is full"},
		{explain(syscall.EROFS, "write", "f"), "read-only"},
		{explain(syscall.EACCES, "open", "f"), "chown"},
		{explain(syscall.EPERM, "open", "f"), "chown"},
	} {
		if remedy := Remedy(path, test.err); !strings.Contains(remedy, test.says) {
			t.Errorf("%v: %q, which does not say %q", test.err, remedy, test.says)
		}
	}
	if remedy := Remedy(path, env.ErrIO); remedy != "" {
		t.Errorf("there is a remedy for everything: %s", remedy)
	}
}

// If there was no room to make a folder, later errors say so. They do not only say that the folder
// is missing.
func TestFolderWithoutRoom(t *testing.T) {
	r := newRig(t)
	r.fail("mkdir x/", syscall.ENOSPC)
	r.callDisk(func(d *Disk) { d.Create("x/y/f", 1) })
	r.wantSync("x/y/", env.ErrNoSpace)
	r.wantSync("x/y/f", env.ErrNoSpace)
	r.fail("mkdir x/", nil)
	r.wantSync("z/", env.ErrNotExist)
	r.callDisk(func(d *Disk) { d.Create("x/y/g", 1) })
	r.wantSync("x/y/g", nil)
	r.wantSync("x/y/", nil)
	r.callDisk(func(d *Disk) { d.Remove("x/y/g"); d.Remove("x/y/") })
	r.wantSync("x/y/", env.ErrNotExist)
}
