package osenv

import (
	"iter"

	"github.com/reprise-mq/reprise/broker/env"
)

// folderIndex lists, for each folder, the queues of all files and folders below it. With it, a call
// on the folder of one partition does not look at the files of all other partitions.
type folderIndex map[string]map[*fileQueue]struct{}

func (x folderIndex) add(l *fileQueue) {
	for folder := range foldersAbove(l.name) {
		if x[folder] == nil {
			x[folder] = make(map[*fileQueue]struct{})
		}
		x[folder][l] = struct{}{}
	}
}

func (x folderIndex) remove(l *fileQueue) {
	for folder := range foldersAbove(l.name) {
		delete(x[folder], l)
		if len(x[folder]) == 0 {
			delete(x, folder)
		}
	}
}

// foldersAbove yields the folders that contain a file or folder, from the nearest to the root.
func foldersAbove(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := name; rest != ""; {
			if rest = env.Above(rest); !yield(rest) {
				return
			}
		}
	}
}
