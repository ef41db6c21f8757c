//go:build linux

package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The flags that reach a guarded cluster also reach its registry.
func TestRealSchemasWithTLSAndLogin(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	ca, err := tlstest.New(folder)
	if err != nil {
		t.Fatal(err)
	}
	files, err := ca.Issue("node")
	if err != nil {
		t.Fatal(err)
	}
	password, schema := filepath.Join(folder, "password"), filepath.Join(folder, "long.avsc")
	for name, text := range map[string]string{password: "the first", schema: `"long"`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node, registry := processtest.FreeAddress(t), processtest.FreeAddress(t)
	reprise.Start(t, filepath.Join(folder, "node.log"), "serve", "--data", filepath.Join(folder, "node"), "--init", "--listen", node,
		"--schema-registry", registry, "--tls-cert", files.Cert, "--tls-key", files.Key, "--auth", "--super-users", "User:admin",
		"--peer-secret-file", password, "--first-user", "admin", "--first-password-file", password)
	connect := []string{"--bootstrap", node, "--timeout", "60s", "--tls-ca", files.CA, "--user", "admin", "--password-file", password}
	command := func(args ...string) string {
		return processtest.Must(t, reprise.Command(t, slices.Concat(args, connect)...), "")
	}
	command("topic", "create", "t")
	command("produce", "--topic", "t", "--registry", "https://"+registry, "--schema", schema, "9007199254740993")
	got := command("consume", "--topic", "t", "--registry", "https://"+registry, "--decode", "--until-end")
	if strings.TrimSpace(got) != "9007199254740993" {
		t.Errorf("consume prints %q", got)
	}
}
