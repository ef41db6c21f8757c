//go:build unix

package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// commitInTwoPhases copies records as Flink does: it saves a checkpoint with the transaction, and commits that
// transaction again after a crash. With DROP in its environment, it has a bug: it drops the record with that key.
func commitInTwoPhases(ctx context.Context) error {
	file, oldProtocol := os.Getenv("CHECKPOINT"), kgo.MaxVersions(kversion.V3_5_0())
	var next, id int64
	var epoch int16
	if saved, err := os.ReadFile(file); err == nil {
		fmt.Sscan(string(saved), &next, &id, &epoch)
		commit := &kmsg.EndTxnRequest{TransactionalID: "t", ProducerID: id, ProducerEpoch: epoch, Commit: true}
		if _, err := commit.RequestWith(ctx, childClient(oldProtocol)); err != nil {
			return err
		}
	}
	k := childClient(oldProtocol, kgo.TransactionalID("t"), kgo.TransactionTimeout(15*time.Minute),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"in": {0: kgo.NewOffset().At(next)}}))
	for {
		var results []*kgo.Record
		for _, r := range k.PollFetches(ctx).Records() {
			next = r.Offset + 1
			if string(r.Key) != os.Getenv("DROP") {
				results = append(results, &kgo.Record{Key: r.Key})
			}
		}
		if len(results) == 0 {
			continue
		}
		err := errors.Join(k.BeginTransaction(), k.ProduceSync(ctx, results...).FirstErr())
		if err != nil {
			return err
		}
		if id, epoch, err = k.ProducerID(ctx); err != nil {
			return err
		}
		err = errors.Join(os.WriteFile(file+".new", fmt.Appendln(nil, next, id, epoch), 0o600), os.Rename(file+".new", file))
		if err := errors.Join(err, k.EndTransaction(ctx, kgo.TryCommit)); err != nil {
			return err
		}
	}
}

func TestAnEarlyAbortIsNoFinding(t *testing.T) {
	t.Parallel()
	kill := simtest.Fault{Kind: simtest.KillBeforeCommit, FromWork: true, For: 3 * time.Second}
	for name, c := range map[string]struct {
		fault       simtest.Fault
		drop, fails string
		says        string
	}{
		"after a kill":    {fault: kill, says: "That explains its "},
		"as a fault":      {fault: simtest.Fault{Kind: simtest.AbortTransaction, FromWork: true}, says: "before its timeout of 15m0s"},
		"beside real bug": {fault: kill, drop: "k90", fails: "lost-result", says: "has a finding too"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := simtest.Config{
				RealTime: true, Topics: []simtest.Topic{{Name: "in"}, {Name: "out"}}, Expect: []string{"in -> out: once"},
				Schedule: []simtest.Fault{c.fault}, FaultTime: 2 * time.Second,
			}
			r, err := simtest.Try(t.Context(), config, simtest.Label{Folder: t.TempDir()}, func(cluster *simtest.Cluster) {
				cmd := inRole("two phases")
				cmd.Env = append(cmd.Env, "CHECKPOINT="+filepath.Join(t.TempDir(), "checkpoint"), "DROP="+c.drop)
				cluster.Exec("worker", cmd)
				var records []simtest.FeedRecord
				for i := range 100 {
					records = append(records, simtest.FeedRecord{Key: fmt.Append(nil, "k", i)})
				}
				cluster.Feed("in", records)
				// Settle would wait 40 s for the missing results.
				cluster.Await("the last result", time.Minute, func() bool {
					out := cluster.Records("out")
					return len(out) > 0 && string(out[len(out)-1].Key) == "k99"
				})
			})
			if err != nil {
				t.Fatal(err)
			}
			failure := &simtest.Failure{}
			if r.Failure != nil {
				failure = r.Failure
			}
			if failure.Name != c.fails || r.Weak || len(r.Warnings) > 0 || !strings.Contains(r.Shortcut, c.says) {
				t.Errorf("weak: %t; warnings: %q; shortcut: %q\n%s", r.Weak, r.Warnings, r.Shortcut, failure.Report)
			}
			if c.fails != "" && !strings.Contains(failure.Report, "took a shortcut") {
				t.Errorf("the report does not tell of the repeat:\n%s", failure.Report)
			}
		})
	}
}

