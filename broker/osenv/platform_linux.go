package osenv

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// syncData calls fdatasync. On Linux that syncs the data and the size, but not the time stamps. To
// sync these, too, would cost a commit of the file system's journal.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// writePieces calls pwritev until all is written.
func writePieces(f *os.File, position int64, pieces [][]byte) (written int, _ error) {
	const maxPieces = 1024 // IOV_MAX
	for len(pieces) > 0 {
		n, err := unix.Pwritev(int(f.Fd()), pieces[:min(len(pieces), maxPieces)], position+int64(written))
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil:
			return written, &os.PathError{Op: "write", Path: f.Name(), Err: err}
		case n == 0 && len(pieces[0]) > 0:
			return written, io.ErrShortWrite
		}
		for written += n; len(pieces) > 0 && n >= len(pieces[0]); pieces = pieces[1:] {
			n -= len(pieces[0])
		}
		if n > 0 {
			pieces[0] = pieces[0][n:]
		}
	}
	return written, nil
}

// startWriteBack asks the kernel to begin to write a range of a file to the device, and does not
// wait for it. It ignores errors, because the next sync reports a write that has failed. Do not add
// the SYNC_FILE_RANGE_WAIT flags: the call would consume the error, and the sync would succeed.
func startWriteBack(f *os.File, from, to int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, to-from, unix.SYNC_FILE_RANGE_WRITE)
}

// awaitWriteBack writes a range of a file to the device, without a flush of the device's cache.
func awaitWriteBack(f *os.File, position, length int64) error {
	const flags = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	err := unix.SyncFileRange(int(f.Fd()), position, length, flags)
	switch err {
	case syscall.ENOSYS, syscall.EOPNOTSUPP, syscall.EPERM, syscall.EINVAL, syscall.EINTR:
		// No write has failed. A sandbox may refuse the call, and then the next sync does the work.
		return nil
	}
	return os.NewSyscallError("sync_file_range", err)
}

// cachedBytes returns how many bytes at the start of a range are in the page cache. A read with RWF_NOWAIT
// would tell that, too, but may start to read from the device.
func cachedBytes(f *os.File, position int64, length int) int {
	pageBytes := os.Getpagesize()
	before := int(position % int64(pageBytes))
	count := (before + length + pageBytes - 1) / pageBytes

	// cachestat is far cheaper than mincore. But it needs Linux 6.5, and does not say which pages are missing.
	var stat unix.Cachestat_t
	err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(position), Len: uint64(length)}, &stat, 0)
	if err == nil && stat.Cache == uint64(count) {
		return length
	}

	mapped, err := unix.Mmap(int(f.Fd()), position-int64(before), before+length, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return 0
	}
	defer unix.Munmap(mapped)

	pages := make([]byte, count)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE,
		uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		return 0
	}
	missing := slices.IndexFunc(pages, func(page byte) bool { return page&1 == 0 })
	if missing < 0 {
		return length
	}
	return max(missing*pageBytes-before, 0)
}

// stopReadAhead makes the kernel read no more of a file than it is asked for. Like readAhead, it is only
// advice, and ignores errors.
func stopReadAhead(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }

// readAhead begins to read a range of a file into the page cache.
func readAhead(f *os.File, position, length int64) {
	_ = unix.Fadvise(int(f.Fd()), position, length, unix.FADV_WILLNEED)
}

// dropPages frees the clean pages of a range of a file. It ignores errors, because the pages may as
// well stay.
func dropPages(f *os.File, position, length int64) {
	_ = unix.Fadvise(int(f.Fd()), position, length, unix.FADV_DONTNEED)
}

// roomOf returns the free space and inodes available to this process on the file system of f.
func roomOf(f *os.File) (Room, error) {
	var s syscall.Statfs_t
	if err := syscall.Fstatfs(int(f.Fd()), &s); err != nil {
		return Room{}, os.NewSyscallError("fstatfs", err)
	}
	// Some kernels leave f_frsize at 0. Then the size of a block is f_bsize.
	return statistics{
		Size: uint64(cmp.Or(s.Frsize, s.Bsize)), Blocks: s.Blocks, Available: int64(s.Bavail),
		Files: s.Files, FreeFiles: s.Ffree,
	}.room()
}

// magic maps the type that statfs(2) returns to the name of the file system.
var magic = map[uint64]string{
	0xef53: "ext4", 0x58465342: "xfs", 0x9123683e: "btrfs", 0x2fc12fc1: "zfs",
	0xf2f52010: "f2fs", 0x6969: "nfs", 0x794c7630: "overlayfs", 0x65735546: "fuse",
	0x01021994: "tmpfs", 0x858458f6: "ramfs",
}

// FileSystem returns the kind of file system that holds path. "tmpfs" and "ramfs" are in memory, so
// a sync there does nothing.
func FileSystem(path string) (string, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return "", fmt.Errorf("file system of %q: %w", path, err)
	}
	if name, ok := magic[uint64(s.Type)]; ok {
		return name, nil
	}
	return fmt.Sprintf("type %#x", uint64(s.Type)), nil
}
