//go:build !linux && !darwin && !freebsd

package osenv

import "os"

// roomOf returns ErrRoomUnknown, because this package cannot query free disk space on this
// platform.
func roomOf(*os.File) (Room, error) { return Room{}, ErrRoomUnknown }
