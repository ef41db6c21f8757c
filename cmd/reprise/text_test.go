package main

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// ACLs refuse the control characters of ASCII, so they get only oddName.
const (
	oddName     = "odd\u009b31m\u202ename\u2028"
	hostileName = oddName + "\x1b[2J\a\r\nforged\tcolumn"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// hostileBalancer gives a consumer's protocol a hostile name.
type hostileBalancer struct{ kgo.GroupBalancer }

func (hostileBalancer) ProtocolName() string { return hostileName }

// useHostileNames leaves a group with a member, and an open transaction. All their names are hostileName.
func useHostileNames(t *testing.T, c *embed.Cluster) {
	connect := func(options ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Bootstrap()...), kgo.ClientID(hostileName), kgo.Rack(hostileName))...)
		succeed(t, err)
		t.Cleanup(cl.Close)
		return cl
	}
	record := func() *kgo.Record { return &kgo.Record{Topic: "t", Value: []byte(hostileName)} }
	succeed(t, connect().ProduceSync(t.Context(), record()).FirstErr())

	member := connect(kgo.ConsumeTopics("t"), kgo.ConsumerGroup(hostileName), kgo.InstanceID(hostileName), kgo.Balancers(hostileBalancer{kgo.RangeBalancer()}))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	succeed(t, member.PollFetches(ctx).Err())
	succeed(t, member.CommitUncommittedOffsets(ctx))

	producer := connect(kgo.TransactionalID(hostileName), kgo.TransactionTimeout(2*patience))
	succeed(t, producer.BeginTransaction())
	succeed(t, producer.ProduceSync(ctx, record()).FirstErr())
}

// Whatever names clients choose, no command lets them control the terminal or add a line or a column.
func TestClientsTextStaysText(t *testing.T) {
	t.Parallel()
	c, cl, connect := oneTopic(t)
	useHostileNames(t, c)
	succeed(t, cl.AlterGroupConfigs(t.Context(), hostileName, client.GroupChange{Set: map[string]string{"share.auto.offset.reset": "earliest"}}))
	folder := filepath.Join(t.TempDir(), "backup")
	words := strings.NewReplacer("HOSTILE", hostileName, "ODD", oddName, "FOLDER", folder)

	covered := make(map[string]bool)
	// A line that begins with + has to show the name.
	for _, line := range []string{
		"acl add --principal User:ODD --operation read --group ODD", "+acl list", "+acl remove --group ODD --yes",
		"+acl add --principal User:HOSTILE --operation read --group g", "+acl add --principal User:a --host HOSTILE --operation read --group g",
		"quota set --for-client-id HOSTILE --producer-byte-rate 1000000", "+quota list",
		"+group list", "+group describe HOSTILE", "+group describe HOSTILE2", "+group config", "group config HOSTILE",
		"group delete HOSTILE", "group reset HOSTILE --topic t --to-earliest", "+group config g --set HOSTILE=HOSTILE",
		"+transaction list", "+transaction describe HOSTILE", "+transaction describe HOSTILE2", "+transaction blocking --topic t",
		"producer describe --topic t --partition 0",
		"+topic describe HOSTILE", "+topic config t --set HOSTILE=1", "+topic config t --set retention.ms=HOSTILE", "topic list",
		"+cluster config --set HOSTILE=1", "cluster status", "user list", "+user delete HOSTILE",
		"backup FOLDER --transaction-wait 0s", "+transaction abort HOSTILE", "restore FOLDER", "quota delete --for-client-id HOSTILE",
	} {
		var args []string
		for word := range strings.FieldsSeq(strings.TrimPrefix(line, "+")) {
			args = append(args, words.Replace(word))
		}
		command, _, err := newRoot().Find(args)
		succeed(t, err)
		covered[command.CommandPath()] = true
		if command.Flags().Lookup("json") != nil && !strings.HasPrefix(line, "+acl remove") {
			out := call(t.Context(), nil, slices.Concat(args, connect, []string{"--json"})...)
			checkIsText(t, line+" --json", out)
			if out.stdout != "" && !json.Valid([]byte(out.stdout)) {
				t.Errorf("%s --json prints %+q", line, out.stdout)
			}
		}
		out := call(t.Context(), nil, slices.Concat(args, connect)...)
		checkIsText(t, line, out)
		if all := out.stdout + out.says; strings.Contains(all, "See 'reprise help'") && !strings.Contains(all, "odd") || line[0] == '+' && !strings.Contains(all, "odd") {
			t.Errorf("%s does not get to the name: %s", line, all)
		}
	}

	// The commands with --json are those that show what a cluster holds. These two show no client's text.
	covered["reprise dev"] = true
	covered["reprise recover"] = true
	var walk func(*cobra.Command)
	walk = func(command *cobra.Command) {
		if command.Flags().Lookup("json") != nil && !covered[command.CommandPath()] {
			t.Errorf("add %s to this test", command.CommandPath())
		}
		for _, child := range command.Commands() {
			walk(child)
		}
	}
	walk(newRoot())

	checkIsText(t, "a completion", call(t.Context(), nil, slices.Concat([]string{"__complete", "group", "describe"}, connect, []string{""})...))
	records := call(t.Context(), nil, append([]string{"consume", "--topic", "t", "--from", "earliest", "--max", "1", "--format", "%v"}, connect...)...)
	if !strings.HasPrefix(records.stdout, hostileName) {
		t.Errorf("consume changes a record to %+q", records.stdout)
	}
}

func checkIsText(t *testing.T, line string, out called) {
	t.Helper()
	all := out.stdout + out.says
	if strings.ContainsAny(all, "\x1b\a\r\u009b\u202e\u2028") || strings.Contains(all, "\nforged") || strings.Contains(all, "forged\t") {
		t.Errorf("%s prints %+q", line, all)
	}
}
