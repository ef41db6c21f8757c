package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// Parts of the functions below are shown on the documentation pages about the Go client and consumer groups.
// TestGuide runs them, and TestPagesHaveTheGuide compares the pages with this file.

func connectSecurely(bootstrap []string, password string) (*client.Client, error) {
	credentials, err := client.TLS{CA: "ca.pem"}.ClientCredentials()
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{
		Bootstrap: bootstrap, Credentials: credentials, User: "alice", Password: password,
	})
}

func produceOrders(ctx context.Context, bootstrap []string, orders [][]byte) error {
	c, err := client.New(client.Config{Bootstrap: bootstrap}) // HOST:PORT of one node or more
	if err != nil {
		return err
	}
	defer c.Close(context.WithoutCancel(ctx))

	if err := c.CreateTopic(ctx, "orders", client.TopicOptions{Partitions: 4}); err != nil && !errors.Is(err, client.ErrTopicExists) {
		return err
	}

	offset, err := c.Produce(ctx, "orders", client.AnyPartition, client.Record{
		Key: []byte("customer-7"), Value: []byte("2 books"),
	})
	if why := (&client.Error{}); errors.As(err, &why) && !why.Definite {
		return fmt.Errorf("the order may be in the log: %w", err)
	} else if err != nil {
		return fmt.Errorf("the order is not in the log, and will not be: %w", err)
	}
	log.Printf("the order is at offset %d of its partition", offset)

	var sent []*client.Produced
	for _, order := range orders {
		sent = append(sent, c.ProduceAsync(ctx, client.Idempotent, "orders", 0, client.Record{Value: order}))
	}
	for _, s := range sent {
		if _, err := s.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

func printTopic(ctx context.Context, c *client.Client, out io.Writer) error {
	for r, err := range c.Read(ctx, "orders", client.ReadOptions{}) {
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%d/%d: %s\n", r.Partition, r.Offset, r.Value)
	}
	return nil
}

func printOrders(ctx context.Context, c *client.Client, out io.Writer) error {
	consumer := c.Consume("orders", 0, client.Earliest)
	for {
		m, err := consumer.Next(ctx)
		var why *client.Error
		switch {
		case err == nil:
			fmt.Fprintf(out, "%d: %s\n", m.Offset, m.Value)
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, client.ErrTopicReplaced):
			fmt.Fprintln(out, "the topic was recreated, and is read from its start")
		case errors.As(err, &why) && why.Code.Retriable():
			fmt.Fprintln(out, "still waiting:", err)
		default:
			return err
		}
	}
}

func billOrders(ctx context.Context, c *client.Client, handle func(context.Context, client.GroupRecord) error) error {
	s, err := c.Subscribe(ctx, client.SubscribeOptions{
		Group: "billing", Topics: []string{"orders"}, AutoCommit: 5 * time.Second,
	})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		records, err := s.Poll(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			if err := handle(s.Context(), r); err != nil {
				return err // the next member gets this record, and those after it
			}
		}
	}
}

func TestOrdersSurviveTheirLeader(t *testing.T) {
	cluster := embed.Run(t, embed.Config{}) // 3 nodes, ready in a second, gone with the test
	if err := produceOrders(t.Context(), cluster.Bootstrap(), [][]byte{[]byte("1 pen")}); err != nil {
		t.Fatal(err)
	}
	leader, err := cluster.Leader(t.Context(), "orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	leader.Kill() // as kill -9 would; Stop hands over first, and Start starts it again
	if err := produceOrders(t.Context(), cluster.Bootstrap(), [][]byte{[]byte("2 pens")}); err != nil {
		t.Fatal(err)
	}
}

// lines is an io.Writer that passes each write to the function, as one line.
type lines func(line string)

func (l lines) Write(line []byte) (int, error) {
	l(strings.TrimSpace(string(line)))
	return len(line), nil
}

func TestGuide(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1})
	if err := produceOrders(t.Context(), cluster.Bootstrap(), [][]byte{[]byte("1 pen"), []byte("2 pens")}); err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Config{Bootstrap: cluster.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.WithoutCancel(t.Context()))

	ctx, stop := context.WithCancel(t.Context())
	count := 0
	if err := printTopic(ctx, c, lines(func(string) {
		if count++; count == 3 {
			stop()
		}
	})); !errors.Is(err, context.Canceled) || count != 3 {
		t.Errorf("printed %d records, %v", count, err)
	}

	ctx, stop = context.WithCancel(t.Context())
	var printed []string
	if err := printOrders(ctx, c, lines(func(line string) {
		printed = append(printed, line[strings.Index(line, ": ")+2:])
		if strings.HasSuffix(line, "2 pens") {
			stop()
		}
	})); err != nil || !slices.Equal(printed[max(0, len(printed)-2):], []string{"1 pen", "2 pens"}) {
		t.Errorf("printed %q, %v", printed, err)
	}

	// If a worker fails at a record, the group receives the record again.
	failed := errors.New("no paper")
	var billed []string
	for _, failAt := range []int{2, 4} {
		err := billOrders(t.Context(), c, func(_ context.Context, r client.GroupRecord) error {
			billed = append(billed, string(r.Value))
			if len(billed) == failAt {
				return failed
			}
			return nil
		})
		if !errors.Is(err, failed) {
			t.Errorf("the worker ended with %v", err)
		}
	}
	if len(billed) != 4 || billed[0] != billed[2] || billed[1] != billed[3] {
		t.Errorf("billed %q", billed)
	}
}

