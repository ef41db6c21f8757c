package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/embed"
)

// Shell completion offers the cluster's topics, groups, users and nodes, and topic config names.
func TestCompletion(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 1})
	t.Setenv(bootstrapVariable, c.Bootstrap()[0])
	for _, args := range []string{"topic create orders", "user create ann", "consume --topic orders --group billing --max 1 --from earliest"} {
		if strings.HasPrefix(args, "consume") {
			call(t.Context(), nil, "produce", "--topic", "orders", "x")
		}
		if got := call(t.Context(), strings.NewReader("secret"), strings.Fields(args)...); got.code != 0 {
			t.Fatalf("%s: %+v", args, got)
		}
	}
	configs := strings.Join(topicConfigs, "\n")
	for args, want := range map[string]string{
		"topic describe":                   "orders\n__groups",
		"topic rm":                         "orders\n__groups",
		"topic describe orders":            "",
		"topic create":                     "",
		"topic list":                       "",
		"consume --topic":                  "orders\n__groups",
		"consume --group":                  "billing",
		"consume --from":                   "",
		"group describe":                   "billing",
		"user delete":                      "ann",
		"cluster move --from":              "1\t" + c.Bootstrap()[0],
		"topic config orders --unset":      configs,
		"topic config orders --set":        strings.ReplaceAll(configs, "\n", "=\n") + "=",
		"topic list --bootstrap " + nobody: "",
	} {
		got := call(t.Context(), nil, append(append([]string{"__complete"}, strings.Fields(args)...), "")...)
		list, _, _ := strings.Cut("\n"+got.stdout, "\n:")
		if got.code != 0 || strings.TrimPrefix(list, "\n") != want {
			t.Errorf("%s: %+v, want %q", args, got, want)
		}
	}
	if got := call(t.Context(), nil, "topic", "config", "orders", "--set", "replication.factor=1", "--set", "cleanup.policy=compact,delete", "--set", "min.insync.replicas=1"); strings.Count(got.stdout, "\n") != len(topicConfigs)+1 {
		t.Errorf("the configs are\n%s, want %v", got.stdout, topicConfigs)
	}
}

// If the cluster cannot be reached, shell completion returns within a second, with no candidates
// and no error. The output ":4" is cobra's directive not to complete file names.
func TestCompletionWithoutACluster(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, flags := range []string{"", "--bootstrap " + silent.Addr().String(), "--bootstrap " + nobody, "--bootstrap nonsense", "--tls-ca none.pem", "--user ann"} {
		begun := time.Now()
		got := call(t.Context(), nil, append(strings.Fields("__complete topic describe "+flags), "")...)
		if took := time.Since(begun); got.code != 0 || got.stdout != ":4\n" || strings.Contains(got.says, "node") || took > time.Second {
			t.Errorf("%q: %+v after %v", flags, got, took)
		}
	}
}
