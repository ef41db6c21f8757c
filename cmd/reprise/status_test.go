package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// While the nodes of a cluster stop one by one, its status shows the nodes that answer, the raft
// groups with a majority, and what still works. The exit code reports the same to scripts.
func TestStatusWithoutMajority(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 3})
	cl, err := client.New(client.Config{Bootstrap: c.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(context.Background())
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 2}); err != nil {
		t.Fatal(err)
	}
	first := []string{"cluster", "status", "--bootstrap", c.Node(1).Address(), "--json"}
	want := func(code, codeOfState int, says ...string) {
		t.Helper()
		awaitStatus(t, codeOfState, append(first, "--exit-code"), says...)
		if got := call(t.Context(), nil, first...); got.code != code {
			t.Errorf("without --exit-code: %+v, want exit code %d", got, code)
		}
	}
	want(0, 0, `"state": "ok"`, `"problems": []`, `"voters_that_answer": 3`)
	c.Node(3).Kill()
	want(0, exitDegraded, `"state": "degraded"`, "1 of 3 nodes do not answer: node 3 at "+c.Node(3).Address(), `"works": "everything"`)
	c.Node(2).Kill()
	want(1, exitNoMajority, `"state": "no majority"`, "2 of 3 nodes do not answer", "the meta group has no majority",
		"no majority in 2 of 2 partitions: t/0, t/1", `"works": "nothing`, `"leader": 0`)
	if got := call(t.Context(), nil, first[:4]...); !strings.Contains(got.stdout, "NO MAJORITY\n- ") || !strings.Contains(got.stdout, "does not answer") {
		t.Errorf("for people: %+v", got)
	}
	if err := c.Node(2).Start(); err != nil {
		t.Fatal(err)
	}
	want(0, exitDegraded, `"state": "degraded"`)
	c.Node(1).Kill()
	got := call(t.Context(), nil, append(first, "--exit-code")...)
	if got.code != exitNoMajority || !strings.Contains(got.says, "no node answers: "+c.Node(1).Address()) {
		t.Errorf("the only node that is asked is dead: %+v", got)
	}
}

// The meta group has no leader. The partition has one, on a node that may have restarted since.
func TestStatusNamesUnconfirmedLeaders(t *testing.T) {
	for unconfirmed, works := range map[bool]string{false: "go on in the 1 of 1 partitions", true: nothingWorks} {
		first := answeringNode("A", 1, "leader", 2, 1)
		first.node.Unconfirmed = unconfirmed
		v, _ := viewCluster([]*nodeReport{first, answeringNode("A", 2, "follower", 2, 1), silentNode("n3")})
		named := strings.Contains(strings.Join(v.Problems, "\n"), "have no lease from the meta group: node 1")
		if named != unconfirmed || !strings.Contains(v.Works, works) {
			t.Errorf("with an unconfirmed leader: %t; the problems are %q, and this works: %s", unconfirmed, v.Problems, v.Works)
		}
	}
}

// The meta group works, but the partition's leader is still copying its log.
func TestStatusNamesALeaderThatIsBehindInMeta(t *testing.T) {
	first := confirmMetadata(answeringNode("A", 1, "leader", 2, 1))
	first.node.Unconfirmed = true
	v, passing := viewCluster([]*nodeReport{first, answeringNode("A", 2, "follower", 2, 1), answeringNode("A", 3, "follower", 2, 1)})
	if v.State != noMajority || v.Works == everythingWorks || !passing {
		t.Errorf("the cluster is %s, with %q, and this works: %s; passing: %t", v.State, v.Problems, v.Works, passing)
	}
}

// The status names the reason why no node answers. If the reason is a wrong flag of the command,
// such as --tls, the exit code differs from the one for an outage.
func TestStatusNamesTheCause(t *testing.T) {
	c := embed.Run(t, embed.Config{})
	address := c.Node(1).Address()
	got := call(t.Context(), nil, "cluster", "status", "--exit-code", "--tls", "--bootstrap", address)
	if got.code != 1 || !strings.Contains(got.says, "it speaks plain text, and TLS was asked for") {
		t.Errorf("TLS against plain text: %+v", got)
	}
	c.Node(1).Kill()
	got = call(t.Context(), nil, "cluster", "status", "--exit-code", "--bootstrap", address)
	if got.code != exitNoMajority || !strings.Contains(got.says, "no node answers: "+address+" (connection refused") {
		t.Errorf("nobody listens: %+v", got)
	}
}

// awaitStatus repeats 'cluster status' until it has the exit code and prints the texts.
func awaitStatus(t *testing.T, code int, args []string, says ...string) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		got, missing := call(t.Context(), nil, args...), ""
		for _, s := range says {
			if !strings.Contains(got.stdout, s) {
				missing = s
			}
		}
		if got.code == code && missing == "" {
			return
		}
		if time.Since(begun) > patience {
			t.Fatalf("%+v, want exit code %d and %q", got, code, missing)
		}
	}
}

