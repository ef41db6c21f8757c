package machine

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Flush writes the machine's dirty pages to their disks.
func Flush() { unix.Sync() }

// Written is what a device has written. Flushes count as requests.
type Written struct{ Bytes, Requests int64 }

// WrittenTo returns how much all programs have written to the device that holds a folder. It
// reports false if the file system has no single device.
//
// It reads the device's counter because the per-process counter is too high: that one adds a whole
// block of the page cache each time the block becomes dirty.
func WrittenTo(folder string) (Written, bool) {
	const writes, sectorsWritten, sectorBytes = 4, 6, 512
	var info unix.Stat_t
	if unix.Stat(folder, &info) != nil {
		return Written{}, false
	}
	device := uint64(info.Dev)
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	return Written{Bytes: number(string(stat), sectorsWritten) * sectorBytes, Requests: number(string(stat), writes)}, err == nil
}
