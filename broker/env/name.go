package env

import (
	"errors"
	"strings"
)

// ErrName: the name of a file or folder does not have the form that Disk requires. The call had no
// effect.
var ErrName = errors.New("name not allowed")

// NameMax is the maximum length in bytes of a file's path on a Disk.
const NameMax = 240

// CheckFile returns ErrName if a file cannot have this name. A name such as "logs/00-a" has parts
// of the characters a-z, 0-9, '-', '_' and '.', with slashes between them. The parts "." and ".."
// are forbidden, so a name cannot lead out of the disk's root.
func CheckFile(name string) error {
	if len(name) > NameMax {
		return ErrName
	}
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part == "." || part == ".." || strings.ContainsFunc(part, isForbidden) {
			return ErrName
		}
	}
	return nil
}

// CheckFolder returns ErrName if a folder cannot have this name. It is like a file's name with a
// slash at the end, or "" for the root folder.
func CheckFolder(name string) error {
	if name == "" {
		return nil
	}
	file, ok := strings.CutSuffix(name, "/")
	if !ok {
		return ErrName
	}
	return CheckFile(file)
}

// IsFolder reports whether name denotes a folder: it ends in a slash, or is "" for the root.
func IsFolder(name string) bool { return name == "" || strings.HasSuffix(name, "/") }

// Above returns the folder that contains a file or folder. For the root folder it returns the root
// folder.
func Above(name string) string {
	return name[:strings.LastIndexByte(strings.TrimSuffix(name, "/"), '/')+1]
}

func isForbidden(c rune) bool {
	return !(c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.')
}
