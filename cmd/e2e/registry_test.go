package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const schemasTopic = "_schemas"

// franz-go's clients register schemas at all three nodes at once, while the leader of _schemas is killed and
// comes back. The schemas then go through a backup into a new cluster.
func TestSchemasSurviveAKillAndARestore(t *testing.T) {
	t.Parallel()
	c, book := processtest.NewCluster(t, 3, processtest.Setup{Registry: true}), &schemaBook{t: t}
	var stop atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop.Store(true)
	for writer := range 6 {
		cl := newRegistryClient(t, c.RegistryURLs(writer%3)...)
		writers.Go(func() {
			for number := 1; !stop.Load() && !t.Failed(); number++ {
				book.register(cl, fmt.Sprintf("topic%d-value", writer), numberedSchema(writer, number))
			}
		})
	}
	book.awaitMore(c, 30)
	leader := c.Leader(schemasTopic)
	leader.Process.Kill()
	book.awaitMore(c, 60)
	c.Serve(leader)
	c.AwaitCaughtUp(leader)
	book.awaitMore(c, 30)
	stop.Store(true)
	writers.Wait()
	for _, url := range c.RegistryURLs(0) {
		book.wantAllAt(url)
	}

	// Records may still bear the id of a schema that was deleted for good, so no other schema may get it.
	cl := newRegistryClient(t, c.RegistryURLs(0)...)
	highest, err := cl.CreateSchema(t.Context(), "gone-value", sr.Schema{Schema: `"long"`})
	book.must(err)
	for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
		_, err := cl.DeleteSubject(t.Context(), "gone-value", how)
		book.must(err)
	}
	folder := filepath.Join(t.TempDir(), "backup")
	c.Command("backup", folder)

	// Consumers can still decode when the topic has lost its majority.
	c.Nodes[1].Process.Kill()
	c.Nodes[2].Process.Kill()
	if got, err := cl.SchemaByID(t.Context(), book.acked[0].ID); err != nil || got.Schema != book.acked[0].Schema.Schema {
		t.Errorf("the last node answers %+v, %v", got, err)
	}

	restored := processtest.NewCluster(t, 1, processtest.Setup{Registry: true})
	cl = newRegistryClient(t, restored.RegistryURLs(0)...)
	// A look at the empty registry must not get in the way of the restore.
	if subjects, err := cl.Subjects(t.Context()); err != nil || len(subjects) > 0 {
		t.Fatalf("a new cluster has the subjects %q, %v", subjects, err)
	}
	restored.Command("restore", folder)
	book.wantAllAt(restored.RegistryURLs(0)[0])
	next, err := cl.CreateSchema(t.Context(), "new-value", sr.Schema{Schema: `"string"`})
	if err != nil || next.ID != highest.ID+1 {
		t.Errorf("after the id %d and a restore comes %d, %v", highest.ID, next.ID, err)
	}
}

// A node of an earlier release cannot append on a condition. While it leads _schemas, the registry is read-only.
func TestRegistryBesideAnEarlierRelease(t *testing.T) {
	t.Parallel()
	need(t, fourth)
	c, book := newCluster(t, fourth, processtest.Setup{}), &schemaBook{t: t}
	old := c.Nodes[2]
	for _, n := range c.Nodes[:2] {
		n.Registry = processtest.FreeAddress(t)
		c.replace(n, today, syscall.SIGTERM)
	}
	lead := func(n *processtest.Node) {
		c.Await("the election", func() error {
			if leader := c.Leader(schemasTopic); leader != n {
				return errors.Join(fmt.Errorf("%v leads", leader), c.Client.ElectLeader(t.Context(), schemasTopic, 0, n.ID))
			}
			return nil
		})
	}
	c.run(today, "topic", "create", schemasTopic, "--config", "cleanup.policy=compact")
	cl := newRegistryClient(t, c.RegistryURLs(0)[:2]...)
	lead(c.Nodes[1])
	book.register(cl, "orders-value", numberedSchema(0, 1))

	lead(old)
	book.wantAllAt(c.RegistryURLs(0)[0])
	_, err := cl.CreateSchema(t.Context(), "orders-value", numberedSchema(0, 2))
	refusal, _ := errors.AsType[*sr.ResponseError](err)
	if refusal == nil || refusal.StatusCode < http.StatusInternalServerError || !strings.Contains(refusal.Message, "upgrade") {
		t.Errorf("with the leader %v, a new schema gets %v", old, err)
	}

	old.Registry = processtest.FreeAddress(t)
	c.replace(old, today, syscall.SIGTERM)
	book.register(cl, "orders-value", numberedSchema(0, 2))
	book.wantAllAt(c.RegistryURLs(2)[0])
}

