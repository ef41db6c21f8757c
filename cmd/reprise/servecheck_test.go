package main

import (
	"crypto/x509"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// enterSecrets changes to a new folder with good and bad certificates and secrets. All secrets
// contain "hush".
func enterSecrets(t *testing.T) {
	t.Helper()
	t.Setenv("REPRISE_VOLATILE", "true") // the temporary folder may be in memory
	t.Chdir(t.TempDir())
	authority, err := tlstest.New(".")
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*x509.Certificate){
		"node":    func(c *x509.Certificate) { c.DNSNames = []string{"broker-1.example.org"} },
		"expired": func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) },
		"server":  func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
	} {
		if _, err := authority.Issue(name, change); err != nil {
			t.Fatal(err)
		}
	}
	saveText(t, "peer.secret", "hush")
	saveText(t, "admin.password", "hush")
	saveText(t, "metrics.token", "hush")
	saveText(t, "binary", "hush\x01")
}

func saveText(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantChecked runs a command line with --check, which must pass without a warning, and returns its
// output.
func wantChecked(t *testing.T, args ...string) string {
	t.Helper()
	got := call(t.Context(), nil, append(args, "--check")...)
	if got.code != 0 || got.says != "" || strings.Contains(got.stdout, "hush") {
		t.Fatalf("reprise %q --check: %+v", args, got)
	}
	return got.stdout
}

func TestCheckFindsMistakes(t *testing.T) {
	enterSecrets(t)
	saveText(t, "check.yaml", "check: true")
	if err := os.Symlink("nowhere", "journal"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{"--init=false", cli.Failed, "the data folder is empty"},
		{"--pprof :6060", cli.Usage, "give a loopback address"},
		{"--pprof 0.0.0.0:6060 --insecure", cli.Usage, "give a loopback address"},
		{"--pprof 127.0.0.1:6060 --monitor 127.0.0.1:6060", cli.Failed, "a port of its own"},
		{"--schema-registry 127.0.0.1:9092", cli.Failed, "a port of its own"},
		{"--segment-bytes 5", cli.Failed, "segments have"},
		{"--advertise bröker:1", cli.Failed, "no address of a node"},
		{"--data binary/below", cli.Failed, "a file stands where a folder belongs"},
		{"--data .", cli.Failed, "journal is a symbolic link"},
		{"--monitor :9092", cli.Failed, "a port of its own"},
		{"--monitor 203.0.113.77:1", cli.Failed, "an address of this machine"},
		{"--tls-cert node.pem --tls-key server.key", cli.Failed, "does not match"},
		{"--tls-cert expired.pem --tls-key expired.key", cli.Failed, "has expired"},
		{"--peer-secret-file binary", cli.Failed, "--peer-secret-file"},
		{"--first-user a --first-password-file binary", cli.Usage, "--first-user"},
		{"--config check.yaml", cli.Usage, "cannot be set in a file"},
		{"--tls-cert node.pem --tls-key node.key --advertise other:1", 0, "advertises other"},
		{"--tls-cert node.pem --tls-key node.key --tls-ca server.pem", 0, "unknown authority"},
		{"--tls-cert server.pem --tls-key server.key --tls-ca ca.pem", 0, "not for clients"},
		{"--empty-folder join", cli.Usage, "write refuse or replace"},
	} {
		got := call(t.Context(), nil, strings.Fields("serve --check --data new --init --listen 127.0.0.1:9092 "+c.flags)...)
		if got.code != c.code || !strings.Contains(got.says, c.says) || strings.Contains(got.stdout+got.says, "hush") {
			t.Errorf("%s: exit code %d and %q, want %d and %q", c.flags, got.code, got.says, c.code, c.says)
		}
	}
	if _, err := os.Stat("new"); err == nil {
		t.Error("the check has created the data folder")
	}
}

// The check passes while the folder is locked and the port is taken.
func TestCheckBesideANode(t *testing.T) {
	data := t.TempDir()
	folder, err := osenv.OpenFolder(data)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	saveText(t, data+"/"+bootstrap.IdentityFile, "")
	wantChecked(t, "serve", "--data", data, "--listen", port.Addr().String())
}

// The output names the source of each value, and is a settings file with the same meaning.
func TestCheckPrintsSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("REPRISE_SLOW", "2s")
	saveText(t, "first.yaml", "slow: 3s\nlisten: '[::1]:1'\njoin: a:1,b:1\ncopy-rate: 1e6")
	first := wantChecked(t, "serve", "--config", "first.yaml", "--data", "null")
	for _, line := range []string{
		`data: "null" # from the command line`, "slow: 2s # from REPRISE_SLOW", "copy-rate: 1000000 # from --config", "#auth: false",
	} {
		if !strings.Contains(first, line+"\n") {
			t.Errorf("no line %q in:\n%s", line, first)
		}
	}
	saveText(t, "second.yaml", first)
	second, sources := wantChecked(t, "serve", "--config", "second.yaml"), regexp.MustCompile(" # .*")
	if sources.ReplaceAllString(first, "") != sources.ReplaceAllString(second, "") {
		t.Errorf("the settings\n%s\nare read as\n%s", first, second)
	}
}
