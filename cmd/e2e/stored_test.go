package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// All nodes of a cluster are upgraded at once, so the current release opens the data that an earlier
// release stored. Two nodes are stopped by SIGKILL and one by SIGTERM, while clients keep running.
// Topics, records, consumer groups, users, ACLs and producers must all survive. Old records can then
// be compacted.
func TestStoredData(t *testing.T) { withEachEarlier(t, storedData, fourth, latest) }

func storedData(t *testing.T, old *release) {
	setup := processtest.PasswordSetup(t)
	setup.Founder = append(setup.Founder, "--segment-bytes", "65536")
	c := newCluster(t, old, setup)
	fill(c, old)
	fillPrices(c, old)
	c.run(old, "topic", "create", "load", "--partitions", "2")
	l := newLoad(c, "load", 2)
	// The group's generation must survive too. It would rightly go up if the restart outlasted the member's session.
	l.plan.Lease = 5 * processtest.Patience
	l.begin(old)
	l.goesOn()
	before := look(c, old)
	c.restartAll()
	c.awaitLevel(today.level)
	after := look(c, today)
	for name, was := range before {
		if err := compareOldFields(was, after[name]); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	compactPrices(c)
	expectPrices(c, old)
	l.goesOn()
	l.stop()
	c.sameBytes()
}

// fill creates data of every kind that a cluster stores.
func fill(c *cluster, r *release) {
	c.T.Helper()
	c.run(r, "topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=315360000000")
	c.run(r, "topic", "create", "events", "--config", "retention.bytes=300000", "--config", "segment.bytes=32768")
	c.run(r, "topic", "create", "trimmed", "--config", "max.message.bytes=2000000")
	c.run(r, "topic", "create", "gone")
	c.run(r, "topic", "delete", "gone")
	for i, flags := range [][]string{
		{"--topic", "orders", "--partition", "0"}, {"--topic", "orders", "--partition", "1", "--compression", "zstd"},
		{"--topic", "orders", "--key", "a key"}, {"--topic", "events", "--compression", "gzip"}, {"--topic", "trimmed"},
	} {
		var lines strings.Builder
		for line := range 2000 {
			fmt.Fprintf(&lines, "%d/%d %s\n", i, line, strings.Repeat("x", 40*(line%5)))
		}
		c.feed(lines.String(), r, append([]string{"produce"}, flags...)...)
	}
	c.run(r, "topic", "delete-records", "--topic", "trimmed", "--partition", "0", "--before", "700")
	c.feed("rabbit hole\n", r, "user", "create", "alice")
	c.run(r, "acl", "add", "--principal", "User:alice", "--operation", "read,write", "--topic", "orders")
	c.run(r, "acl", "add", "--principal", "User:alice", "--operation", "read", "--group", "billing-", "--prefixed")
	c.run(r, "acl", "add", "--principal", "User:bob", "--operation", "all", "--topic", "trimmed", "--deny")
	c.run(r, "consume", "--topic", "orders", "--group", "billing-1", "--from", "earliest", "--max", "1500")
	c.run(r, "consume", "--topic", "trimmed", "--group", "billing-2", "--from", "earliest", "--max", "10")
}

// look reads the cluster's topics, records, consumer groups, users, ACLs and producers with the
// commands of release r. It returns their decoded JSON output.
func look(c *cluster, r *release) map[string]any {
	c.T.Helper()
	views := map[string]any{}
	for _, command := range []string{
		"topic list", "topic describe orders", "topic describe events", "topic describe trimmed",
		"group list", "group describe billing-1", "group describe billing-2", "user list", "acl list",
		"producer describe --topic orders --partition 0", "producer describe --topic orders --partition 1",
	} {
		var view any
		if err := json.Unmarshal([]byte(c.run(r, append(strings.Fields(command), "--json")...)), &view); err != nil {
			c.T.Errorf("%s: %v", command, err)
		}
		views[command] = view
	}
	var status any
	if err := json.Unmarshal([]byte(c.run(r, "cluster", "status", "--json")), &status); err != nil {
		c.T.Error(err)
	}
	views["fields of cluster status"] = fields(status)
	for _, partition := range []struct {
		topic  string
		number int
	}{{"orders", 0}, {"orders", 1}, {"events", 0}, {"trimmed", 0}} {
		name := fmt.Sprintf("%s/%d", partition.topic, partition.number)
		views[name] = records(c, r, partition.topic, partition.number)
	}
	return views
}

// fields returns the structure of the JSON value v: its field names without their values. Of each
// list, it keeps only the first element.
func fields(v any) any {
	switch v := v.(type) {
	case map[string]any:
		names := map[string]any{}
		for name, value := range v {
			names[name] = fields(value)
		}
		return names
	case []any:
		if len(v) > 0 {
			return []any{fields(v[0])}
		}
		return v
	}
	return nil
}

// records returns all records of a partition in the form of 'consume --format json'.
func records(c *cluster, r *release, topic string, partition int) (list []any) {
	c.T.Helper()
	var v struct {
		Partitions []struct{ Start, End int64 }
	}
	if err := json.Unmarshal([]byte(c.run(r, "topic", "describe", topic, "--json")), &v); err != nil {
		c.T.Fatal(err)
	}
	p := v.Partitions[partition]
	out := c.run(r, "consume", "--topic", topic, "--partition", fmt.Sprint(partition), "--from", fmt.Sprint(p.Start),
		"--max", fmt.Sprint(p.End-p.Start), "--format", "json")
	for line := range strings.Lines(out) {
		var record any
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			c.T.Fatal(err)
		}
		list = append(list, record)
	}
	return list
}

// The values of these fields change by themselves, so the test does not compare them.
var moving = []string{"leader", "idle_ms"}

// compareOldFields compares the old JSON value a with the new value b, and returns an error if they
// differ. The new value may have additional fields.
func compareOldFields(a, b any) error {
	switch a := a.(type) {
	case map[string]any:
		there, _ := b.(map[string]any)
		for name, value := range a {
			if slices.Contains(moving, name) {
				continue
			}
			other, ok := there[name]
			if !ok {
				return fmt.Errorf("%s is gone", name)
			}
			if err := compareOldFields(value, other); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	case []any:
		there, _ := b.([]any)
		if len(a) != len(there) {
			return fmt.Errorf("there are %d instead of %d", len(there), len(a))
		}
		for i := range a {
			if err := compareOldFields(a[i], there[i]); err != nil {
				return fmt.Errorf("%d: %w", i, err)
			}
		}
	default:
		if a != b {
			return fmt.Errorf("it was %v and is %v", a, b)
		}
	}
	return nil
}
