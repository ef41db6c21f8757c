//go:build linux

package main_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Three nodes go from plain text to TLS with logins, by the commands and settings in the guide. Clients of both
// protocols write all the time.
func TestRealSecuringARunningCluster(t *testing.T) {
	t.Parallel()
	commands, settings := stepsOfTheGuide(t)
	s := &securing{Cluster: processtest.NewCluster(t, 3, processtest.Setup{Registry: true})}
	s.writeSecrets()
	s.Command("topic", "create", "orders", "--partitions", fmt.Sprint(ordersPartitions))
	plain := visitor{}
	shop := visitor{files: rpc.TLS{CA: s.file("ca.pem")}, user: "shop", password: "hush"}
	s.startWriters("plain", plain)

	for _, command := range commands { // step 1
		cmd := s.CommandOf(reprise, strings.Fields(command)[1:]...)
		cmd.Dir = s.Folder
		processtest.Must(t, cmd, "")
	}

	s.roll(settings[0]) // step 2

	// Step 3.
	s.wantRegistry(plain, http.StatusOK)
	s.wantRegistry(shop, http.StatusOK)
	const noPlainText = "\nreprise_plaintext_connections{listener=\"1\"} 0\n"
	s.Await("a count of the connections in plain text", func() error {
		if processtest.Probe(s.monitors[0], "/metrics", noPlainText) == nil {
			return errors.New("there is none")
		}
		return processtest.Probe(s.monitors[0], "/metrics", "\nreprise_plaintext_connections{")
	})
	before := s.writers
	s.writers = nil
	s.startWriters("secure", shop)
	for _, w := range before {
		w.stop()
	}
	must(t, s.Client.Close(t.Context()))
	for _, monitor := range s.monitors {
		s.Await("the end of plain text, also between nodes", func() error { return processtest.Probe(monitor, "/metrics", noPlainText) })
	}

	s.Setup.Command = []string{"--tls-ca", s.file("ca.pem"), "--user", "admin", "--password-file", s.file("admin.password")}
	s.roll(settings[1]) // step 4

	for _, w := range s.writers {
		w.stop()
	}
	s.wantStored(shop, append(before, s.writers...))
	s.wantRegistry(shop, http.StatusOK)
	s.wantRegistry(plain, http.StatusBadRequest)
	s.wantRegistry(visitor{files: shop.files}, http.StatusUnauthorized)
	for _, n := range s.Nodes {
		for _, stranger := range []visitor{plain, {files: shop.files}, {user: "shop", password: "hush"}} {
			stranger.wantToSee(t, n.Address, nothing)
			if stranger.passesAsNode(t, n.Address) {
				t.Errorf("%v takes %+v for a node", n, stranger)
			}
		}
	}
}

