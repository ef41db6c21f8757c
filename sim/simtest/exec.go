package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
)

// Command is a program in any language that speaks Kafka's protocol or Reprise's. It needs
// Config.RealTime, and Linux or macOS.
//
// The program finds the cluster at the loopback addresses in KAFKA_BOOTSTRAP_SERVERS. They also replace
// "{brokers}" in Args and Env. REPRISE_SEED has the seed, and REPRISE_PROCESS the name of the process.
// The program may send up to 128 MiB in a run, and the topics may hold 400,000 records.
//
// The addresses also serve TLS, and accept any SASL login. REPRISE_CA_FILE and "{ca}" name the authority's
// certificate in PEM, and REPRISE_TRUSTSTORE and "{truststore}" name it for Java.
type Command struct {
	// Args has the program and its arguments. No shell reads them.
	Args []string
	// Env has variables as NAME=value, in addition to those of the caller.
	Env []string
	// Dir is the working directory (the caller's).
	Dir string
	// Output, if not nil, gets each line of standard output and standard error. Commands that share a
	// writer may call it at the same time. The story and the page show the output in any case.
	Output io.Writer
	// StartTime is how long a process of Exec may take to send its first request, at most an hour (1 min).
	StartTime time.Duration
	// StopTime is the time from SIGTERM to SIGKILL, at most 90 s (30 s).
	StopTime time.Duration
	// SCRAMPassword is the program's password if it logs in with SCRAM, in which both sides prove that they
	// know it ("reprise").
	SCRAMPassword string
	// Helper marks a program that is not under test, such as a load generator or a mock. It need not connect,
	// and no fault of processes hits it. It must not exit with an error.
	Helper bool
	// Liveness restarts a process of Exec that runs on, but reports that it is broken. A helper cannot have it.
	Liveness Probe
}

// maxStopTime leaves a killed command enough of stopTime to be cleaned up.
const maxStopTime = 90 * time.Second

// Exec is like Go for a command. A kill is SIGKILL, a pause is SIGSTOP, and a graceful stop is SIGTERM.
// The signals also reach the processes that the command has started, and none of them outlives the run.
// An exit status other than 0 counts as an error of main. The addresses stay the same across restarts.
//
// A command that cannot start, or never sends a request, is a wrong use and not a Failure. Beside a
// command that does connect, it may exit with 0 before the work begins.
func (c *Cluster) Exec(name string, cmd Command) {
	x := c.prepare(name, cmd)
	c.launch(name, cmd.Helper, func(ctx context.Context, _ *client.Client) error {
		in := instanceOf(ctx)
		err := x.execute(in)
		if ctx.Err() == nil {
			in.run.scheduler.post(func() { x.ended(err) })
		}
		return x.output.exit(err)
	})
	if cmd.Helper {
		return
	}
	c.do(func(r *run) {
		p := r.find(name)
		r.World.Agenda.After(env.Time(x.StartTime), func() {
			if !p.stopping {
				x.requireConnection(fmt.Sprint("within ", x.StartTime))
			}
		})
		x.supervised = true
	})
}

// RunCommand runs a command once on the body's machine, and waits for it. The faults of processes do not
// hit it, and it need not connect. If its exit status is not 0, the error has its last output. What it
// leaves running in the background is killed.
func (c *Cluster) RunCommand(cmd Command) error { return c.runOnce(c.prepare(bodyName, cmd)) }

func (c *Cluster) runOnce(x *executable) error {
	err := x.execute(c.self)
	x.close()
	c.do(func(r *run) { // does not return if the command could not start
		// The run forgets the command, because Results may run one each second, with megabytes of output.
		r.executables = slices.DeleteFunc(r.executables, func(other *executable) bool { return other == x })
	})
	return x.output.explain(err)
}

// Check is RunCommand for a command that judges the results, such as a query of the program's database.
// Call it after Settle. It first stops all processes, because they may flush their last results then.
// If the command's exit status is not 0, the run fails as "check-failed".
func (c *Cluster) Check(cmd Command) {
	var all []string
	c.drain()
	c.do(func(r *run) { all = slices.Clone(r.Program.Hosts[1:]) })
	c.stop(all)
	c.readResults()
	if err := c.RunCommand(cmd); err != nil {
		c.do((*run).requireConnections)
		c.do(func(r *run) { r.Fail(checkFailed, "the check has ended with %v", err) })
	}
}

func (c *Cluster) prepare(name string, cmd Command) (x *executable) {
	cmd.StartTime, cmd.StopTime = cmp.Or(cmd.StartTime, time.Minute), cmp.Or(cmd.StopTime, 30*time.Second)
	cmd.Liveness = cmd.Liveness.withDefaults()
	c.do(func(r *run) {
		err := cmd.check(r.config)
		if err == nil {
			x, err = r.addExecutable(name, cmd)
		}
		if err != nil {
			r.Fail(misuse, "process %s: %v", name, err)
		}
	})
	return x
}

func (cmd Command) check(config *Config) error {
	switch {
	case !config.RealTime:
		return errors.New("a command cannot run in virtual time; set Config.RealTime")
	case len(cmd.Args) == 0:
		return errors.New("Command.Args is empty; give the program and its arguments")
	case cmd.StartTime < 0 || cmd.StartTime > maxTime:
		return fmt.Errorf("the start time is %v; up to %v is possible", cmd.StartTime, maxTime)
	case cmd.StopTime < 0 || cmd.StopTime > maxStopTime:
		return fmt.Errorf("the stop time is %v; up to %v is possible", cmd.StopTime, maxStopTime)
	case cmd.Helper && cmd.Liveness.URL != "":
		return errors.New("a helper is never restarted, so it cannot have a liveness probe")
	}
	if _, err := os.Stat(cmp.Or(cmd.Dir, ".")); err != nil { // a failed start would blame the program
		return fmt.Errorf("the working directory: %w", err)
	}
	return cmd.Liveness.Check()
}
