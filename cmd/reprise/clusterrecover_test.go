package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// A node is lost with one of two replicas of a topic, and the only one of another. Nothing is given up
// without the operator's word.
func TestClusterRecover(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 3})
	line := func(command string) []string {
		return append(strings.Fields(command), "--bootstrap", c.Node(1).Address())
	}
	want := func(command string, code int, text string) {
		t.Helper()
		if got := call(t.Context(), strings.NewReader("kept\n"), line(command)...); got.code != code || !strings.Contains(got.stdout+got.says, text) {
			t.Fatalf("%s: %+v, want exit code %d and %q", command, got, code, text)
		}
	}
	status := line("cluster status --exit-code --json")
	awaitStatus(t, 0, status, `"voters_that_answer": 3`)
	want("cluster drain --node 1", 0, "")
	want("topic create pair --partitions 1 --replicas 2", 0, "")
	want("cluster status --exit-code", 0, "node 1 is drained")
	want("cluster rebalance", 0, "")
	want("cluster move --topic pair --partition 0 --to 1", 1, "node 1 is drained")
	want("cluster drain --node 1 --undo", 0, "")
	want("topic create single --partitions 1 --replicas 1", 0, "")
	want("cluster move --topic single --partition 0 --from 1 --to 3", 0, "")
	want("produce --topic pair", 0, "")
	want("cluster recover --yes", 0, "no partition needs a recovery")
	for _, n := range []*embed.Node{c.Node(2), c.Node(3)} {
		if n.ID() == 3 {
			c.Cut(n)
			awaitStatus(t, exitNoMajority, status, `"cut_off": true`, "(no detour)")
			want("cluster recover --yes", 1, "node 3 is not lost")
			want("cluster drain --node 3 --force", 1, "node 3 is not lost")
			n.Kill()
		}
	}
	awaitStatus(t, exitNoMajority, status, `"kind": "no_majority"`, "reprise cluster recover --topic pair --partition 0")
	want("cluster drain --node 3", 1, "pair/0 has no majority")
	want("cluster recover --partition 0", 2, "needs --topic")
	want("cluster recover --topic pair --partition 7", 1, "no partition pair/7")
	want("cluster recover --dry-run", 0, "EVERYTHING")
	want("cluster recover", 1, "add --yes")
	want("cluster drain --node 3 --force", 1, "--allow-empty")
	want("cluster recover --topic single --yes --allow-empty", 0, "recovered single/0")
	want("cluster drain --node 3 --force", 0, "recovered pair/0")
	want("consume --topic pair --until-end", 0, "kept")
	want("produce --topic single", 0, "")
	want("cluster remove --node 3", 0, "")
	awaitStatus(t, 0, status)
}

// Node 2 is lost while node 3 restarts. Without --yes, a drain of node 2 gives up no replica of node 3.
func TestForcedDrainGivesUpOnlyItsNode(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 5})
	line := func(command string) []string {
		return append(strings.Fields(command), "--bootstrap", c.Node(1).Address())
	}
	want := func(command string, code int, text string) {
		t.Helper()
		got := call(t.Context(), strings.NewReader("kept\n"), line(command)...)
		if got.code != code || !strings.Contains(got.stdout+got.says, text) {
			t.Fatalf("%s: %+v, want exit code %d and %q", command, got, code, text)
		}
	}
	// decline runs a command in a terminal, answers no, and returns what the terminal shows.
	decline := func(command string) string {
		t.Helper()
		person, terminal := openTerminal(t)
		root := newRoot()
		root.SetIn(terminal)
		root.SetErr(terminal)
		root.SetOut(io.Discard)
		fmt.Fprintln(person, "n")
		if code := cli.Run(t.Context(), root, line(command)); code != cli.Failed {
			t.Fatalf("%s: exit code %d in a terminal", command, code)
		}
		terminal.Close()
		said, _ := io.ReadAll(person) // ends with an error, because the other end is closed
		return string(said)
	}
	status := line("cluster status --exit-code --json")
	awaitStatus(t, 0, status, `"voters_that_answer": 5`)
	// The topics get their replicas on the first three nodes, because the others are drained meanwhile.
	want("cluster drain --node 4", 0, "")
	want("cluster drain --node 5", 0, "")
	want("topic create triple --partitions 1 --replicas 3", 0, "")
	want("topic create pair --partitions 1 --replicas 3", 0, "")
	want("cluster move --topic pair --partition 0 --from 3", 0, "")
	want("cluster drain --node 4 --undo", 0, "")
	want("cluster drain --node 5 --undo", 0, "")
	want("produce --topic triple", 0, "")
	awaitStatus(t, 0, status, `"voters_that_answer": 5`) // the drained nodes have their votes back
	for _, n := range c.Nodes() {
		if n.ID() == 2 || n.ID() == 3 {
			n.Kill()
		}
	}

	const refusal = "recovering triple/0 would also give up node 3,"
	want("cluster drain --node 2 --force --dry-run", 0, refusal)
	want("cluster drain --node 2 --force", 1, refusal)
	if said := decline("cluster drain --node 2 --force"); !strings.Contains(said, refusal) {
		t.Errorf("in a terminal, the drain says %q", said)
	}
	// The drains have changed nothing, not even the partition that misses only node 2.
	said := decline("cluster recover")
	if !strings.Contains(said, "pair/0") || !strings.Contains(said, "triple/0") || !strings.Contains(said, "on nodes 2, 3") {
		t.Errorf("the question %q does not name both partitions and both nodes", said)
	}

	want("cluster drain --node 2 --force --yes", 0, "recovered ")
	want("consume --topic triple --until-end", 0, "kept")
}

