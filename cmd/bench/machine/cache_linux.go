package machine

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Evict drops a file's clean pages from the page cache. It needs no privileges.
func Evict(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

// Prefault touches memory, and returns the function that frees it.
// The host of a virtual machine may take free pages back, and whoever uses them next pays for the faults.
// Errors are ignored, because they only leave that noise in place.
func Prefault(bytes int) (free func()) {
	memory, err := unix.Mmap(-1, 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return func() {}
	}
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE)
	_ = unix.Madvise(memory, unix.MADV_POPULATE_WRITE)
	return sync.OnceFunc(func() { _ = unix.Munmap(memory) })
}

// FlushFileSystem writes the dirty pages of the file system that holds a folder.
func FlushFileSystem(folder string) {
	file, err := os.Open(folder)
	if err != nil {
		return // the disk has been removed
	}
	defer file.Close()
	_ = unix.Syncfs(int(file.Fd())) // the servers notice a disk that fails
}

// StartWriteBack begins to send the whole pieces of 256 KiB in a file to the device. Errors are ignored, because a
// later flush writes what is left.
func StartWriteBack(name string) {
	const pieceBytes = 256 << 10
	file, err := os.Open(name)
	if err != nil {
		return
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil && info.Size() >= pieceBytes {
		_ = unix.SyncFileRange(int(file.Fd()), 0, info.Size()-info.Size()%pieceBytes, unix.SYNC_FILE_RANGE_WRITE)
	}
}
