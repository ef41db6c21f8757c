//go:build linux

package main_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// guarded is a cluster of processes that authenticates clients.
type guarded struct {
	t         *testing.T
	folder    string
	bootstrap []string
	nodes     []*processtest.Process
}

func newGuarded(t *testing.T) *guarded {
	g := &guarded{t: t, folder: t.TempDir()}
	for name, password := range map[string]string{"admin": "the first", "alice": "rabbit hole", "peers": "between nodes", "wrong": "guess"} {
		if err := os.WriteFile(g.file(name), []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	first := processtest.FreeAddress(t)
	g.serve("n1", first, "peers", "--init", "--first-user", "admin", "--first-password-file", g.file("admin"))
	for _, name := range []string{"n2", "n3"} {
		g.serve(name, processtest.FreeAddress(t), "peers", "--join", first)
	}
	processtest.Await(t, "three nodes", func() error {
		if out := g.runAs("admin", "cluster", "status"); out.Code != 0 || strings.Count(out.Output, "127.0.0.1:") != 3 {
			return fmt.Errorf("%s%s", out.Output, out.Errors)
		}
		return nil
	})
	return g
}

func (g *guarded) file(name string) string { return filepath.Join(g.folder, name) }

func (g *guarded) serve(name, address, secret string, more ...string) *processtest.Process {
	g.bootstrap = append(g.bootstrap, address)
	p := reprise.Start(g.t, g.file(name+".log"), append([]string{"serve", "--data", g.file(name), "--listen", address, "--auth",
		"--super-users", "User:admin", "--peer-secret-file", g.file(secret)}, more...)...)
	g.nodes = append(g.nodes, p)
	return p
}

// flags returns the flags to log in as a user. The optional argument names the password file; by
// default the file is named after the user.
func (g *guarded) flags(user string, password ...string) []string {
	return []string{"--bootstrap", strings.Join(g.bootstrap, ","), "--timeout", "60s",
		"--user", user, "--password-file", g.file(append(password, user)[0])}
}

func (g *guarded) runAs(user string, args ...string) processtest.Outcome {
	g.t.Helper()
	return reprise.Run(g.t, "", slices.Concat(args, g.flags(user))...)
}

func (g *guarded) wantDone(user string, args ...string) string {
	g.t.Helper()
	out := g.runAs(user, args...)
	if out.Code != 0 {
		g.t.Errorf("%s: reprise %v: exit code %d: %s", user, args, out.Code, out.Errors)
	}
	return out.Output
}

func (g *guarded) wantDenied(says, user string, args ...string) {
	g.t.Helper()
	wantRefused(g.t, g.runAs(user, args...), strings.Join(args, " "), failed, says)
}

// Every node rejects a client with a wrong password. A user may do what the ACLs allow, and a
// changed ACL takes effect.
func TestRealAuth(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	const noOne = "SASL_AUTHENTICATION_FAILED"
	list := []string{"topic", "list"}
	wantRefused(t, reprise.Run(t, "", "topic", "list", "--bootstrap", g.bootstrap[1], "--timeout", "60s"), "topic list as nobody", failed, noOne)
	wantRefused(t, reprise.Run(t, "", slices.Concat(list, g.flags("admin", "wrong"))...), "topic list with a wrong password", failed, noOne)
	wantRefused(t, reprise.Run(t, "", slices.Concat(list, g.flags("eve", "wrong"))...), "topic list as an unknown user", failed, noOne)

	g.wantDone("admin", "topic", "create", "orders", "--partitions", "2")
	g.wantDone("admin", "topic", "create", "secret")
	g.wantDone("admin", "user", "create", "alice", "--new-password-file", g.file("alice"))
	g.wantDenied("USER_ALREADY_EXISTS", "admin", "user", "create", "alice", "--new-password-file", g.file("alice"))
	if out := g.wantDone("admin", "user", "list", "--json"); !strings.Contains(out, "alice") || strings.Contains(out, "rabbit") {
		t.Errorf("the users are %s", out)
	}
	g.wantDenied("TOPIC_AUTHORIZATION_FAILED", "alice", "produce", "--topic", "orders", "x")
	g.wantDenied("TOPIC_AUTHORIZATION_FAILED", "alice", "consume", "--topic", "orders", "--from", "earliest", "--max", "1")
	g.wantDenied("TOPIC_AUTHORIZATION_FAILED", "alice", "topic", "delete", "orders")
	g.wantDenied("TOPIC_AUTHORIZATION_FAILED", "alice", "topic", "create", "more")
	for _, args := range [][]string{
		{"cluster", "status"}, {"cluster", "remove", "--node", "3"}, {"user", "list"}, {"acl", "list"},
		{"user", "alter", "admin", "--new-password-file", g.file("alice")},
		{"acl", "add", "--principal", "User:alice", "--operation", "all", "--topic", "*"},
	} {
		g.wantDenied("CLUSTER_AUTHORIZATION_FAILED", "alice", args...)
	}
	g.checkAllowed()
	g.checkRevocation()
}

// checkAllowed checks that the user alice may do what her ACLs allow, and nothing else.
func (g *guarded) checkAllowed() {
	t := g.t
	g.wantDone("admin", "acl", "add", "--principal", "User:alice", "--operation", "read,write", "--topic", "or", "--prefixed")
	g.wantDone("alice", "produce", "--topic", "orders", "x")
	if out := g.wantDone("alice", "consume", "--topic", "orders", "--from", "earliest", "--max", "1"); out != "x\n" {
		t.Errorf("alice reads %q", out)
	}
	if out := g.wantDone("alice", "topic", "list"); !strings.Contains(out, "orders") || strings.Contains(out, "secret") {
		t.Errorf("alice is shown the topics\n%s", out)
	}
	member := []string{"consume", "--topic", "orders", "--from", "earliest", "--max", "1", "--group", "billing"}
	g.wantDenied("GROUP_AUTHORIZATION_FAILED", "alice", member...)
	g.wantDone("admin", "acl", "add", "--principal", "User:alice", "--operation", "read", "--group", "billing")
	if out := g.wantDone("alice", member...); out != "x\n" {
		t.Errorf("in a group alice reads %q", out)
	}
	g.wantDone("admin", "consume", "--topic", "orders", "--from", "earliest", "--max", "1", "--group", "other")
	if out := g.wantDone("alice", "group", "list"); !strings.Contains(out, "billing") || strings.Contains(out, "other") {
		t.Errorf("alice is shown the groups\n%s", out)
	}
	g.wantDenied("GROUP_AUTHORIZATION_FAILED", "alice", "group", "delete", "billing")
	g.wantDenied("GROUP_AUTHORIZATION_FAILED", "alice", "group", "describe", "other")
	g.wantDone("alice", "group", "describe", "billing")
	// The user can also come from the environment.
	command := reprise.Command(t, "topic", "describe", "orders", "--bootstrap", g.bootstrap[2])
	command.Env = append(os.Environ(), "REPRISE_USER=alice", "REPRISE_PASSWORD=rabbit hole")
	if out := processtest.Run(t, command, ""); out.Code != 0 || !strings.Contains(out.Output, "orders") {
		t.Errorf("by the environment: %s%s", out.Output, out.Errors)
	}
}

// checkRevocation revokes a permission of alice while she uses it.
func (g *guarded) checkRevocation() {
	t := g.t
	follow := reprise.Start(t, g.file("follow.log"), slices.Concat([]string{"consume", "--topic", "orders", "--partition", "0", "--from", "latest"}, g.flags("alice"))...)
	processtest.Await(t, "what alice follows", func() error {
		g.wantDone("admin", "produce", "--topic", "orders", "--partition", "0", "followed")
		if !strings.Contains(follow.Printed(), "followed") {
			return fmt.Errorf("she reads %q", follow.Printed())
		}
		return nil
	})
	g.wantDone("admin", "acl", "add", "--principal", "User:alice", "--operation", "read", "--topic", "orders", "--deny")
	if code := follow.Wait(); code != failed || !strings.Contains(follow.Printed(), "TOPIC_AUTHORIZATION_FAILED") {
		t.Errorf("alice is denied what she follows: exit code %d, %s", code, follow.Printed())
	}
	g.wantDone("alice", "produce", "--topic", "orders", "y")
	if out := g.wantDone("admin", "acl", "list", "--deny"); strings.Count(out, "alice") != 1 || !strings.Contains(out, "deny") {
		t.Errorf("what is denied:\n%s", out)
	}
	wantRefused(t, g.runAs("admin", "acl", "remove"), "acl remove", usage, "--all")
	if out := g.wantDone("admin", "acl", "remove", "--principal", "User:alice", "--json"); strings.Count(out, "User:alice") != 4 {
		t.Errorf("removed are\n%s", out)
	}
	g.wantDenied("TOPIC_AUTHORIZATION_FAILED", "alice", "produce", "--topic", "orders", "z")
	if err := os.WriteFile(g.file("new"), []byte("looking glass"), 0o600); err != nil {
		t.Fatal(err)
	}
	g.wantDone("admin", "user", "alter", "alice", "--new-password-file", g.file("new"))
	g.wantDenied("SASL_AUTHENTICATION_FAILED", "alice", "topic", "list")
	if out := reprise.Run(t, "", slices.Concat([]string{"topic", "list"}, g.flags("alice", "new"))...); out.Code != 0 {
		t.Errorf("with the new password: %s", out.Errors)
	}
	g.wantDone("admin", "user", "delete", "alice")
	wantRefused(t, reprise.Run(t, "", slices.Concat([]string{"topic", "list"}, g.flags("alice", "new"))...), "topic list as who was deleted", failed, "SASL_AUTHENTICATION_FAILED")
	g.wantDenied("UNKNOWN_USER", "admin", "user", "alter", "alice", "--new-password-file", g.file("alice"))
	g.wantDone("admin", "user", "alter", "alice", "--create", "--new-password-file", g.file("alice"))
	g.wantDone("alice", "topic", "list")
}

// A node without the peer secret is rejected, and both sides report that. Users and ACLs survive
// restarts of the nodes.
func TestRealPeerSecret(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.wantDone("admin", "user", "create", "alice", "--new-password-file", g.file("alice"))
	g.wantDone("admin", "acl", "add", "--principal", "User:alice", "--operation", "describe", "--cluster")
	stranger := g.serve("n4", processtest.FreeAddress(t), "wrong", "--join", g.bootstrap[0])
	g.bootstrap = g.bootstrap[:3]
	processtest.Await(t, "a word about the stranger", func() error {
		if log := stranger.Printed(); !strings.Contains(log, "does not let this one in") {
			return fmt.Errorf("it says %q", log)
		}
		data, err := os.ReadFile(g.file("n1.log"))
		if !strings.Contains(string(data), "another peer secret") {
			return fmt.Errorf("node 1 says %s, %v", data, err)
		}
		return nil
	})
	if out := g.wantDone("alice", "cluster", "status"); strings.Count(out, "127.0.0.1:") != 3 {
		t.Errorf("the nodes are\n%s", out)
	}
	stranger.Kill()
	for _, p := range g.nodes {
		p.Kill()
	}
	addresses := g.bootstrap
	g.bootstrap = nil
	for i, address := range addresses {
		g.serve(fmt.Sprint("n", i+1), address, "peers")
	}
	processtest.Await(t, "alice is known again", func() error {
		if out := g.runAs("alice", "cluster", "status"); out.Code != 0 {
			return fmt.Errorf("%s", out.Errors)
		}
		return nil
	})
	g.wantDenied("CLUSTER_AUTHORIZATION_FAILED", "alice", "cluster", "remove", "--node", "3")
}

// Nodes accept each other if their certificates belong to super users. A node with another
// certificate is rejected, even if its own flags list it as a super user.
func TestRealPeersByCertificate(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	ca, err := tlstest.New(folder)
	if err != nil {
		t.Fatal(err)
	}
	flags := func(name string) []string {
		files, err := ca.Issue(name)
		if err != nil {
			t.Fatal(err)
		}
		return []string{"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA}
	}
	serve := func(name, address, supers string, more ...string) *processtest.Process {
		args := []string{"serve", "--data", filepath.Join(folder, name), "--listen", address, "--auth", "--super-users", supers}
		return reprise.Start(t, filepath.Join(folder, name+".log"), slices.Concat(args, more, flags(name))...)
	}
	first, second, third := processtest.FreeAddress(t), processtest.FreeAddress(t), processtest.FreeAddress(t)
	const supers = "User:CN=n1;User:CN=n2"
	serve("n1", first, supers, "--init")
	serve("n2", second, supers, "--join", first)
	stranger := serve("n3", third, "User:CN=n3", "--join", first)
	status := append([]string{"cluster", "status", "--bootstrap", first, "--timeout", "20s"}, flags("n1")...)
	processtest.Await(t, "two nodes, and a word about the third", func() error {
		if out := reprise.Run(t, "", status...); out.Code != 0 || !strings.Contains(out.Output, second) {
			return fmt.Errorf("%s%s", out.Output, out.Errors)
		}
		if log, err := os.ReadFile(filepath.Join(folder, "n1.log")); !strings.Contains(string(log), "a peer is not let in") {
			return fmt.Errorf("node 1 says %s, %v", log, err)
		}
		return nil
	})
	if out := reprise.Run(t, "", status...); strings.Contains(out.Output, third) || !stranger.Running() {
		t.Errorf("the stranger has joined, or ended: %s%s", out.Output, stranger.Printed())
	}
	out := reprise.Run(t, "", slices.Concat([]string{"serve", "--data", folder, "--init", "--listen", third, "--auth", "--super-users", "User:CN=n1"}, flags("n9"))...)
	wantRefused(t, out, "serve with a certificate that is no super user's", usage, "User:CN=n9")
}

// If one side uses TLS and the other does not, or a certificate is not trusted, both the node and
// the command report the cause, long before the command's timeout.
func TestRealCauses(t *testing.T) {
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
	secure, plain := processtest.FreeAddress(t), processtest.FreeAddress(t)
	logs := map[string]*processtest.Process{
		secure: reprise.Start(t, filepath.Join(folder, "secure.log"), "serve", "--data", filepath.Join(folder, "secure"), "--init", "--listen", secure, "--tls-cert", files.Cert, "--tls-key", files.Key),
		plain:  reprise.Start(t, filepath.Join(folder, "plain.log"), "serve", "--data", filepath.Join(folder, "plain"), "--init", "--listen", plain),
	}
	for _, c := range []struct {
		at, says, logged string
		flags            []string
	}{
		{secure, "it speaks TLS", "it speaks plain text", nil},
		{secure, "not trusted here", "refuses the certificate of this node", []string{"--tls"}},
		{plain, "it speaks plain text", "it speaks TLS", []string{"--tls-ca", files.CA}},
	} {
		list := append([]string{"topic", "list", "--bootstrap", c.at, "--timeout", "1h"}, c.flags...)
		processtest.Await(t, "the node", func() error {
			if conn, err := net.Dial("tcp", c.at); err != nil {
				return err
			} else {
				return conn.Close()
			}
		})
		wantRefused(t, reprise.Run(t, "", list...), strings.Join(list, " "), failed, c.says)
		processtest.Await(t, "a word of the node", func() error {
			if log := logs[c.at].Printed(); !strings.Contains(log, c.logged) {
				return fmt.Errorf("it says %s", log)
			}
			return nil
		})
	}
}

// Invalid flags for authentication are refused at once.
func TestRealAuthFlags(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	secret, empty := filepath.Join(folder, "secret"), filepath.Join(folder, "empty")
	for name, text := range map[string]string{secret: "word", empty: "\nword"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for says, args := range map[string][]string{
		"--peer-secret-file":        {"--auth"},
		"belongs to --auth":         {"--super-users", "User:a"},
		"is no principal":           {"--auth", "--peer-secret-file", secret, "--super-users", "a"},
		"with ; between them":       {"--auth", "--peer-secret-file", secret, "--super-users", "User:a,User:b"},
		"no such file":              {"--auth", "--peer-secret-file", secret + "x"},
		"is empty":                  {"--auth", "--peer-secret-file", empty},
		"belong together":           {"--auth", "--peer-secret-file", secret, "--first-user", "a"},
		"cannot name a user":        {"--auth", "--peer-secret-file", secret, "--first-user", "a b", "--first-password-file", secret},
		"needs --auth and --tls-ca": {"--tls-client-auth", "requested"},
		"is not a mode":             {"--tls-client-auth", "optional"},
		"with --auth needs TLS":     {"--auth", "--peer-secret-file", secret, "--schema-registry", "127.0.0.1:2"},
		"--schema-registry :2:":     {"--schema-registry", ":2"},
		"and do everything":         {"--listen", "0.0.0.0:1"},
		"give --auth, or --tls-ca":  {"--listen", "0.0.0.0:1", "--peer-secret-file", secret},
	} {
		out := reprise.Run(t, "", append([]string{"serve", "--data", folder, "--init", "--listen", "127.0.0.1:1"}, args...)...)
		wantRefused(t, out, fmt.Sprint(args), usage, says)
	}
	for says, args := range map[string][]string{
		"--password-file needs --user": {"--password-file", secret},
		"the password of user":         {"--user", "a"},
		"is empty":                     {"--user", "a", "--password-file", empty},
	} {
		wantRefused(t, reprise.Run(t, "", append([]string{"topic", "list", "--bootstrap", "127.0.0.1:1"}, args...)...), fmt.Sprint(args), usage, says)
	}
	for says, args := range map[string][]string{
		"acl add needs":         {"acl", "add", "--principal", "User:a", "--operation", "read"},
		"means nothing on":      {"acl", "add", "--principal", "User:a", "--operation", "write", "--group", "g"},
		"is none of all":        {"acl", "add", "--principal", "User:a", "--operation", "fly", "--topic", "t"},
		"allows and denies":     {"acl", "list", "--allow", "--deny"},
		"password is missing":   {"user", "create", "a"},
		"needs one of its comm": {"user"},
	} {
		wantRefused(t, reprise.Run(t, "", args...), fmt.Sprint(args), usage, says)
	}
}
