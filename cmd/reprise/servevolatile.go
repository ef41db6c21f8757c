package main

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// refuseVolatile returns an error if the node would acknowledge records that the machine's next start erases.
// A node in the temporary folder that only this machine can reach is a test's, and many systems keep that folder in memory.
func (f *serveFlags) refuseVolatile() error {
	for _, folder := range []struct{ flag, path string }{{"--data", f.data}, {"--journal", f.journal}} {
		if f.volatile || folder.path == "" {
			continue
		}
		at := nearestExisting(folder.path)
		kind, err := osenv.FileSystem(at)
		if err != nil || !isInMemory(kind) || isTemporary(at) && f.exposedFlag() == "" {
			continue
		}
		return cli.Usagef("%s %s is on %s, so the machine's next start would erase it; move the folder to a disk, "+
			"or say --volatile for a node whose records you do not need", folder.flag, folder.path, kind)
	}
	return nil
}

func isInMemory(fileSystem string) bool { return fileSystem == "tmpfs" || fileSystem == "ramfs" }

// nearestExisting returns the real path of a folder, or else of the one in which it would be created.
func nearestExisting(folder string) string {
	at, err := filepath.Abs(folder)
	if err != nil {
		return folder
	}
	for ; at != filepath.Dir(at); at = filepath.Dir(at) {
		if resolved, err := filepath.EvalSymlinks(at); err == nil {
			return resolved
		}
	}
	return at
}

func isTemporary(path string) bool {
	return slices.ContainsFunc([]string{os.TempDir(), "/tmp"}, func(temporary string) bool {
		temporary, err := filepath.EvalSymlinks(temporary)
		if err != nil {
			return false
		}
		below, err := filepath.Rel(temporary, path)
		return err == nil && filepath.IsLocal(below)
	})
}
