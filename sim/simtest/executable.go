package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/simtest/internal/authority"
	"github.com/reprise-mq/reprise/sim/simtest/internal/bridge"
	"github.com/reprise-mq/reprise/sim/simtest/internal/child"
	"github.com/reprise-mq/reprise/sim/simtest/internal/tcpproxy"
)

// maxSentBytes bounds the requests of a command in one run.
const maxSentBytes = 128 << 20

// executable is a Command in a run, across its restarts.
type executable struct {
	Command
	run    *run
	name   string
	ports  *bridge.Ports
	tls    *authority.Authority
	output output
	// stdout, if not nil, gets the standard output. The field output then gets only standard error.
	stdout io.Writer
	// proxies has one for each Service, or none.
	proxies []*tcpproxy.Proxy
	// running is held while a process exists, so that it is gone before its successor starts.
	running sync.Mutex
	// connected: one of its processes has sent a request.
	connected atomic.Bool
	sentBytes atomic.Int64
	// supervised: Exec has started it, and it is no helper. quit: it has exited with 0, and never connected.
	// Only the world's goroutine may use these fields.
	supervised, quit bool
	// wasAlive: one of its processes has passed the liveness probe. It belongs to the world's goroutine too.
	wasAlive bool
}

func (r *run) addExecutable(name string, cmd Command) (*executable, error) {
	ports, err := bridge.Listen(r.addresses())
	if err != nil {
		return nil, err
	}
	if r.authority == nil {
		if r.authority, err = authority.New(); err != nil {
			ports.Close()
			return nil, err
		}
	}
	ports.Certificate, ports.SCRAMPassword = r.authority.Server, cmp.Or(cmd.SCRAMPassword, "reprise")
	x := &executable{Command: cmd, run: r, name: name, ports: ports, tls: r.authority}
	r.executables = append(r.executables, x)
	return x, x.openProxies()
}

// close waits until the current process is gone, and frees the ports.
func (x *executable) close() {
	x.running.Lock()
	defer x.running.Unlock()
	x.ports.Close()
	for _, p := range x.proxies {
		p.Close()
	}
}

// followNodes lets the ports of the nodes that are down refuse connections. It is called at each patrol.
func (x *executable) followNodes() {
	if !x.connected.Load() {
		return // a refused attempt cannot be seen, and the run would end because the command has never connected
	}
	for i, n := range x.run.Cluster.Nodes[:x.run.config.Nodes] {
		if err := x.ports.SetUp(i, n.Host.Up()); err != nil {
			x.fail(fmt.Errorf("cannot be served: %w", err))
		}
	}
}

// execute runs the command as an instance. It returns when the command's processes are gone, and the
// nodes have what they wrote.
func (x *executable) execute(in *instance) error {
	x.running.Lock()
	defer x.running.Unlock()
	if in.ctx.Err() != nil || isClosed(x.run.scheduler.over) {
		return nil
	}
	session := x.ports.Serve(bridge.Hooks{Dial: Dialer(in.ctx), Ask: in.forward, Requested: x.requested, Failed: x.refuse})
	defer session.Close(in.dead)
	x.output.reset()
	process, err := child.Start(x.command(), func(line []byte) {
		if x.Output != nil {
			_, _ = x.Output.Write(line) // a broken copy of the output is no failure of the program
		}
		x.output.add(in, string(line))
	})
	if err != nil {
		x.refuse(fmt.Errorf("cannot start: %w", err))
		return err
	}
	if x.name != bodyName {
		in.unlessDown(func() {
			in.adopt(process)
			x.startProbe(in)
		})
	}
	if err = x.supervise(in, process); process.Escaped() && x.name != bodyName {
		x.refuse(errors.New("has started a process that signals do not reach, so faults would miss it; keep the program in the foreground"))
	}
	return err
}

func (x *executable) requested(bytes int) {
	x.connected.Store(true)
	if x.sentBytes.Add(int64(bytes)) > maxSentBytes {
		x.refuse(fmt.Errorf("has sent more than %d MiB, and the simulated cluster keeps all in memory; give it less work", maxSentBytes>>20))
	}
}

func (x *executable) command() *exec.Cmd {
	brokers := x.ports.String()
	services, serviceEnv := x.serviceAddresses()
	placeholders := strings.NewReplacer("{brokers}", brokers, "{ca}", x.tls.PEM, "{truststore}", x.tls.Truststore,
		"${ca}", "${ca}", "${truststore}", "${truststore}") // a shell's variables stay
	expand := func(texts []string) (expanded []string) {
		for _, text := range texts {
			expanded = append(expanded, services.Replace(placeholders.Replace(text)))
		}
		return expanded
	}
	args := expand(x.Args)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Stdout = x.Dir, x.stdout
	// Python buffers what it prints to a pipe, and SIGKILL would lose that.
	cmd.Env = append(cmd.Environ(), "PYTHONUNBUFFERED=1",
		"REPRISE_BOOTSTRAP="+brokers, "REPRISE_CA_FILE="+x.tls.PEM, "REPRISE_TRUSTSTORE="+x.tls.Truststore,
		"KAFKA_BOOTSTRAP_SERVERS="+brokers, fmt.Sprint("REPRISE_SEED=", x.run.Plan.Seed), "REPRISE_PROCESS="+x.name)
	cmd.Env = slices.Concat(cmd.Env, x.tls.Env, serviceEnv, expand(x.Env))
	return cmd
}

// adopt lets faults signal a process from the world's goroutine. So a killed process is dead before its
// connections break, and cannot react to that.
func (in *instance) adopt(process *child.Process) {
	in.destroy = process.Kill
	if in.freeze = process.Freeze; in.pauses > 0 {
		in.freeze(true)
	}
}

// supervise waits for a process, and turns the end of its instance into signals.
func (x *executable) supervise(in *instance, process *child.Process) error {
	var overdue <-chan time.Time
	for stop := in.ctx.Done(); ; {
		select {
		case <-process.Done():
			return process.Wait()
		case <-stop:
			if !in.down.Load() {
				process.Terminate()
				stop, overdue = nil, time.After(x.StopTime)
				continue
			}
		case <-overdue:
			in.unlessDown(func() {
				x.run.LogEventAs(recording.Warned, x.name, "gets SIGKILL, because it has not exited %v after SIGTERM", x.StopTime)
			})
		case <-in.dead:
		case <-x.run.scheduler.over:
		}
		process.Kill()
		return process.Wait()
	}
}

// refuse ends the run, because the command cannot be tested. Any goroutine may call it.
func (x *executable) refuse(why error) { x.run.scheduler.post(func() { x.fail(why) }) }

func (x *executable) fail(why error) {
	x.run.Fail(misuse, "%s (%s) %v", x.name, oneLine(strings.Join(x.Args, " ")), x.output.explain(why))
}
