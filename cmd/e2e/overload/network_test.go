package overload

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
)

// isolatedVariable is set in the process that rerunIsolated starts.
const isolatedVariable = "OVERLOAD_TEST_ISOLATED"

func isIsolated() bool { return os.Getenv(isolatedVariable) != "" }

// rerunIsolated runs the test binary again in the namespace of a hub, and returns its exit code.
func rerunIsolated() int {
	c := exec.Command("/proc/self/exe", os.Args[1:]...)
	c.Stdout, c.Stderr, c.Env = os.Stdout, os.Stderr, append(os.Environ(), isolatedVariable+"=1", "NO_PROXY=*")
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	hub, err := localcluster.NewHub()
	if err == nil {
		err = hub.Do(c.Start)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	_ = c.Wait() // ProcessState has the exit status
	return c.ProcessState.ExitCode()
}

// attached counts the hosts of all runs.
var attached int

// newHosts links a host for each node to the hub, in which this process runs.
func newHosts(t *testing.T) (hosts []*localcluster.Host) {
	for range nodes {
		attached++
		h, err := new(localcluster.Host).Attach(attached)
		must(t, err)
		t.Cleanup(h.Close)
		hosts = append(hosts, h)
	}
	return hosts
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
