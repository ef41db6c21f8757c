package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// An empty flag value, as from an unset shell variable, is a usage error. Otherwise --topic ""
// would make a command apply to all topics.
func TestEmptyFlags(t *testing.T) {
	for _, args := range [][]string{
		{"acl", "remove", "--principal", "User:a", "--topic", ""},
		{"group", "reset", "bill", "--topic", "", "--to-earliest"},
		{"consume", "--topic", "t", "--from-time", ""},
		{"consume", "--topic", "t", "--group", ""},
		{"cluster", "drain", "--node", "1", "--to", ""},
	} {
		got := call(t.Context(), strings.NewReader(""), append(args, "--bootstrap", "127.0.0.1:1", "--timeout", "1ms")...)
		if got.code != cli.Usage || !strings.Contains(got.says, "was given with an empty value") {
			t.Errorf("reprise %q: %+v", args, got)
		}
	}
}

// Absurd numbers are refused before the command does anything.
func TestAbsurdNumbers(t *testing.T) {
	for args, says := range map[string]string{
		"bench --dev --pipeline 4611686018427387904": "--pipeline 4611686018427387904",
		"bench --dev --pipeline 0":                   "--pipeline 0",
		"bench --dev --nodes 0 --each 1ms":           "1 to 9 nodes: 0",
		"dev --nodes 0":                              "1 to 9 nodes: 0",
		"dev --nodes 10":                             "1 to 9 nodes: 10",
	} {
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Second)
		got := call(ctx, strings.NewReader(""), strings.Fields(args)...)
		stop()
		if got.code != cli.Usage || !strings.Contains(got.says, says) {
			t.Errorf("reprise %s: %+v, want %q", args, got, says)
		}
	}
}

// A command that changes a partition requires --partition.
func TestPartitionIsNamed(t *testing.T) {
	for _, args := range []string{
		"cluster move --topic t --to 1", "cluster elect --topic t --node 1", "cluster elect --meta --partition 0 --node 1",
	} {
		got := call(t.Context(), strings.NewReader(""), append(strings.Fields(args), "--bootstrap", "127.0.0.1:1", "--timeout", "1ms")...)
		if got.code != cli.Usage || !strings.Contains(got.says, "--partition") {
			t.Errorf("reprise %s: %+v", args, got)
		}
	}
}

// Errors about the meta group do not name a partition.
func TestElectionOfMeta(t *testing.T) {
	for args, says := range map[string]string{
		"--node 9": "elect node 9 leader of the meta group: NOT_READY",
		"--nobody": "elect nobody leader of the meta group: NOT_READY",
	} {
		args := append([]string{"cluster", "elect", "--meta", "--bootstrap", "127.0.0.1:1", "--timeout", "50ms"}, strings.Fields(args)...)
		if got := call(t.Context(), strings.NewReader(""), args...); got.code != cli.Failed || !strings.Contains(got.says, says) {
			t.Errorf("%v: %+v, want %q", args, got, says)
		}
	}
}

// 'reprise serve' refuses to advertise a wildcard address such as 0.0.0.0, because a machine that
// dials it connects to itself.
func TestAdvertisedHost(t *testing.T) {
	for args, says := range map[string]string{
		"--listen :9001":                                   "at :9001, which is themselves",
		"--listen 0.0.0.0:9001":                            "at 0.0.0.0:9001, which is themselves",
		"--listen [::]:9001":                               "at [::]:9001, which is themselves",
		"--listen [::ffff:0.0.0.0]:9001":                   "which is themselves",
		"--listen 127.0.0.1:9001 --advertise :9001":        "at :9001, which is themselves",
		"--listen :9001 --advertise [::]:9001":             "at [::]:9001, which is themselves",
		"--listen :9001 --advertise n1.example:9001":       "--log-level",
		"--listen 127.0.0.1:9001":                          "--log-level",
		"--listen :1,:2 --advertise a:1 --advertise b:2":   "--log-level",
		"--listen :1 --listen :2 --advertise a:1,:2":       "at :2, which is themselves",
		"--listen 127.0.0.1:1,:2":                          "at :2, which is themselves",
		"--listen :1,:2 --advertise a:1":                   "one --advertise for each --listen",
		"--listen :1,:2,:3,:4,:5,:6,:7,:8,:9":              "8 is the most",
		"--listen [::1]:9001":                              "--log-level",
		"--listen localhost:9001":                          "--log-level",
		"--listen 0.0.0.0:9001 --advertise 127.0.0.1:9001": "--log-level",
	} {
		// The log level "none" is invalid, and is checked after the address. An error about it
		// shows that the address was accepted.
		args := append(strings.Fields("serve --init --insecure --log-level none --data nowhere"), strings.Fields(args)...)
		if got := call(t.Context(), strings.NewReader(""), args...); got.code != cli.Usage || !strings.Contains(got.says, says) {
			t.Errorf("%v: %+v, want %q", args, got, says)
		}
	}
}
