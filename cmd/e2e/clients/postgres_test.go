package clients

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestPostgresExamples(t *testing.T) {
	onlyByMakeClients(t)
	address := startPostgres(t)
	var all sync.WaitGroup
	for _, e := range []struct{ wrong, fixed, settings, cause string }{
		{"auto_commit.py", "sink.py", "sink.yaml", "commit before the work"},
		{"delete_first.py", "outbox.py", "outbox.yaml", "lost in the outbox"},
	} {
		flags := []string{"--file=postgres/" + e.settings, "--service=db=" + address}
		all.Go(func() { t.Run(e.wrong, func(t *testing.T) { findExampleBug(t, "postgres/"+e.wrong, e.cause, flags) }) })
		all.Go(func() { t.Run(e.fixed, func(t *testing.T) { passExample(t, "postgres/"+e.fixed, flags) }) })
	}
	all.Wait()
}

// startPostgres starts an empty server, points the variables of its clients at it, and returns its address.
func startPostgres(t *testing.T) string {
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin"); len(debian) > 0 {
		t.Setenv("PATH", debian[len(debian)-1]+":"+os.Getenv("PATH"))
	}
	if _, err := exec.LookPath("initdb"); err != nil {
		t.Fatalf("%v; install PostgreSQL, as with 'apt-get install postgresql'", err)
	}
	data, err := os.MkdirTemp("", "postgres-") // another user cannot enter t.TempDir
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(data) })
	var asUser []string
	if os.Geteuid() == 0 { // Postgres refuses to run as root
		const nobody = 65534
		check(t, os.Chown(data, nobody, nobody))
		asUser = []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=keep"}
	}
	command := func(args ...string) *exec.Cmd {
		args = append(asUser, args...)
		c := exec.Command(args[0], args[1:]...)
		c.Dir = data
		return c
	}
	address := processtest.FreeAddress(t)
	host, port, err := net.SplitHostPort(address)
	check(t, err)
	for name, value := range map[string]string{"PGHOST": host, "PGPORT": port, "PGUSER": "postgres", "PGDATA": data} {
		t.Setenv(name, value)
	}
	processtest.Must(t, command("initdb", "--username=postgres", "--auth=trust", "--no-sync", "--no-locale"), "")
	server := processtest.Launch(t, filepath.Join(t.ArtifactDir(), "postgres.log"),
		command("postgres", "--listen_addresses="+host, "--unix_socket_directories=", "--fsync=off",
			"--wal_level=logical", "--max_replication_slots=100"))
	t.Cleanup(func() { server.End(syscall.SIGQUIT) }) // a kill would leave its shared memory behind
	processtest.Await(t, "the start of Postgres", func() error { return exec.Command("pg_isready").Run() })
	return address
}
