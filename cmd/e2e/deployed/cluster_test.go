//go:build linux

package deployed_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	nodes = 3
	// topic has records from before each change, besides those of verify.
	topic      = "orders"
	partitions = 3
)

// cluster is a deployed cluster as its clients on the host see it.
type cluster struct {
	// addresses are those of the nodes, in the order of their machines or pods.
	addresses []string
	// login has the flags for TLS and authentication.
	login []string
	// load has the flags for the clients of verify.
	load []string
	// records are the acknowledged values in the topic.
	records []string
}

// command returns a command of today's release that connects to the cluster.
func (c *cluster) command(program string, args ...string) []string {
	connection := []string{"--bootstrap", strings.Join(c.addresses, ",")}
	return slices.Concat([]string{today.unpacked("usr/bin/" + program)}, args, connection, c.login)
}

// createTopic asks for the default number of replicas.
func (c *cluster) createTopic(t *testing.T) {
	t.Helper()
	run(t, c.command("reprise", "topic", "create", topic, "--partitions", fmt.Sprint(partitions), "--timeout", "2m")...)
	c.produce(t)
}

// produce writes new records to each partition of the topic.
func (c *cluster) produce(t *testing.T) {
	t.Helper()
	for partition := range partitions {
		var values []string
		for i := range 100 {
			values = append(values, fmt.Sprintf("order-%06d", len(c.records)+i))
		}
		command := c.command("reprise", "produce", "--topic", topic, "--partition", fmt.Sprint(partition), "--timeout", "2m")
		feed(t, strings.Join(values, "\n"), command...)
		c.records = append(c.records, values...)
	}
}

// wantRecords checks that the topic has each acknowledged record once.
func (c *cluster) wantRecords(t *testing.T) {
	t.Helper()
	got := strings.Fields(run(t, c.command("reprise", "consume", "--topic", topic, "--until-end", "--timeout", "2m")...))
	slices.Sort(got)
	if !slices.Equal(got, c.records) {
		t.Fatalf("the topic has %d records, which differ from the %d acknowledged ones:\n%s", len(got), len(c.records), got)
	}
}

// status is a part of what 'reprise cluster status --json' prints.
type status struct {
	Cluster  string
	State    string
	Problems []string
	Level    api.Level
	Meta     struct{ State string } `json:"meta_group"`
	Nodes    []struct {
		ID               int
		Address, Version string
		Answers          bool
	}
	Partitions []struct {
		Topic, State string
		Replicas     []struct{ Node int }
	}
}

func (c *cluster) status() (status, error) {
	var s status
	// The command fails without a majority, but still prints the status.
	output, err := attempt("", c.command("reprise", "cluster", "status", "--json")...)
	if output == "" {
		return s, err
	}
	return s, json.Unmarshal([]byte(output), &s)
}

// idAt returns the id of the node that answers at an address, or 0.
func (s status) idAt(address string) int {
	for _, n := range s.Nodes {
		if n.Address == address && n.Answers {
			return n.ID
		}
	}
	return 0
}

// awaitWhole waits until all is well with exactly three nodes, and each partition has three replicas.
func (c *cluster) awaitWhole(t *testing.T) (s status) {
	t.Helper()
	await(t, "a healthy cluster", func() (err error) {
		s, err = c.status()
		if err == nil && (s.State != "ok" || len(s.Nodes) != nodes) {
			return fmt.Errorf("its state is %q, with %d nodes: %q", s.State, len(s.Nodes), s.Problems)
		}
		return err
	})
	for _, p := range s.Partitions {
		if len(p.Replicas) != nodes {
			t.Fatalf("all is well, but a partition of %s has %d replicas", p.Topic, len(p.Replicas))
		}
	}
	return s
}

// wantRelease checks that the cluster is whole, and that all nodes run a release.
func (c *cluster) wantRelease(t *testing.T, r release) {
	t.Helper()
	// The package's version ends in its revision.
	want := strings.TrimSuffix(r.version(t), "-1")
	for _, n := range c.awaitWhole(t).Nodes {
		if n.Version != want {
			t.Fatalf("node %d has the version %s, want %s", n.ID, n.Version, want)
		}
	}
	if r != today {
		return
	}
	await(t, "the highest cluster level", func() error {
		s, err := c.status()
		if err == nil && s.Level != api.HighestLevel {
			return fmt.Errorf("the level is %d", s.Level)
		}
		return err
	})
}

