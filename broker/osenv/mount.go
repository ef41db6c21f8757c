package osenv

import (
	"os"
	"path/filepath"
)

// MountPoint returns the topmost folder of the file system that a folder is on, or "" if the folder does not exist.
// The path must be absolute, and have no symbolic links.
func MountPoint(path string) string {
	own, err := os.Stat(path)
	if err != nil {
		return ""
	}
	for path != filepath.Dir(path) {
		above, err := os.Stat(filepath.Dir(path))
		if err != nil || !sameDevice(own, above) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}