// If the file with the CA is missing, the error of connectSecurely names the file.
func TestGuideWithoutItsCA(t *testing.T) {
	if _, err := connectSecurely([]string{"localhost:9001"}, "secret"); err == nil || !strings.Contains(err.Error(), "ca.pem") {
		t.Errorf("without the file of the CA it says %v", err)
	}
}

// goCode matches a block of Go code in a Markdown file.
var goCode = regexp.MustCompile("(?s)```go\n(.*?)```")

// codeOf returns the pieces of Go code on a page of docs.
func codeOf(t *testing.T, page string) (code []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "guides", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range goCode.FindAllStringSubmatch(string(text), -1) {
		code = append(code, block[1])
	}
	if len(code) == 0 {
		t.Errorf("%s has no Go code", page)
	}
	return code
}

// This runs testProduceWithKey, an example from the manual that is itself written as a test.
func TestProduceWithKey(t *testing.T) { testProduceWithKey(t) }

// isProgram reports whether a code block from the documentation is a whole program.
func isProgram(code string) bool { return strings.HasPrefix(code, "package main\n") }

// The first program on the page go-client.md, and its test, run unchanged in a new module.
func TestFirstProgram(t *testing.T) {
	programs := slices.DeleteFunc(codeOf(t, "go-client.md"), func(code string) bool { return !isProgram(code) })
	if len(programs) != 2 {
		t.Fatalf("go-client.md has %d files", len(programs))
	}
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"orders": 4}})
	folder := newModule(t, map[string]string{
		"main.go":      strings.ReplaceAll(programs[0], "127.0.0.1:9092", cluster.Bootstrap()[0]),
		"main_test.go": programs[1],
	})
	if out := runGo(t, folder, "run", "."); !strings.HasSuffix(out, ": hello\n") {
		t.Errorf("the program prints\n%s", out)
	}
	runGo(t, folder, "test", "-vet=off")
}

// The worker on the page transactions.md, built unchanged in a new module, books a transfer.
func TestTransactionalProgram(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"transfers": 1, "debits": 1, "credits": 1}})
	program := strings.ReplaceAll(codeOf(t, "transactions.md")[0], "127.0.0.1:9092", cluster.Bootstrap()[0])
	folder := newModule(t, map[string]string{"main.go": program})
	runGo(t, folder, "build", "-o", "clerk")
	worker := exec.CommandContext(t.Context(), filepath.Join(folder, "clerk"))
	worker.Stderr = os.Stderr
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = worker.Wait() }) // the end of the test's context kills the worker

	c, err := client.New(client.Config{Bootstrap: cluster.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if _, err := c.Produce(t.Context(), "transfers", 0, record("7")); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"debits", "credits"} {
		m, err := c.Consume(topic, 0, client.Earliest).Next(within(t, time.Minute))
		if err != nil || string(m.Value) != "7" {
			t.Errorf("%s has %q, %v", topic, m.Value, err)
		}
	}
}

// newModule makes a Go module of the files, with the commands that the pages give, and returns its folder.
func newModule(t *testing.T, files map[string]string) string {
	t.Helper()
	clone, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	runGo(t, folder, "mod", "init", "hello")
	runGo(t, folder, "mod", "edit", "-replace", "github.com/reprise-mq/reprise="+clone)
	runGo(t, folder, "mod", "tidy")
	return folder
}

// runGo runs the go command in a folder, and returns what it prints.
func runGo(t *testing.T, folder string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir = folder
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("go %v ends with %v, and prints\n%s", args, err, out)
	}
	return string(out)
}

// Apart from whole programs, all code on the documentation pages must also appear in this file or
// in an example, where it is compiled and tested.
func TestPagesHaveTheGuide(t *testing.T) {
	trimmed := func(text string) string {
		var all []string
		for line := range strings.Lines(text) {
			if line = strings.TrimSpace(line); line != "" {
				all = append(all, line)
			}
		}
		return strings.Join(all, "\n")
	}
	simulated, err := filepath.Glob("../../sim/simtest/examples/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	code := ""
	for _, name := range append(simulated, "guide_test.go", "example_metrics_test.go") {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		code += trimmed(string(file))
	}
	for _, name := range []string{"go-client.md", "consumer-groups.md", "testing.md", "transactions.md"} {
		for _, block := range codeOf(t, name) {
			if !isProgram(block) && !strings.Contains(code, trimmed(block)) {
				t.Errorf("%s has code that is not tested:\n%s", name, block)
			}
		}
	}
}
