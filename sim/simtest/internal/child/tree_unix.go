//go:build unix

package child

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

// hasProc reports whether /proc lists the children of each process. macOS has no /proc, and some Linux
// sandboxes omit these lists.
var hasProc = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/thread-self/children")
	return err == nil
})

// tree returns the children of a process. A process that has ended has none.
type tree func(pid int) []int

func currentTree() tree {
	if hasProc() {
		return childrenInProc
	}
	return treeFromPS()
}

func childrenInProc(pid int) (children []int) {
	folder := fmt.Sprintf("/proc/%d/task/", pid)
	threads, _ := os.ReadDir(folder)
	for _, thread := range threads {
		list, _ := os.ReadFile(folder + thread.Name() + "/children")
		for field := range strings.FieldsSeq(string(list)) {
			if child, err := strconv.Atoi(field); err == nil && child > 0 {
				children = append(children, child)
			}
		}
	}
	return children
}

// treeFromPS uses only the options of POSIX. If ps fails, the tree is empty, and Process.Escaped tells of survivors.
func treeFromPS() tree {
	const limit = 10 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	table, _ := exec.CommandContext(ctx, "ps", "-A", "-o", "pid=", "-o", "ppid=").Output()
	children := map[int][]int{}
	for line := range strings.Lines(string(table)) {
		var pid, parent int
		if _, err := fmt.Sscan(line, &pid, &parent); err == nil && pid > 0 {
			children[parent] = append(children[parent], pid)
		}
	}
	return func(pid int) []int { return children[pid] }
}
