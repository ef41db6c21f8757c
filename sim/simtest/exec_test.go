//go:build unix

package simtest_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// The test binary is also the program under test. This variable selects what it does.
const roleVariable = "SIMTEST_TEST_ROLE"

func init() {
	if role := os.Getenv(roleVariable); role != "" {
		if err := roles[role](context.Background()); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

var roles = map[string]func(context.Context) error{
	"logins": logInEachWay, "native": produceNatively, "old request": sendOldRequest,
	"tls": func(ctx context.Context) error {
		return childClient(kgo.DialTLSConfig(&tls.Config{RootCAs: x509.NewCertPool()})).Ping(ctx)
	},
	"sasl": func(ctx context.Context) error {
		return childClient(kgo.SASL(scram.Auth{User: "u", Pass: "p"}.AsSha256Mechanism())).Ping(ctx)
	},
	"calls": callTenTimes, "two phases": commitInTwoPhases,
	"panics": writeOrPanic, "exits": writeOnce,
	"crash": func(ctx context.Context) error {
		return errors.Join(childClient().Ping(ctx), errors.New("no database"))
	},
	"unacknowledged": func(ctx context.Context) (err error) {
		k := childClient(kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		for i := range 200 {
			err = errors.Join(err, k.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr())
		}
		return err
	},
	"many records": func(ctx context.Context) error {
		for k := childClient(); ; {
			k.Produce(ctx, &kgo.Record{}, nil)
		}
	},
	"many bytes": func(context.Context) error {
		const size = 16 << 20
		address, _, _ := strings.Cut(os.Args[1], ",")
		for frame := append(binary.BigEndian.AppendUint32(nil, size), make([]byte, size)...); ; {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return err
			}
			conn.Write(frame)
			conn.Close()
		}
	},
	"lookups": func(ctx context.Context) error {
		k := childClient()
		for _, q := range []kmsg.Request{
			kmsg.NewPtrMetadataRequest(), kmsg.NewPtrDescribeClusterRequest(), &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}},
		} {
			response, err := k.Request(ctx, q)
			if text := fmt.Sprintf("%+v", response); err != nil || strings.Contains(text, "Host:n") || !strings.Contains(text, "Host:127.0.0.1") {
				return fmt.Errorf("%s, %v", text, err)
			}
		}
		return nil
	},
	"service": func(ctx context.Context) error {
		signals, k := make(chan os.Signal, 2), childClient()
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGCONT)
		err := k.Ping(ctx)
		fmt.Println("up", os.Getpid(), os.Args[1])
		for <-signals == syscall.SIGCONT {
			fmt.Println("continued")
		}
		return errors.Join(err, k.ProduceSync(ctx, kgo.StringRecord("goodbye")).FirstErr())
	},
	"knocks": func(ctx context.Context) error {
		if err := childClient().Ping(ctx); err != nil {
			return err
		}
		for former := ""; ; time.Sleep(20 * time.Millisecond) {
			conn, err := net.Dial("tcp", strings.Split(os.Args[1], ",")[2])
			outcome := "refused"
			if err == nil {
				conn.Close()
				outcome = "accepted"
			}
			if outcome != former {
				fmt.Println(outcome)
			}
			former = outcome
		}
	},
	"stubborn": func(ctx context.Context) error {
		signal.Ignore(syscall.SIGTERM)
		err := childClient().Ping(ctx)
		fmt.Println("up", os.Getpid(), os.Args[1])
		time.Sleep(time.Hour)
		return err
	},
}

func childClient(options ...kgo.Opt) *kgo.Client {
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic("out"))...)
	if err != nil {
		panic(err)
	}
	return k
}

func inRole(role string) simtest.Command {
	return simtest.Command{Args: []string{os.Args[0], "{brokers}"}, Env: []string{roleVariable + "=" + role}}
}

func inShell(script string) simtest.Command {
	return simtest.Command{Args: []string{"sh", "-c", script}}
}

// printed passes on the lines of a command.
type printed chan string

func (p printed) Write(line []byte) (int, error) {
	p <- string(bytes.TrimSpace(line))
	return len(line), nil
}

func (p printed) awaitStart() (pid int, brokers string) {
	fmt.Sscanf(<-p, "up %d %s", &pid, &brokers)
	return pid, brokers
}

var realTime = simtest.Config{RealTime: true, TimeLimit: 2 * time.Minute, Topics: []simtest.Topic{{Name: "out"}}}

func TestWritesWithoutAcksSurviveACleanExit(t *testing.T) {
	passInRealTime(t, func(c *simtest.Cluster) {
		c.Exec("producer", inRole("unacknowledged"))
		c.Wait()
		c.Await("all records", 20*time.Second, func() bool { return len(c.Records("out")) == 200 })
	})
}

func TestResponsesHaveLoopbackAddresses(t *testing.T) {
	passInRealTime(t, func(c *simtest.Cluster) { c.Check(inRole("lookups")) })
}