// probed is a liveness endpoint that the test serves in the place of a process.
type probed struct {
	status, asked atomic.Int32
	probe         simtest.Probe
}

func newProbed(t *testing.T) *probed {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &probed{probe: simtest.Probe{URL: "http://" + listener.Addr().String(), Period: 100 * time.Millisecond, Timeout: 20 * time.Second}}
	p.status.Store(http.StatusOK)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(p.status.Load()))
		p.asked.Add(1)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return p
}

func (p *probed) awaitRequests(c *simtest.Cluster, n int32) {
	enough := p.asked.Load() + n
	c.Await("probes", time.Minute, func() bool { return p.asked.Load() >= enough })
}

func TestAFailedProbeRestartsAProcess(t *testing.T) {
	t.Parallel()
	for role, goodbyes := range map[string]int{"service": 1, "stubborn": 0} {
		p := newProbed(t)
		r, err := simtest.Try(t.Context(), realTime, simtest.Label{Folder: t.TempDir()}, func(c *simtest.Cluster) {
			cmd, lines := inRole(role), make(printed, 100)
			cmd.Output, cmd.Liveness = lines, p.probe
			if role == "stubborn" {
				cmd.StopTime = time.Millisecond
			}
			c.Exec("service", cmd)
			pid, _ := lines.awaitStart()
			p.awaitRequests(c, 2)
			p.status.Store(http.StatusServiceUnavailable)
			if next, _ := lines.awaitStart(); next == pid || len(c.Records("out")) != goodbyes {
				c.Errorf("process %d follows %d, after %d graceful stops", next, pid, len(c.Records("out")))
			}
			// The successor is still starting, so its failures do not count.
			p.awaitRequests(c, 6)
			if len(lines) > 0 {
				c.Errorf("during its start, the process prints %q", <-lines)
			}
		})
		if err != nil || r.Failure != nil || len(r.Warnings) != 1 || !strings.HasPrefix(r.Warnings[0], "failed-probe: ") {
			t.Errorf("%s: got %+v, %v", role, r, err)
		}
	}
}

func TestAPausedProcessIsNotProbed(t *testing.T) {
	p := newProbed(t)
	passInRealTime(t, func(c *simtest.Cluster) {
		cmd, lines := inRole("service"), make(printed, 100)
		cmd.Output, cmd.Liveness = lines, p.probe
		c.Exec("service", cmd)
		lines.awaitStart()
		p.awaitRequests(c, 2)
		c.Inject(simtest.Fault{Kind: simtest.Pause}) // it lasts until the end
		c.Sleep(200 * time.Millisecond)
		before := p.asked.Load()
		c.Sleep(time.Second)
		if asked := p.asked.Load() - before; asked > 1 { // one may have been on its way
			c.Errorf("the paused process got %d requests", asked)
		}
	})
}

func TestAProbeThatCannotWorkIsAnError(t *testing.T) {
	t.Parallel()
	wrongPath := newProbed(t)
	wrongPath.status.Store(http.StatusNotFound)
	_, err := simtest.Try(t.Context(), realTime, simtest.Label{}, func(c *simtest.Cluster) {
		cmd := inRole("service")
		cmd.Liveness, cmd.StartTime = wrongPath.probe, 5*time.Second
		c.Exec("service", cmd)
		c.Wait()
	})
	// On a busy machine, the process may not even have connected by then.
	if err == nil || !strings.Contains(err.Error(), "status 404") && !strings.Contains(err.Error(), "has not connected") {
		t.Errorf("a URL that never succeeds gives %v", err)
	}
	for want, probe := range map[string]simtest.Probe{
		"on this machine": {URL: "localhost:8080/health"},
		"HTTP address":    {URL: "http://shop.invalid/health"},
		"period":          {Period: time.Millisecond},
		"timeout":         {Timeout: -time.Second},
		"from 1 to 9":     {Failures: 10},
	} {
		if err := probe.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", probe, err, want)
		}
	}
}
