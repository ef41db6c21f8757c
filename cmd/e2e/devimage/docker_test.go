// Package devimage_test tests the development image under a real Docker engine. 'make dev-image-test' runs it.
package devimage_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var image = flag.String("image", "", "the name of the development image, which the Docker engine must have")

// patience allows for an engine on an emulated machine.
const patience = 4 * time.Minute

func needImage(t *testing.T) {
	if *image == "" {
		t.Skip("this test needs Docker; run 'make dev-image dev-image-test'")
	}
}

// attempt runs a command, and returns its output and its errors as one text.
func attempt(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	command := exec.CommandContext(ctx, name, args...)
	command.Env = append(os.Environ(), "IMAGE="+*image)
	out, err := command.CombinedOutput()
	return string(out), err
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := attempt(name, args...)
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return out
}

func wantIn(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Fatalf("want %q in:\n%s", part, text)
	}
}

// await repeats a check until it passes.
func await(t *testing.T, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// project is a running Compose file.
type project struct {
	t    *testing.T
	args []string
}

// up starts a file of testdata, and waits for its health checks.
func up(t *testing.T, name string) project {
	needImage(t)
	p := project{t, []string{"compose", "--file", "testdata/" + name + ".yaml", "--project-name", fmt.Sprint("reprise-", name, "-", os.Getpid())}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.do("logs"))
		}
		p.do("down", "--volumes", "--remove-orphans")
	})
	p.do("up", "--wait", "--pull", "never")
	return p
}

func (p project) do(args ...string) string {
	p.t.Helper()
	return run(p.t, "docker", slices.Concat(p.args, args)...)
}

// dialEngine connects to a published port. The files advertise localhost, which means the engine's machine.
func dialEngine(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if host != "localhost" {
		return nil, fmt.Errorf("a client outside the containers was sent to %s", address)
	}
	engine, err := url.Parse(os.Getenv("DOCKER_HOST"))
	if err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(cmp.Or(engine.Hostname(), host), port))
}

// connect returns a client, which the caller closes, and a context for it.
func connect(t *testing.T, bootstrap string, options ...kgo.Opt) (context.Context, *kgo.Client) {
	t.Helper()
	options = append(options, kgo.SeedBrokers(bootstrap), kgo.Dialer(dialEngine), kgo.MetadataMinAge(time.Second))
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx, client
}

// produce writes values to the topic orders.
func produce(t *testing.T, bootstrap string, values ...string) {
	t.Helper()
	ctx, client := connect(t, bootstrap, kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer client.Close()
	for _, value := range values {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatalf("produce %s: %v", value, err)
		}
	}
}

// wantConsumed reads the topic orders in a new consumer group. The values must be sorted.
func wantConsumed(t *testing.T, bootstrap string, values ...string) {
	t.Helper()
	ctx, client := connect(t, bootstrap, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup(fmt.Sprint("readers-", time.Now().UnixNano())))
	defer client.Close()
	var got []string
	for len(got) < len(values) && ctx.Err() == nil {
		for record := range client.PollFetches(ctx).RecordsAll() {
			got = append(got, string(record.Value))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, values) {
		t.Fatalf("consumed %q, want %q", got, values)
	}
}

// wantCluster checks the brokers that a client is told, as ID@HOST:PORT, and the shape of the topic orders.
func wantCluster(t *testing.T, bootstrap string, brokers []string, partitions, replicas int) {
	t.Helper()
	ctx, client := connect(t, bootstrap)
	defer client.Close()
	m, err := kadm.NewClient(client).Metadata(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range m.Brokers {
		got = append(got, fmt.Sprintf("%d@%s:%d", b.NodeID, b.Host, b.Port))
	}
	if !slices.Equal(got, brokers) {
		t.Errorf("the brokers are %q, want %q", got, brokers)
	}
	orders := m.Topics["orders"].Partitions
	if len(orders) != partitions || orders.NumReplicas() != replicas {
		t.Errorf("the topic has %d partitions with %d replicas, want %d with %d", len(orders), orders.NumReplicas(), partitions, replicas)
	}
}
