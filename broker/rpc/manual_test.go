package rpc_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The OpenSSL commands of the manual make certificates that can do their job and no more: only the
// CA can sign others, and a client cannot pass for a node.
func TestCertificatesOfTheManual(t *testing.T) {
	if version, _ := exec.Command("openssl", "version").Output(); !strings.HasPrefix(string(version), "OpenSSL 3") {
		t.Skipf("the manual needs OpenSSL 3, and this machine has %q", version)
	}
	page, err := os.ReadFile("../../docs/guides/security.md")
	if err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("sh", "-e", "-c", string(regexp.MustCompile(`(?m)^    openssl req .*\n(    .*\n)*`).Find(page)))
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	load := func(name string) *x509.Certificate {
		pair, err := tls.LoadX509KeyPair(filepath.Join(shell.Dir, name+".pem"), filepath.Join(shell.Dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		return pair.Leaf
	}
	roots := x509.NewCertPool()
	roots.AddCert(load("ca"))
	for name, serves := range map[string]bool{"node": true, "app": false} {
		c := load(name)
		if c.IsCA {
			t.Errorf("%s can sign certificates", name)
		}
		if _, err := c.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
			t.Errorf("%s as a client: %v", name, err)
		}
		if _, err := c.Verify(x509.VerifyOptions{Roots: roots, DNSName: "127.0.0.1"}); (err == nil) != serves {
			t.Errorf("%s as a node: %v", name, err)
		}
	}
}
