package rpc_test

import (
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/rpc"
)

func readFile(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func writeFile(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A renewal that cannot be used is logged once, however many connections follow. So is its repair.
func TestFailedRenewalIsLoggedOnce(t *testing.T) {
	notYet := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }
	for name, c := range map[string]struct {
		spoil func(authority, rpc.TLS)
		says  string
	}{
		"another key":   {func(a authority, f rpc.TLS) { writeFile(t, f.Key, readFile(t, a.issue("other").Key)) }, "does not match"},
		"no key":        {func(_ authority, f rpc.TLS) { os.Remove(f.Key) }, "no such file"},
		"empty":         {func(_ authority, f rpc.TLS) { writeFile(t, f.Cert, "") }, "PEM"},
		"expired":       {func(a authority, _ rpc.TLS) { a.issue("node", makeExpired) }, "has expired"},
		"not valid yet": {func(a authority, _ rpc.TLS) { a.issue("node", notYet) }, "not valid yet"},
		"no CA":         {func(_ authority, f rpc.TLS) { os.Remove(f.CA) }, "of the CA"},
		"garbled CA":    {func(_ authority, f rpc.TLS) { writeFile(t, f.CA, "nonsense") }, "no certificate of a CA"},
		"expired CA":    {func(a authority, f rpc.TLS) { writeFile(t, f.CA, readFile(t, a.issue("ca2", makeExpired).Cert)) }, "every certificate"},
		"CA cut short":  {func(_ authority, f rpc.TLS) { writeFile(t, f.CA, readFile(t, f.CA)+readFile(t, f.CA)[:99]) }, "cannot be read"},
	} {
		t.Run(name, func(t *testing.T) {
			a, log := newAuthority(t), &logged{}
			files := a.issue("node")
			credentials, err := files.ServerCredentials()
			if err != nil {
				t.Fatal(err)
			}
			rpc.NewClientNetwork(make(answers), credentials).LogRenewalsTo(slog.New(slog.NewTextHandler(log, nil)))
			expect := func(lines int, says ...string) {
				t.Helper()
				for range 3 {
					ours, theirs := net.Pipe()
					theirs.Close()
					credentials.Server.ServerHandshake(ours)
				}
				for _, text := range says {
					if !strings.Contains(log.String(), text) {
						t.Errorf("%q is not in the log", text)
					}
				}
				if strings.Count(log.String(), "\n") != lines {
					t.Fatalf("want %d lines in the log:\n%s", lines, log)
				}
			}
			expect(0)
			ca := readFile(t, files.CA)
			c.spoil(a, files)
			expect(1, "level=WARN", "the former ones stay in use", c.says)
			writeFile(t, files.CA, ca)
			a.issue("node")
			expect(2, `level=INFO msg="new TLS files are in use"`)
		})
	}
}

// A node reports faulty files although nobody connects to it.
func TestNodeWatchesItsTLSFiles(t *testing.T) {
	a := newAuthority(t)
	files := a.issue("node", makeExpired)
	_, log := a.startNode(files)
	log.await(t, "an expired certificate", "the TLS files in use are faulty")
	writeFile(t, files.Key, "nonsense")
	log.await(t, "a garbled key", "new TLS files cannot be used")
}
