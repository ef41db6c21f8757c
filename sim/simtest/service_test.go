//go:build unix

package simtest_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// callTenTimes is a role. It prints the number of each call that is answered, and runs only once.
func callTenTimes(ctx context.Context) error {
	if err := childClient().Ping(ctx); err != nil || os.Mkdir("started", 0o700) != nil {
		return err
	}
	for i := range 10 {
		conn, err := net.Dial("tcp", os.Getenv("REPRISE_SERVICE_DB"))
		if err != nil {
			return err
		}
		fmt.Fprintln(conn, i)
		if _, err := fmt.Fscanln(conn, new(string)); err == nil {
			fmt.Println(i)
		}
		conn.Close()
	}
	return nil
}

// serveRows starts a service that saves one line from each connection.
func serveRows(t *testing.T, db *rowStore) []simtest.Service {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			var line string
			if _, err := fmt.Fscanln(conn, &line); err == nil {
				db.add(line)
				fmt.Fprintln(conn, "saved")
			}
			conn.Close()
		}
	}()
	return []simtest.Service{{Name: "db", Address: l.Addr().String()}}
}

func TestFaultsHitCalls(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		fault      string
		savesAll   bool
		unanswered int
	}{
		{"slow-service,for=1ms", true, 0}, {"break-service,target=db,for=0", false, 0}, {"lose-service-answer,target=sink", true, 1},
		{"kill-before-call,for=1ms", false, 0}, {"kill-after-call,for=1ms", false, 1}, {"hang-service,for=500ms", true, 0},
	} {
		var db rowStore
		fault, _ := simtest.ParseFault(test.fault + ",at=0,from=start")
		config, cmd, answers := realTime, inRole("calls"), make(printed, 100)
		config.Nodes, config.Services, cmd.Dir, cmd.Output = 1, serveRows(t, &db), t.TempDir(), answers
		r, err := simtest.Try(t.Context(), config, simtest.Label{Folder: t.TempDir()}, func(c *simtest.Cluster) {
			c.Inject(fault)
			c.Exec("sink", cmd)
			c.Wait()
		})
		if err != nil || r.Failure != nil || r.Struck != 1 {
			t.Fatalf("%s: %+v, %v", test.fault, r, err)
		}
		if saved, _ := db.read(); (len(saved) == 10) != test.savesAll || len(saved)-len(answers) != test.unanswered {
			t.Errorf("%s: %d calls are saved, and %d answered", test.fault, len(saved), len(answers))
		}
	}
}

func TestResultsThatProveNothingAreAnError(t *testing.T) {
	t.Parallel()
	for says, test := range map[string]struct {
		name, script string
		services     []simtest.Service
	}{
		"no such table":             {"rows", "echo no such table >&2; false", nil},
		"the same 2 rows":           {"rows", "echo a; echo; echo b; echo notice >&2", nil},
		"both a topic and":          {"out", "true", nil},
		"has called the service db": {"rows", "true", serveRows(t, &rowStore{})},
	} {
		config := realTime
		config.Nodes, config.Services = 1, test.services
		_, err := simtest.Try(t.Context(), config, simtest.Label{Folder: t.TempDir()}, func(c *simtest.Cluster) {
			c.Results(test.name, func() ([]string, error) { return c.Lines(inShell(test.script)) })
		})
		mustContain(t, fmt.Sprint(err), says)
	}
}