// stepsOfTheGuide returns the commands of the guide's first step, and the settings for its two rolling restarts.
func stepsOfTheGuide(t *testing.T) (commands, settings []string) {
	page, err := os.ReadFile("../../docs/guides/security.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Secure a running cluster\n")
	section, _, _ = strings.Cut(section, "\n## ")
	commands = regexp.MustCompile(`(?m)^ {7}reprise .*`).FindAllString(section, -1)
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?) *```").FindAllStringSubmatch(section, -1) {
		settings = append(settings, block[1])
	}
	if len(commands) == 0 || len(settings) != 2 {
		t.Fatalf("the guide has the commands %q and the settings %q", commands, settings)
	}
	return commands, settings
}

const ordersPartitions = 3

// securing is a cluster on its way to TLS and logins.
type securing struct {
	*processtest.Cluster
	// monitors has the address of each node's metrics, once it has restarted.
	monitors [3]string
	writers  []*steadyWriter
}

func (s *securing) file(name string) string { return filepath.Join(s.Folder, name) }

func (s *securing) writeSecrets() {
	authority, err := tlstest.New(s.Folder)
	must(s.T, err)
	_, err = authority.Issue("node")
	must(s.T, err)
	for _, name := range []string{"peer.secret", "admin.password", "shop.password"} {
		must(s.T, os.WriteFile(s.file(name), []byte("hush\n"), 0o600))
	}
}

// roll restarts each node in turn with some settings. In each mix of nodes, every writer has to make progress.
func (s *securing) roll(settings string) {
	must(s.T, os.WriteFile(s.file("reprise.yaml"), []byte(settings), 0o600))
	for i, n := range s.Nodes {
		if code := n.Process.Terminate(); code != 0 {
			s.T.Fatalf("%v exits with %d", n, code)
		}
		s.monitors[i] = processtest.FreeAddress(s.T)
		serve := reprise.Command(s.T, "serve", "--config", "reprise.yaml", "--data", n.Data, "--listen", n.Address,
			"--schema-registry", n.Registry, "--monitor", s.monitors[i])
		serve.Dir = s.Folder
		n.Process = processtest.Launch(s.T, n.Data+".log", serve)
		s.Await("a healthy cluster", func() error {
			if out := s.Attempt("cluster", "status", "--exit-code"); out.Code != 0 {
				return errors.New(out.Output + out.Errors)
			}
			return nil
		})
		s.awaitWrites()
	}
}

func (s *securing) awaitWrites() {
	for _, w := range s.writers {
		want := len(w.acknowledged()) + 2*ordersPartitions
		s.Await("writes of "+w.name, func() error {
			if len(w.acknowledged()) < want {
				return errors.New("there are too few")
			}
			return nil
		})
	}
}

// startWriters starts a writer for each protocol.
func (s *securing) startWriters(name string, v visitor) {
	own := v.ownClient(s.T, s.Addresses()...)
	kafka := v.kafkaClient(s.T, kgo.SeedBrokers(s.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond))
	byGRPC := func(ctx context.Context, partition int32, value []byte) error {
		_, err := own.Produce(ctx, "orders", partition, client.Record{Value: value})
		return err
	}
	byKafka := func(ctx context.Context, partition int32, value []byte) error {
		return kafka.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: partition, Value: value}).FirstErr()
	}
	s.writers = append(s.writers,
		startSteadyWriter(s.T, name+" gRPC", byGRPC, func() { _ = own.Close(context.Background()) }),
		startSteadyWriter(s.T, name+" Kafka", byKafka, kafka.Close))
	s.awaitWrites()
}

// wantStored checks that the topic has each acknowledged record once, and no other.
func (s *securing) wantStored(reader visitor, writers []*steadyWriter) {
	c := reader.ownClient(s.T, s.Addresses()...)
	stored := make(map[string]int)
	for partition := range ordersPartitions {
		for _, m := range processtest.Messages(s.T, c, "orders", partition) {
			stored[string(m.Value)]++
		}
	}
	s.T.Logf("the topic has %d records", len(stored))
	for _, w := range writers {
		for _, value := range w.acknowledged() {
			if stored[value] != 1 {
				s.T.Errorf("the record %q is stored %d times", value, stored[value])
			}
			delete(stored, value)
		}
	}
	if len(stored) > 0 {
		s.T.Errorf("records that nobody has acknowledged: %v", stored)
	}
}

func (s *securing) wantRegistry(v visitor, status int) {
	s.T.Helper()
	s.Await(fmt.Sprintf("the registry's status %d for %+v", status, v), func() error { return v.askRegistry(s.T, s.Nodes[0].Registry, status) })
}

// askRegistry returns an error unless the list of subjects comes with a status.
func (v visitor) askRegistry(t *testing.T, address string, status int) error {
	scheme := "http"
	var config *tls.Config
	if v.files.Given() {
		scheme = "https"
		config = v.tlsConfig(t)
	}
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+"://"+address+"/subjects", nil)
	must(t, err)
	if v.user != "" {
		q.SetBasicAuth(v.user, v.password)
	}
	web := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	r, err := web.Do(q)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != status {
		return errors.New(r.Status)
	}
	return nil
}

// steadyWriter writes one record after another, to each partition in turn. A failed write fails the test.
type steadyWriter struct {
	name string
	// stop waits for the last write, and closes the client.
	stop func()

	mu     sync.Mutex
	values []string
}

func startSteadyWriter(t *testing.T, name string, write func(context.Context, int32, []byte) error, closeClient func()) *steadyWriter {
	running, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	w := &steadyWriter{name: name}
	w.stop = sync.OnceFunc(func() {
		cancel()
		done.Wait()
		closeClient()
	})
	t.Cleanup(w.stop)
	done.Go(func() {
		for i := int32(0); running.Err() == nil; i++ {
			value := fmt.Sprint(name, " ", i)
			ctx, cancel := context.WithTimeout(context.Background(), processtest.Patience)
			err := write(ctx, i%ordersPartitions, []byte(value))
			cancel()
			if err != nil {
				t.Errorf("write %q: %v", value, err)
				return
			}
			w.mu.Lock()
			w.values = append(w.values, value)
			w.mu.Unlock()
			time.Sleep(2 * time.Millisecond)
		}
	})
	return w
}

func (w *steadyWriter) acknowledged() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.values
}
