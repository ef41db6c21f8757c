package overload

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// isolatedVariable is set in the process that rerunIsolated starts.
const isolatedVariable = "OVERLOAD_TEST_ISOLATED"

func isIsolated() bool { return os.Getenv(isolatedVariable) != "" }

// rerunIsolated runs the test binary again in a new network namespace, and returns its exit code. No
// namespace of the test has a name, so each ends with its processes, even if the test is killed.
func rerunIsolated() int {
	c := exec.Command("/proc/self/exe", os.Args[1:]...)
	c.Stdout, c.Stderr, c.Env = os.Stdout, os.Stderr, append(os.Environ(), isolatedVariable+"=1", "NO_PROXY="+subnet+"0/24")
	if err := startIsolated(c); err != nil {
		fmt.Fprintln(os.Stderr, "the test needs root, to create network namespaces:", err)
		return 1
	}
	_ = c.Wait() // ProcessState has the exit status
	return c.ProcessState.ExitCode()
}

func startIsolated(c *exec.Cmd) error {
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	return c.Start()
}

// subnet is reserved for documentation and tests.
const subnet = "192.0.2."

// host is a network namespace. Its eth0 leads to a port of the bridge in the test's own namespace.
type host struct {
	t        *testing.T
	ip, port string
	// pid is that of a process that keeps the namespace while the node is down.
	pid string
}

// newHosts creates the bridge, and hosts on it.
func newHosts(t *testing.T, count int) (hosts []*host) {
	run(t, "ip link set lo up", "ip link add hub up type bridge", "ip address add "+subnet+"254/24 dev hub")
	t.Cleanup(func() { run(t, "ip link delete hub") })
	for i := 1; i <= count; i++ {
		keeper := exec.Command("sleep", "infinity")
		if err := startIsolated(keeper); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = keeper.Process.Kill(), keeper.Wait() })
		pid := strconv.Itoa(keeper.Process.Pid)
		h := &host{t: t, ip: subnet + strconv.Itoa(i), port: "port" + pid, pid: pid}
		run(t, "ip link add "+h.port+" up master hub type veth peer name eth0 netns "+pid,
			h.inside("ip link set lo up"), h.inside("ip address add "+h.ip+"/24 dev eth0"), h.inside("ip link set eth0 up"))
		hosts = append(hosts, h)
	}
	return hosts
}

// limit gives the host's link a rate in both directions.
func (h *host) limit(mbits int) {
	tbf := fmt.Sprintf(" root tbf rate %dmbit burst %dkb latency 20ms", mbits, max(mbits, 128))
	run(h.t, "tc qdisc add dev "+h.port+tbf, h.inside("tc qdisc add dev eth0"+tbf))
}

func (h *host) unlimit() {
	run(h.t, "tc qdisc delete dev "+h.port+" root", h.inside("tc qdisc delete dev eth0 root"))
}

// inside returns a command line that runs another one on the host.
func (h *host) inside(line string) string { return "nsenter --net --target " + h.pid + " " + line }

func run(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		processtest.Must(t, command(line), "")
	}
}

// command splits a line at its spaces. The further arguments may contain spaces.
func command(line string, args ...string) *exec.Cmd {
	words := strings.Fields(line)
	return exec.Command(words[0], append(words[1:], args...)...)
}