// numberedSchema returns a schema of its own for each writer and number. Writers take turns at the formats, and
// each schema is compatible with the writer's previous one.
func numberedSchema(writer, number int) sr.Schema {
	switch writer % 3 {
	case 0:
		const text = `{"type":"record","name":"Order%d","fields":[{"name":"note%d","type":"int","default":0}]}`
		return sr.Schema{Type: sr.TypeAvro, Schema: fmt.Sprintf(text, writer, number)}
	case 1:
		const text = "syntax = \"proto3\";\nmessage Order%d { int32 note%d = %[2]d; }\n"
		return sr.Schema{Type: sr.TypeProtobuf, Schema: fmt.Sprintf(text, writer, number)}
	}
	return sr.Schema{Type: sr.TypeJSON, Schema: fmt.Sprintf(`{"title":"Order%d","type":"integer","maximum":%d}`, writer, number)}
}

func newRegistryClient(t *testing.T, urls ...string) *sr.Client {
	t.Helper()
	cl, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(&http.Client{Timeout: processtest.Patience}))
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// schemaBook has the schemas that a registry has acknowledged.
type schemaBook struct {
	t     *testing.T
	mu    sync.Mutex
	acked []sr.SubjectSchema
}

// register does not retry, because the client moves on to the next URL, and a node waits for the next leader.
func (b *schemaBook) register(cl *sr.Client, subject string, schema sr.Schema) {
	got, err := cl.CreateSchema(b.t.Context(), subject, schema)
	if err != nil {
		b.t.Errorf("%s: %v", subject, err)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked = append(b.acked, sr.SubjectSchema{Subject: subject, Version: got.Version, ID: got.ID, Schema: schema})
}

func (b *schemaBook) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.acked)
}

func (b *schemaBook) awaitMore(c *processtest.Cluster, more int) {
	b.t.Helper()
	want := b.count() + more
	c.Await("further schemas", func() error {
		if b.t.Failed() {
			b.t.FailNow()
		}
		if got := b.count(); got < want {
			return fmt.Errorf("%d of %d are acknowledged", got, want)
		}
		return nil
	})
}

// wantAllAt checks that one node has each schema under its id and its version, and no further schema. All
// schemas differ, so an id that was given twice fails the check.
func (b *schemaBook) wantAllAt(url string) {
	b.t.Helper()
	cl := newRegistryClient(b.t, url)
	for _, want := range b.acked {
		byID, err := cl.SchemaByID(b.t.Context(), want.ID)
		b.must(err)
		byVersion, err := cl.SchemaByVersion(b.t.Context(), want.Subject, want.Version)
		b.must(err)
		if !reflect.DeepEqual(byID, want.Schema) || byVersion.ID != want.ID {
			b.t.Fatalf("%s has %+v by id and %+v by version, want %+v", url, byID, byVersion, want)
		}
	}
	all, err := cl.AllSchemas(b.t.Context())
	if err != nil || len(all) != len(b.acked) {
		b.t.Errorf("%s has %d schemas, %v; want %d", url, len(all), err, len(b.acked))
	}
}

func (b *schemaBook) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}