// wantOneDown checks that a node is down, and that each partition still takes records and has all earlier ones.
func (c *cluster) wantOneDown(t *testing.T, node int) {
	t.Helper()
	c.produce(t)
	c.wantRecords(t)
	s, err := c.status()
	must(t, err)
	if s.idAt(c.addresses[node]) != 0 {
		t.Fatalf("%s should be down, but it answers", c.addresses[node])
	}
}

// wantReplaced checks that a new node has taken the place of one that was there before.
func (c *cluster) wantReplaced(t *testing.T, node int, before status) {
	t.Helper()
	address := c.addresses[node]
	if id := c.awaitWhole(t).idAt(address); id == before.idAt(address) {
		t.Fatalf("%s still is node %d, so it has not lost its data", address, id)
	}
}

// heldFault makes the test's work a fault of verify, which ends its load only when all faults are undone.
const heldFault = `
timeout: 1h
no-wait: true
faults:
  - name: %s
    for: 1h
    do: touch begun
    undo: until [ -e ended ]; do sleep 1; done
`

var counts = regexp.MustCompile(`\d+ operations, \d+ of them acknowledged, \d+ records read`)

// verify does some work under the clients of 'reprise-sim verify', and watches the majorities meanwhile.
func (c *cluster) verify(t *testing.T, name string, work func()) {
	t.Helper()
	faults := write(t, "faults.yaml", fmt.Sprintf(heldFault, name))
	command := c.command("reprise-sim", "verify", "--faults", faults, "--for", "10s", "--promise", "linearizable",
		"--partitions", fmt.Sprint(partitions), "--replicas", fmt.Sprint(nodes), "--timeout", "3m", "--out", inTest(t, "verify"))
	verify := start(t, "verify", append(command, c.load...)...)
	await(t, "the load", func() error {
		_, err := os.Stat(inTest(t, "begun"))
		return err
	}, verify)

	step(t, "verify has begun")
	stopWatching := c.watchMajorities(t)
	work()
	stopWatching()

	step(t, "verify reads all records again")
	write(t, "ended", "")
	<-verify.ended
	if verify.err != nil {
		t.Fatalf("verify: %v\n%s", verify.err, verify.printed())
	}
	step(t, "verify has passed with %s; its report is %s", counts.FindString(verify.printed()), verify.log)
	c.wantRecords(t)
}

// watchMajorities follows the status, which the command checks every second. The test fails if a partition or the
// meta group ever has no majority.
func (c *cluster) watchMajorities(t *testing.T) (stop func()) {
	watcher := start(t, "status", c.command("reprise", "cluster", "status", "--watch", "--json")...)
	await(t, "the first status", func() error { return json.NewDecoder(strings.NewReader(watcher.printed())).Decode(new(status)) }, watcher)
	return func() {
		must(t, watcher.interrupt())
		seen := map[string]int{}
		for states := json.NewDecoder(strings.NewReader(watcher.printed())); states.More(); {
			var s status
			must(t, states.Decode(&s))
			seen[s.State]++
			if !s.hasMajorities() {
				t.Errorf("the cluster was in the state %q: %q", s.State, s.Problems)
			}
		}
		step(t, "the cluster was in these states: %v", seen)
		if seen["degraded"] == 0 {
			t.Error("the watcher has never seen that a node was down")
		}
	}
}

// hasMajorities reports whether each partition and the meta group have a majority. The state of the whole cluster does
// not tell, because it is "no majority" during an election too.
func (s status) hasMajorities() bool {
	states := []string{s.Meta.State}
	for _, p := range s.Partitions {
		states = append(states, p.State)
	}
	if slices.Contains(states, "no majority") || strings.Contains(strings.Join(s.Problems, "\n"), "no majority") {
		return false
	}
	return s.State == "ok" || s.State == "degraded" || slices.Contains(states, "no leader")
}

func TestElectionIsNoLostMajority(t *testing.T) {
	const electing = `{"state": "no majority", "meta_group": {"state": "ok"}, "partitions": [{"state": "no leader"}`
	for text, want := range map[string]bool{
		electing + `]}`: true,
		electing + `, {"state": "no majority"}]}`:                       false,
		electing + `], "problems": ["no majority with working disks"]}`: false,
		electing + `], "meta_group": {"state": "no majority"}}`:         false,
		`{"state": "no majority", "problems": ["no node answers"]}`:     false,
	} {
		var s status
		must(t, json.Unmarshal([]byte(text), &s))
		if s.hasMajorities() != want {
			t.Errorf("hasMajorities of %s is not %v", text, want)
		}
	}
}
