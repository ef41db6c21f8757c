package embed_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/broker/embed"
)

// The registry's topic appears with the first schema. Every node has that schema, also after a restart on other ports.
func TestRegistry(t *testing.T) {
	const schema = `"string"`
	cfg := embed.Config{Data: t.TempDir(), Registry: true}
	c := embed.Run(t, cfg)
	cl := connect(t, c.Bootstrap()...)
	first := registryAt(t, c.Registry())
	if subjects, err := first.Subjects(t.Context()); err != nil || len(subjects) > 0 {
		t.Fatalf("the subjects are %v, %v", subjects, err)
	}
	if m, err := cl.Metadata(t.Context()); err != nil || len(m.GetTopics()) > 0 {
		t.Errorf("before the first schema, the topics are %v, %v", m.GetTopics(), err)
	}
	id, err := first.RegisterSchema(t.Context(), "orders-value", sr.Schema{Schema: schema}, -1, -1)
	if err != nil {
		t.Fatal(err)
	}
	if replicas := describe(t, cl, "_schemas").GetPartitions()[0].GetReplicas(); len(replicas) != 3 {
		t.Errorf("the replicas of the schemas are %v", replicas)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	c = embed.Run(t, cfg)
	before := c.Node(2).Registry()
	c.Node(2).Kill()
	if err := c.Node(2).Start(); err != nil || c.Node(2).Registry() != before {
		t.Fatalf("the registry was at %s, and is at %s: %v", before, c.Node(2).Registry(), err)
	}
	for _, n := range c.Nodes() {
		if got, err := registryAt(t, n.Registry()).SchemaByID(t.Context(), id); err != nil || got.Schema != schema {
			t.Errorf("node %d has the schema %q, %v", n.Number(), got.Schema, err)
		}
	}
}

func registryAt(t *testing.T, url string, options ...sr.ClientOpt) *sr.Client {
	t.Helper()
	registry, err := sr.NewClient(append(options, sr.URLs(url))...)
	if err != nil {
		t.Fatal(err)
	}
	return registry
}

// The registry works with a super user's password, and although nothing answers at the advertised addresses.
func TestRegistryWithUserAndAdvertisedPorts(t *testing.T) {
	c := embed.Run(t, embed.Config{Registry: true, Advertise: "127.0.0.1:1", SuperUser: "admin", Password: "secret"})
	if _, err := registryAt(t, c.Registry()).Subjects(t.Context()); err == nil {
		t.Error("the registry answers a client without a password")
	}
	for _, n := range c.Nodes() {
		registry := registryAt(t, n.Registry(), sr.BasicAuth("admin", "secret"))
		if _, err := registry.RegisterSchema(t.Context(), "orders-value", sr.Schema{Schema: `"string"`}, -1, -1); err != nil {
			t.Errorf("node %d: %v", n.Number(), err)
		}
	}
}
