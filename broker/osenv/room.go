package osenv

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"

	"github.com/reprise-mq/reprise/broker/env"
)

// ErrRoomUnknown: the file system does not say how much room it has. This happens with some file
// systems on a network, or shared with a virtual machine. A node then cannot keep a reserve of free
// space.
var ErrRoomUnknown = errors.New("the file system does not say how much room it has")

// Room is what a file system has left for this process.
type Room struct {
	// Bytes is the number of bytes by which files can still grow.
	Bytes int64
	// Files is the number of files that can still be created, or -1 if the file system does not
	// limit it.
	Files int64
}

// statistics are an operating system's figures for a file system, with the names of statvfs(3).
type statistics struct {
	// Size is the size of a block, in bytes. On Linux it is f_frsize. It is not f_bsize, which is
	// the preferred size of a transfer.
	Size uint64
	// Blocks is the size of the file system in blocks. Available is how many blocks this process
	// can still use. It may be negative, because the file system keeps some blocks for root.
	Blocks    uint64
	Available int64
	// Files is the maximum number of files in the file system. FreeFiles is how many can still be
	// created.
	Files, FreeFiles uint64
}

func (s statistics) room() (Room, error) {
	if s.Blocks == 0 || s.Size == 0 {
		return Room{}, ErrRoomUnknown
	}
	free := uint64(max(s.Available, 0))
	room := Room{Bytes: int64(min(free, math.MaxInt64/s.Size) * s.Size), Files: -1}
	if s.Files > 0 {
		room.Files = int64(min(s.FreeFiles, math.MaxInt64))
	}
	return room, nil
}

// RoomAt returns how much room there is in the file system that holds path.
func RoomAt(path string) (Room, error) {
	f, err := os.Open(path)
	if err != nil {
		return Room{}, err
	}
	defer f.Close()
	return roomOf(f)
}

// trialName is the name of TryRoom's temporary file. No file of a Disk can have this name.
const trialName = "TRIAL"

// TryRoom writes a file of the given size into a data folder, syncs it and removes it. This finds
// limits that the free space does not show, such as a quota.
func TryRoom(folder string, bytes int64) (err error) {
	name := filepath.Join(folder, trialName)
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, fileMode)
	if err != nil {
		return err
	}
	for left := bytes; left > 0 && err == nil; left -= int64(len(zeros)) {
		_, err = f.Write(zeros[:min(left, int64(len(zeros)))])
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), os.Remove(name))
}

// Remedy says what to do about an error of the file system that holds a data folder. It returns ""
// if it knows nothing that helps.
func Remedy(folder string, err error) string {
	switch {
	case errors.Is(err, syscall.EDQUOT):
		return "the disk quota is used up; raise it, or delete files that count towards it"
	case errors.Is(err, env.ErrNoSpace), errors.Is(err, syscall.ENOSPC):
		return roomAdvice(folder)
	case errors.Is(err, syscall.EROFS):
		return "the file system is read-only, perhaps since an error of the device, which the system's log names (dmesg); mount it for writing"
	case errors.Is(err, fs.ErrPermission):
		return "not allowed to use it; give the folder and all that is in it to the user that runs the node (chown -R)"
	}
	return ""
}

// plenty is a number of free bytes. If a write fails for lack of room, but at least this much is
// free, the cause must be another limit, such as a quota.
const plenty = 64 << 20

// roomAdvice says what to do about a full file system.
func roomAdvice(folder string) string {
	room, err := RoomAt(folder)
	if errors.Is(err, fs.ErrNotExist) {
		room, err = RoomAt(filepath.Dir(folder))
	}
	switch {
	case err == nil && room.Files == 0:
		return "the file system can hold no further files (df -i), though it may have free bytes; delete some files"
	case err == nil && room.Bytes >= plenty:
		return fmt.Sprintf("the disk is full, though %d bytes are free by the file system's account; look for a quota or a limit of the volume", room.Bytes)
	}
	return "the disk is full; free some space"
}