func TestPlanShowsWhatIsKept(t *testing.T) {
	for _, c := range []struct {
		name string
		plan *api.RecoveryPlan
		want string
	}{
		{"no commit is known", &api.RecoveryPlan{Kept: &api.KeptOffsets{End: 100}}, "offsets 0-99 offsets from 0"},
		{"all is deleted", &api.RecoveryPlan{LogEnd: 7, Kept: &api.KeptOffsets{Start: 7, End: 7}}, "no records offsets from 7"},
		{"an older node", &api.RecoveryPlan{LogStart: 2, LogEnd: 7}, "offsets 2-6 offsets from 7"},
	} {
		c.plan.Replica = 1
		var out strings.Builder
		if err := printRecoveries(&out, []client.Recovery{{Topic: "t", Plan: c.plan}}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: the plan is %q, want the ending %q", c.name, got, c.want)
		}
	}
}

func TestStatusNamesRemedies(t *testing.T) {
	type node = api.DescribeNodeResponse
	for _, test := range []struct {
		kind   failureKind
		state  health
		remedy string
		cause  func(*api.PartitionInfo, *node)
	}{
		{pendingRecovery, noMajority, "cluster recover", func(p *api.PartitionInfo, _ *node) { p.Recovering = true }},
		{unopenedReplica, degraded, "--from 3 --to 3", func(_ *api.PartitionInfo, n *node) { n.Groups, n.Unopened = n.Groups[:1], []uint64{1} }},
		{damagedSegments, degraded, "reprise recover --help", func(_ *api.PartitionInfo, n *node) { n.Groups[1].DamagedBelow, n.Groups[1].LogEnd = new(int64(7)), 9 }},
		{stuckMove, degraded, "free some space", func(p *api.PartitionInfo, n *node) { p.Replicas[2].Adding, n.LowSpace = true, true }},
		{stuckMove, degraded, "drain --node 4", func(p *api.PartitionInfo, _ *node) {
			p.Replicas = append(p.Replicas, &api.ReplicaInfo{Node: 4, Replica: 4, Adding: true})
		}},
	} {
		first, third := confirmMetadata(answeringNode("A", 1, "leader", 2, 1)), answeringNode("A", 3, "follower", 2, 1)
		test.cause(first.known.Topics[0].Partitions[0], third.node)
		v, _ := viewCluster([]*nodeReport{first, answeringNode("A", 2, "follower", 2, 1), third})
		if v.State != test.state || len(v.Failures) != 1 || v.Failures[0].Kind != test.kind || !strings.Contains(strings.Join(v.Problems, "\n"), test.remedy) {
			t.Errorf("%s: the cluster is %s, with %q and %+v", test.kind, v.State, v.Problems, v.Failures)
		}
	}
}

// A node beyond a network partition has old users and ACLs, so it may refuse the operator. It still runs.
func TestNodeThatRefusesIsNotLost(t *testing.T) {
	const password = "a long password"
	c := embed.Run(t, embed.Config{Nodes: 3, SuperUser: "root", Password: password})
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
	line := func(user, command string) []string {
		return append(strings.Fields(command), "--bootstrap", c.Node(1).Address(), "--user", user, "--password-file", file)
	}
	want := func(user, command string, code int, text string) {
		t.Helper()
		if got := call(t.Context(), strings.NewReader(password), line(user, command)...); got.code != code || !strings.Contains(got.stdout+got.says, text) {
			t.Errorf("%s: %s: %+v, want exit code %d and %q", user, command, got, code, text)
		}
	}
	status := line("root", "cluster status --exit-code --json")
	awaitStatus(t, 0, status, `"voters_that_answer": 3`)
	want("root", "topic create single --partitions 3 --replicas 1", 0, "")
	want("root", "user create early", 0, "")
	awaitStatus(t, 0, status)
	c.Cut(c.Node(3))
	awaitStatus(t, exitDegraded, status, `"cut_off": true`, "(no detour)")
	want("root", "user create late", 0, "")
	for _, user := range []string{"early", "late"} {
		want("root", "acl add --operation alter --cluster --principal User:"+user, 0, "")
		want(user, "cluster recover --dry-run", 1, "refuses this client")
	}
	c.Node(1).Kill()
	c.Node(2).Kill()
	folders, _ := filepath.Glob(filepath.Join(c.Data(), "*"))
	got := call(t.Context(), nil, "recover", "--data", folders[0], "--yes", "--user", "early", "--password-file", file)
	if got.code != 1 || !strings.Contains(got.says, "may run") {
		t.Errorf("recover: %+v", got)
	}
}