func TestFaultsAreSignals(t *testing.T) {
	passInRealTime(t, func(c *simtest.Cluster) {
		cmd, lines := inRole("service"), make(printed, 100)
		cmd.Output = lines
		c.Exec("service", cmd)
		pid, brokers := lines.awaitStart()
		c.Kill("service", time.Millisecond)
		if _, again := lines.awaitStart(); again != brokers || syscall.Kill(pid, 0) == nil {
			c.Fatalf("after the restart: brokers %s, want %s; signal to the old process: %v", again, brokers, syscall.Kill(pid, 0))
		}
		c.Inject(simtest.Fault{Kind: simtest.Pause, For: 50 * time.Millisecond})
		if line := <-lines; line != "continued" {
			c.Fatalf("after a pause it prints %q", line)
		}
		c.Stop("service")
		if records := c.Records("out"); len(records) != 1 {
			c.Errorf("%d processes have shut down gracefully, want 1", len(records))
		}
	})
}

func TestPortRefusesWhileItsNodeIsDown(t *testing.T) {
	passInRealTime(t, func(c *simtest.Cluster) {
		cmd, lines := inRole("knocks"), make(printed, 100)
		cmd.Output = lines
		c.Exec("knocker", cmd)
		expect := func(want string) {
			c.Await("a connection to be "+want, 30*time.Second, func() bool { return len(lines) > 0 })
			if got := <-lines; got != want {
				c.Fatalf("a connection is %s, want %s", got, want)
			}
		}
		expect("accepted")
		c.Inject(simtest.Fault{Kind: simtest.Crash, Target: "n3", For: 3 * time.Second})
		expect("refused")
		expect("accepted")
		c.Stop("knocker")
	})
}

func TestACommandThatIgnoresSIGTERMIsKilled(t *testing.T) {
	passInRealTime(t, func(c *simtest.Cluster) {
		cmd, lines := inRole("stubborn"), make(printed, 100)
		cmd.Output, cmd.StopTime = lines, time.Millisecond
		c.Exec("service", cmd)
		pid, _ := lines.awaitStart()
		if c.Stop("service"); syscall.Kill(pid, 0) == nil {
			c.Errorf("the process is still there")
		}
	})
}

func passInRealTime(t *testing.T, body func(*simtest.Cluster)) {
	t.Helper()
	t.Parallel()
	if r, err := simtest.Try(t.Context(), realTime, simtest.Label{Folder: t.TempDir()}, body); err != nil {
		t.Fatal(err)
	} else if r.Failure != nil {
		t.Fatal(r.Failure.Report)
	}
}

func TestACommandThatCannotBeTestedIsAnError(t *testing.T) {
	t.Parallel()
	for want, cmd := range map[string]simtest.Command{
		"working directory": {Args: []string{"true"}, Dir: "no such folder"},
		"Args is empty":     {},
		"cannot start":      {Args: []string{"./no such program"}},
		"before it connected to the cluster (exit status 3)\nIts last output:\n    no module\\a": inShell(`printf '\033[31mno module\007' >&2; exit 3`),
		"(exit status 0)": inShell("true"),
		"has not connected to the cluster within 1ms": {Args: []string{"sleep", "1000"}, StartTime: time.Millisecond},
		"a helper must retry":                         {Args: []string{"false"}, Helper: true},
		"must trust":                                  inRole("tls"),
		"--scram-password":                            inRole("sasl"),

		"more than 400000 records": inRole("many records"),
		"more than 128 MiB":        inRole("many bytes"),
	} {
		_, err := simtest.Try(t.Context(), realTime, simtest.Label{Folder: t.TempDir()}, func(c *simtest.Cluster) {
			c.Exec("worker", cmd)
			c.Wait()
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAFailedCommandIsReportedWithItsOutput(t *testing.T) {
	t.Setenv("SIMTEST_OUT", t.TempDir())
	for name, body := range map[string]func(*simtest.Cluster){
		"process-error": func(c *simtest.Cluster) { c.Exec("worker", inRole("crash")); c.Wait() },
		"check-failed":  func(c *simtest.Cluster) { c.Check(inShell("seq 10000; echo no database; false")) },
	} {
		f := simtest.Find(t, realTime, body)
		if f == nil || f.Name != name || f.Page == "" || !strings.Contains(f.Report, "no database") || !strings.Contains(f.Report, "failed in 3 of 3") {
			t.Errorf("want %s, got %+v", name, f)
		}
	}
}

func TestAnInterruptedRunLeavesNoProcess(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var pid int
	_, err := simtest.Try(ctx, realTime, simtest.Label{}, func(c *simtest.Cluster) {
		cmd, lines := inRole("stubborn"), make(printed, 100)
		cmd.Output = lines
		c.Exec("service", cmd)
		pid, _ = lines.awaitStart()
		cancel()
		c.Wait()
	})
	if !errors.Is(err, context.Canceled) || syscall.Kill(pid, 0) == nil {
		t.Errorf("Try returns %v, and a signal to the process %v", err, syscall.Kill(pid, 0))
	}
}
