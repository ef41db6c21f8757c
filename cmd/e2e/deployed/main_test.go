//go:build linux

// Package deployed_test installs the .deb under systemd, and the chart under Kubernetes, as operators do. 'make deployed'
// runs it; docs/design/contributing.md says what is real in it.
//
// Systemd and the kubelet run in a machine that QEMU emulates. The test, its clients and the control plane of Kubernetes
// run on the host, in namespaces of their own, where a bridge leads to that machine and to the pods, and nowhere else.
package deployed_test

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

var folder = flag.String("folder", "", "the absolute path of the folder that ./prepare has filled, with the working tree's package as today.deb")

const (
	// patience bounds each command and each wait. It allows for emulation on a busy host.
	patience = 10 * time.Minute
	// hostIP is the host's address on the bridge.
	hostIP = "192.0.2.1"
	// bridge has the name that package localcluster expects.
	bridge = "eth0"
	// isolatedVariable is set in the process that rerunIsolated starts.
	isolatedVariable = "DEPLOYED_TEST_ISOLATED"
)

// release is a version of the product, as a package.
type release struct {
	name string
	// deb is the package's path in the folder.
	deb string
}

var (
	old   = release{"old", "old/out/dist/reprise_0.6.0_linux_amd64.deb"}
	today = release{"today", "today.deb"}
)

// unpacked returns the path of one of the package's files on the host.
func (r release) unpacked(path string) string { return inFolder("run", r.name, path) }

// version returns the version that the release's nodes report.
func (r release) version(t *testing.T) string {
	return strings.TrimSpace(run(t, "dpkg-deb", "--field", inFolder(r.deb), "Version"))
}

func inFolder(path ...string) string { return filepath.Join(*folder, filepath.Join(path...)) }

func TestMain(m *testing.M) {
	flag.Parse()
	if *folder == "" {
		os.Exit(m.Run())
	}
	var err error
	if os.Getenv(isolatedVariable) == "" {
		err = rerunIsolated()
	} else if err = setUp(); err == nil {
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%v\nThe logs are in %s\n", err, inFolder("run"))
		os.Exit(1)
	}
}

// rerunIsolated runs the test binary again, with its own network, mounts and process ids. However that process ends,
// the kernel then kills all that it has started.
func rerunIsolated() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	// A second run would empty the folder under the first.
	lock, err := os.Open(*folder)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("another run uses %s: %w", *folder, err)
	}
	c := exec.Command("unshare", append([]string{"--net", "--pid", "--mount-proc", "--kill-child", self}, os.Args[1:]...)...)
	c.Stdout = os.Stdout
	c.Stderr = os.Stderr
	// The user's proxies, clusters and REPRISE_ variables stay outside.
	c.Env = []string{
		isolatedVariable + "=1",
		"PATH=" + inFolder("kube/bin") + ":" + os.Getenv("PATH"),
		"HOME=" + inFolder("run"),
	}
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	// The signal comes when the thread that has started the child ends.
	runtime.LockOSThread()
	return c.Run()
}

// setUp empties the folder of the last run, unpacks the packages, and builds the network.
func setUp() error {
	// The pods run as another user.
	syscall.Umask(0o022)
	if err := cmp.Or(os.RemoveAll(inFolder("run")), os.Mkdir(inFolder("run"), 0o700)); err != nil {
		return err
	}
	err := runAll([][]string{
		{"dpkg-deb", "--extract", inFolder(old.deb), old.unpacked("")},
		{"dpkg-deb", "--extract", inFolder(today.deb), today.unpacked("")},
		{"ip", "link", "set", "lo", "up"},
		// Without an address of its own, a bridge changes its address whenever a machine comes or goes.
		{"ip", "link", "add", bridge, "address", "52:54:00:00:00:01", "up", "type", "bridge"},
		{"ip", "address", "add", hostIP + "/24", "dev", bridge},
	})
	if err != nil {
		return err
	}
	// The clients on the host find the pods as clients in Kubernetes do.
	resolver := inFolder("run", "resolv.conf")
	if err := os.WriteFile(resolver, []byte("nameserver "+hostIP+"\nsearch cluster.local\noptions ndots:5\n"), 0o644); err != nil {
		return err
	}
	return syscall.Mount(resolver, "/etc/resolv.conf", "", syscall.MS_BIND, "")
}

func needFolder(t *testing.T) {
	if *folder == "" {
		t.Skip("'make deployed' runs this test")
	}
}

// inTest returns the path of a file in the test's own folder, which stays until the next run.
func inTest(t *testing.T, name string) string {
	path := inFolder("run", t.Name(), name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	return path
}

// write creates a file in the test's folder, and returns its path.
func write(t *testing.T, name, text string) string {
	path := inTest(t, name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// attempt runs a command with an input, and returns its standard output. Its error has all that the command has printed.
func attempt(input string, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var output, errs bytes.Buffer
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Stdin = strings.NewReader(input)
	c.Stdout = &output
	c.Stderr = &errs
	c.WaitDelay = time.Second
	if err := c.Run(); err != nil {
		return output.String(), fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, &output, &errs)
	}
	return output.String(), nil
}

func runAll(commands [][]string) error {
	for _, command := range commands {
		if _, err := attempt("", command...); err != nil {
			return err
		}
	}
	return nil
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	return feed(t, "", command...)
}

func feed(t *testing.T, input string, command ...string) string {
	t.Helper()
	output, err := attempt(input, command...)
	must(t, err)
	return output
}

// process is a program in the background.
type process struct {
	*os.Process
	log   string
	ended chan struct{}
	// err is valid once ended is closed.
	err error
}

// start runs a program until it ends or the test does. It prints to NAME.log in the test's folder.
func start(t *testing.T, name string, command ...string) *process {
	t.Helper()
	p := &process{log: inTest(t, name+".log"), ended: make(chan struct{})}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	c := exec.Command(command[0], command[1:]...)
	c.Stdout = log
	c.Stderr = log
	must(t, c.Start())
	p.Process = c.Process
	go func() {
		p.err = c.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		_ = c.Process.Kill() // it may have ended
		<-p.ended
	})
	return p
}

// interrupt ends a program that must still be running, and waits for it.
func (p *process) interrupt() error {
	if err := p.Signal(os.Interrupt); err != nil {
		return fmt.Errorf("the program behind %s: %w", p.log, err)
	}
	<-p.ended
	return nil
}

func (p *process) printed() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

// await repeats a check until it passes. It gives up early if one of the processes ends.
func await(t *testing.T, what string, check func() error, needed ...*process) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
		for _, p := range needed {
			select {
			case <-p.ended:
				t.Fatalf("while waiting for %s, the program behind %s ended: %v\n%s", what, p.log, p.err, p.printed())
			default:
			}
		}
	}
}

// succeeds is a check that runs a command.
func succeeds(command ...string) func() error {
	return func() error {
		_, err := attempt("", command...)
		return err
	}
}

// get asks for a page, and returns an error unless it comes.
func get(url string, timeout time.Duration) error {
	answer, err := (&http.Client{Timeout: timeout}).Get(url)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", url, answer.Status)
	}
	return nil
}

// step says what the test does next. The time of day is that of the other logs.
func step(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Log(time.Now().UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
