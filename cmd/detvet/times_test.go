package main

import (
	"go/ast"
	"go/constant"
	"go/types"
	"strings"
	"testing"
	"time"

	"golang.org/x/tools/go/packages"
)

// TestTimes checks that the timeouts of different packages are consistent with each other. Each row
// of the table below has two durations, and the reason why the first must be the shorter.
func TestTimes(t *testing.T) {
	of := loadTimes(t)
	var (
		// Noticing a lost leader takes at most two election timeouts (the variable missed).
		tick     = of("broker.Tick")
		missed   = 2 * tick * of("replica.electionTicks")
		silent   = tick * of("broker.silentTicks")
		handover = tick * of("broker.shutdownTicks")
		// The time to notice a silently dropped connection is the sum of three waits: until a probe
		// is sent, until a new connection is tried, and until the old one is abandoned.
		forgotten = of("rpc.quietTime") + 2*of("rpc.headStart")
		dial      = of("rpc.dialTimeout")
		keepalive = of("rpc.aliveTime") + of("rpc.aliveTimeout")
		attempt   = of("core.AttemptTimeout")
		again     = dial + of("core.BackoffMax") // longest time to reconnect and retry
		session   = of("core.Session")
		beats     = session / of("core.heartbeatsPerLease")
		call      = of("broker.callPatience")
		leave     = of("reprise.leaveTime")
	)
	for _, r := range []struct {
		lower, upper time.Duration
		because      string
	}{
		{forgotten, attempt, "the next attempt does not go on a connection that was forgotten"},
		{forgotten, call, "a call between nodes on a forgotten connection fails by the end of the link, and the next goes on a new one"},
		{forgotten, keepalive, "the question comes before the keepalive, which is for connections without traffic"},
		{dial, attempt, "an attempt that ends without a link says why there is none"},
		{dial, of("rpc.maxDialTimeout"), "a link that is slow to come up is given more time"},
		{beats + forgotten + again + attempt, session, "a member whose connection was forgotten is heard before its session ends"},
		{beats + of("rpc.aliveTimeout") + again, session, "a member whose connection is cut is heard before its session ends"},
		{missed, attempt, "an attempt outlives an election"},
		{missed, call, "a call between nodes outlives an election"},
		{missed, silent, "a leader is missed before its node is said to be down"},
		{3 * tick * of("replica.heartbeatTicks"), tick * of("replica.electionTicks"), "a leader is not missed because one heartbeat was lost"},
		{session, of("core.Rebalance"), "a member that hands over is not put out before one that is gone"},
		{of("core.Rebalance"), of("core.PollInterval"), "a rebalance ends before a member counts as stuck"},
		{forgotten + again, of("core.closeTimeout"), "a consumer that closes commits, though its connection was forgotten"},
		{keepalive + again + attempt, of("core.OperationTimeout"), "an operation outlives the worst loss of a link"},
		{of("session.FailurePause") + of("server.confirmTime"), dial, "whoever shows a wrong password hears so before the link is given up"},
		{of("rpc.refusalTime"), of("rpc.handshakeTime"), "a client that is not let in hears why, and its link ends before that of one that says nothing"},
		{dial, of("rpc.handshakeTime"), "a node gives a connection no less time than the client does"},
		{of("rpc.handshakeTime"), of("rpc.strangerTime"), "a connection has time for a handshake, and then to say who it is"},
		{of("limits.FetchWait"), of("rpc.idleTime"), "a link is not idle while a fetch waits on it"},
		{of("client.pollWait"), of("limits.FetchWait"), "a node holds a fetch back for as long as consumers ask"},
		{of("rpc.retryMin"), of("bootstrap.JoinPause"), "a node that asks again to join dials again"},
		{of("rpc.retryMax"), call, "a call between nodes is not over before a peer that is back was dialed"},
		{handover + of("rpc.drainTime"), leave, "a node that stops hands over, and sends its last answers"},
	} {
		if r.lower >= r.upper {
			t.Errorf("%v is not below %v, which is needed so that %s", r.lower, r.upper, r.because)
		}
	}
}

// loadTimes parses the source code, and returns a function that looks up a duration by name, such
// as "broker.Tick". If the name is a struct field, the result is the first constant assigned to it.
func loadTimes(t *testing.T) func(name string) time.Duration {
	t.Helper()
	watch(t)
	config := &packages.Config{Mode: packages.LoadSyntax, Dir: root}
	loaded, err := packages.Load(config, "./broker", "./broker/bootstrap", "./broker/limits", "./broker/replica", "./broker/rpc", "./broker/internal/session", "./broker/client", "./broker/client/core", "./broker/server", "./cmd/reprise")
	if err != nil {
		t.Fatal(err)
	}
	return func(name string) time.Duration {
		t.Helper()
		in, what, _ := strings.Cut(name, ".")
		for _, p := range loaded {
			if p.PkgPath[strings.LastIndex(p.PkgPath, "/")+1:] != in {
				continue
			}
			if c, ok := p.Types.Scope().Lookup(what).(*types.Const); ok {
				return inTime(c.Val())
			}
			if v := fieldValue(p, what); v != nil {
				return inTime(v)
			}
		}
		t.Fatalf("there is no time %s any more: name here what takes its place", name)
		return 0
	}
}

func inTime(v constant.Value) time.Duration {
	n, _ := constant.Int64Val(constant.ToInt(v))
	return time.Duration(n)
}

// fieldValue is the first constant that is assigned to a field.
func fieldValue(p *packages.Package, field string) (found constant.Value) {
	for _, f := range p.Syntax {
		ast.Inspect(f, func(n ast.Node) bool {
			var value ast.Expr
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok && key.Name == field {
					value = n.Value
				}
			case *ast.CallExpr:
				if len(n.Args) == 2 && strings.HasSuffix(types.ExprString(n.Args[0]), "."+field) && types.ExprString(n.Fun) == "set" {
					value = n.Args[1]
				}
			}
			if value != nil && found == nil {
				found = p.TypesInfo.Types[value].Value
			}
			return found == nil
		})
	}
	return found
}