// --watch prints again only after a change.
func TestStatusIsWatched(t *testing.T) {
	_, cl, args := oneTopic(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	in, out := io.Pipe()
	root := newRoot()
	root.SetArgs(append([]string{"cluster", "status", "--watch", "--json"}, args...))
	root.SetOut(out)
	done := make(chan error, 1)
	go func() { done <- root.ExecuteContext(ctx) }()
	seen := json.NewDecoder(in)
	topics := func() (names []string) {
		v := clusterView{}
		if err := seen.Decode(&v); err != nil {
			t.Fatal(err)
		}
		for _, p := range v.Partitions {
			names = append(names, p.Topic)
		}
		return names
	}
	if got := topics(); fmt.Sprint(got) != "[t]" {
		t.Errorf("it begins with the topics %v", got)
	}
	if err := cl.CreateTopic(ctx, "u", client.TopicOptions{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	if got := topics(); fmt.Sprint(got) != "[t u]" {
		t.Errorf("it goes on with the topics %v", got)
	}
	stop()
	// Drain the pipe, because the command may be blocked in a write.
	go func() { _, _ = io.Copy(io.Discard, in) }()
	if err := <-done; err != nil {
		t.Errorf("stopped, it says %v", err)
	}
}

// answeringNode makes the answer of a node for these tests. The node's cluster has one topic, and
// its only partition is on nodes 1 to 3.
func answeringNode(cluster string, node uint64, role string, term, leader uint64) *nodeReport {
	group := func(id uint64) *api.GroupStatus {
		return &api.GroupStatus{Group: id, Replica: node, Role: role, Term: term, LeaderReplica: leader, Voters: []uint64{1, 2, 3}, Applied: term, FirstIndex: 1}
	}
	m := &api.MetadataResponse{ClusterId: cluster, Topics: []*api.TopicInfo{{Name: "t", Partitions: []*api.PartitionInfo{{Group: 1}}}}}
	for id := range uint64(3) {
		m.Nodes = append(m.Nodes, &api.NodeInfo{Id: id + 1, Address: fmt.Sprint("n", id+1), MetaVoter: true})
		m.Topics[0].Partitions[0].Replicas = append(m.Topics[0].Partitions[0].Replicas, &api.ReplicaInfo{Node: id + 1, Replica: id + 1})
	}
	return &nodeReport{address: fmt.Sprint("n", node), known: m, node: &api.DescribeNodeResponse{
		NodeId: node, ClusterId: cluster, Version: "v", Groups: []*api.GroupStatus{group(0), group(1)},
	}}
}

func silentNode(address string) *nodeReport {
	return &nodeReport{address: address, err: api.Errorf(api.Code_DISCONNECTED, "broken")}
}

func confirmMetadata(t *nodeReport) *nodeReport {
	t.confirmed = t.known
	return t
}

// viewCluster derives the right leader and health from the nodes' reports, even if a node is
// silent, has an outdated view, or belongs to another cluster.
func TestViewCluster(t *testing.T) {
	founder := &nodeReport{address: "n1", node: &api.DescribeNodeResponse{NodeId: 1, ClusterId: "B"}}
	founder.known = &api.MetadataResponse{ClusterId: "B", Nodes: []*api.NodeInfo{{Id: 1, Address: "n1"}}}
	founder.confirmed = founder.known
	moved := answeringNode("A", 2, "follower", 5, 1)
	moved.address = "elsewhere"
	for _, c := range []struct {
		what            string
		heard           []*nodeReport
		meta, partition health
		leader          uint64
		says            string
	}{
		{"all is well", []*nodeReport{confirmMetadata(answeringNode("A", 1, "leader", 5, 1)), answeringNode("A", 2, "follower", 5, 1), answeringNode("A", 3, "follower", 5, 1)}, healthy, healthy, 1, ""},
		{"an old leader is still there", []*nodeReport{answeringNode("A", 1, "leader", 4, 1), confirmMetadata(answeringNode("A", 2, "leader", 5, 2)), answeringNode("A", 3, "follower", 5, 2)}, healthy, healthy, 2, ""},
		{"a leader that has lost the others", []*nodeReport{answeringNode("A", 1, "leader", 5, 1), silentNode("n2"), silentNode("n3")}, noMajority, noMajority, 0, "2 of 3 nodes do not answer"},
		{"a leader that only it can reach", []*nodeReport{confirmMetadata(answeringNode("A", 1, "leader", 5, 1)), silentNode("n2"), silentNode("n3")}, degraded, degraded, 1, "2 of 3 nodes do not answer"},
		{"an election", []*nodeReport{answeringNode("A", 1, "candidate", 6, 0), answeringNode("A", 2, "follower", 5, 3), silentNode("n3")}, noLeader, noLeader, 0, "it elects one"},
		{"followers of a leader that denies it", []*nodeReport{answeringNode("A", 1, "follower", 5, 2), answeringNode("A", 2, "follower", 5, 1), silentNode("n3")}, noLeader, noLeader, 0, "node 3 at n3"},
		{"a learner alone", []*nodeReport{silentNode("n1"), silentNode("n2"), answeringNode("A", 3, "learner", 5, 1)}, noMajority, noMajority, 0, "no majority"},
		{"a founder that lost its disk", []*nodeReport{founder, confirmMetadata(answeringNode("A", 2, "leader", 5, 2)), answeringNode("A", 3, "follower", 5, 2)}, degraded, degraded, 2, "at n1 answers a node of another cluster, B"},
		{"a founder and one other", []*nodeReport{founder, answeringNode("A", 2, "follower", 5, 0), silentNode("n3")}, noMajority, noMajority, 0, "node 1 at n1 (a node of another cluster answers there)"},
		{"a node elsewhere", []*nodeReport{confirmMetadata(answeringNode("A", 1, "leader", 5, 1)), moved, silentNode("n2"), answeringNode("A", 3, "follower", 5, 1)}, healthy, healthy, 1, ""},
	} {
		v, _ := viewCluster(c.heard)
		p := v.Partitions[0]
		if v.Cluster != "A" || v.Meta.State != c.meta || p.State != c.partition || p.Leader != c.leader || !strings.Contains(strings.Join(v.Problems, "\n"), c.says) {
			t.Errorf("%s: %+v", c.what, v)
		}
		if len(v.Nodes) != 3 {
			t.Errorf("%s: the members are %+v", c.what, v.Nodes)
		}
	}
}

// electingNodes is a cluster whose node 3 is silent. The other two have no leader before a given time.
type electingNodes struct{ until time.Time }

func (electingNodes) close() {}

func (e electingNodes) ask(ctx context.Context, to string, q *api.Request) (*api.Response, *api.Error) {
	id := map[string]uint64{"n1": 1, "n2": 2}[to]
	electing := time.Now().Before(e.until)
	report := answeringNode("A", id, "follower", 6, 1)
	switch {
	case id == 0:
		<-ctx.Done()
		return nil, api.Errorf(api.Code_TIMED_OUT, "silent")
	case electing && q.GetMetadata().GetLinearizable():
		return nil, api.Errorf(api.Code_META_UNAVAILABLE, "no leader")
	case electing:
		report = answeringNode("A", id, "candidate", 6, 0)
	case id == 1:
		report = answeringNode("A", id, "leader", 6, 1)
	}
	if q.GetMetadata() != nil {
		return api.NewResponse(report.known), nil
	}
	return api.NewResponse(report.node), nil
}

// An election beside a silent node is no lost majority, unless it does not end.
func TestStatusWaitsForAnElection(t *testing.T) {
	for lasts, want := range map[time.Duration]health{time.Second: degraded, time.Minute: noMajority} {
		synctest.Test(t, func(t *testing.T) {
			s := &survey{inquiry: electingNodes{time.Now().Add(lasts)}, bootstrap: []string{"n1"}, timeout: surveyTime}
			v, err := s.view(t.Context())
			if err != nil || v.State != want {
				t.Errorf("with an election of %v the status is %+v, %v; want %q", lasts, v, err, want)
			}
		})
	}
}

// If disks are nearly full, the status says so, and says whether new records are refused.
func TestStatusOfFullDisks(t *testing.T) {
	for _, c := range []struct {
		low     []int
		refuses bool
	}{{nil, false}, {[]int{2}, false}, {[]int{1}, true}, {[]int{2, 3}, true}} {
		heard := []*nodeReport{confirmMetadata(answeringNode("A", 1, "leader", 5, 1)), answeringNode("A", 2, "follower", 5, 1), answeringNode("A", 3, "follower", 5, 1)}
		for _, node := range c.low {
			heard[node-1].node.LowSpace = true
		}
		v, _ := viewCluster(heard)
		problems := strings.Join(v.Problems, "\n")
		if (v.State == healthy) != (c.low == nil) || strings.Contains(problems, "nearly full") != (c.low != nil) ||
			strings.Contains(problems, "refused for want of room in 1 of 1 partitions: t/0") != c.refuses || (v.Works == everythingWorks) == c.refuses {
			t.Errorf("without room on the nodes %v: %+v", c.low, v)
		}
	}
}
