package machine

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Flush writes the machine's dirty pages to their disks.
func Flush() { unix.Sync() }

// WrittenBytes returns how much all programs have written to the device that holds a folder. It
// reports false if the file system has no single device.
//
// It reads the device's counter because the per-process counter is too high: that one adds a whole
// block of the page cache each time the block becomes dirty.
func WrittenBytes(folder string) (int64, bool) {
	const sectorsWritten, sectorBytes = 6, 512
	var info unix.Stat_t
	if unix.Stat(folder, &info) != nil {
		return 0, false
	}
	device := uint64(info.Dev)
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	return number(string(stat), sectorsWritten) * sectorBytes, err == nil
}
