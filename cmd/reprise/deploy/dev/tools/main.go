// Command tools stands in for the scripts in /opt/kafka/bin of the development image. The name by which it is
// called says which script it is. It has the forms that health checks and init containers use, and refuses
// all others. Like the scripts, it speaks Kafka's protocol and follows the advertised addresses.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tools has the scripts that are served, without the ending .sh.
var tools = map[string]func(context.Context, *call) error{
	"kafka-topics":              topics,
	"kafka-configs":             configs,
	"kafka-broker-api-versions": apiVersions,
	"kafka-cluster":             cluster,
	"kafka-metadata-quorum":     metadataQuorum,
	"kafka-console-producer":    produce,
	"kafka-console-consumer":    consume,
}

// replacements says what to use in place of the other scripts. The Dockerfile links the names of both tables.
var replacements = map[string]string{
	"kafka-consumer-groups": "use 'reprise group'",
	"kafka-get-offsets":     "use 'reprise topic describe'",
	"kafka-acls":            "the development image has no ACLs",
	"kafka-storage":         "a node needs no formatting; start it with /etc/kafka/docker/run",
	"kafka-server-start":    "start the node with /etc/kafka/docker/run",
}

const (
	// patience is how long a tool waits for a broker, like Kafka's default.api.timeout.ms. Init containers rely on it.
	patience     = time.Minute
	connectPause = 100 * time.Millisecond
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args, os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run runs a command line, which begins with the name of the script, and returns the exit code.
func run(ctx context.Context, args []string, in io.Reader, out, notes io.Writer) int {
	name := strings.TrimSuffix(filepath.Base(args[0]), ".sh")
	tool, served := tools[name]
	if !served {
		fmt.Fprintf(notes, "%s.sh is not in Reprise's development image: %s\n", name, replacements[name])
		return 1
	}
	c := &call{FlagSet: pflag.NewFlagSet(name, pflag.ContinueOnError), args: args[1:], in: in, out: out, notes: notes}
	c.SetOutput(io.Discard)
	c.StringSliceVarP(&c.bootstrap, "bootstrap-server", "b", nil, "`HOST:PORT` addresses of brokers, separated by commas")
	err := tool(ctx, c)
	if c.client != nil {
		c.client.Close()
	}
	if err == nil {
		return 0
	}
	fmt.Fprintf(notes, "%s.sh: %v\n", name, err)
	if errors.As(err, new(usageError)) {
		fmt.Fprintf(notes, "In Reprise's development image, this script has only these options:\n%sFor more, see 'reprise help'.\n", c.FlagUsages())
	}
	return 1
}

// usageError is a command line that is wrong, or that only Kafka's own script takes.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// call is one call of a script. A tool declares its options, and then calls parse and connect.
type call struct {
	*pflag.FlagSet
	args       []string
	in         io.Reader
	out, notes io.Writer
	bootstrap  []string
	client     *kgo.Client
}

// parse parses the options. Besides them, the command line must have exactly the given subcommand, or "".
func (c *call) parse(subcommand string) error {
	if err := c.Parse(c.args); err != nil {
		return usageError{err}
	}
	switch given := strings.Join(c.Args(), " "); {
	case given != subcommand && subcommand == "":
		return usagef("%q is no option", given)
	case given != subcommand:
		return usagef("the only subcommand is %s, and not %q", subcommand, given)
	case len(c.bootstrap) == 0:
		return usagef("--bootstrap-server is missing")
	}
	return nil
}

// connect sets c.client, and waits until a broker answers.
func (c *call) connect(ctx context.Context, options ...kgo.Opt) (*kadm.Client, error) {
	var seeds []string
	for _, address := range c.bootstrap {
		// Kafka allows the name of a listener, as in PLAINTEXT://kafka:9092.
		parts := strings.Split(address, "://")
		seeds = append(seeds, strings.TrimSpace(parts[len(parts)-1]))
	}
	var err error
	c.client, err = kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.RetryTimeout(patience), kgo.MetadataMinAge(connectPause))...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := c.client.Ping(ctx)
		if err == nil {
			return kadm.NewClient(c.client), nil
		}
		select {
		case <-time.After(connectPause):
		case <-ctx.Done():
			return nil, fmt.Errorf("no broker answers at %s: %w", strings.Join(seeds, ","), err)
		}
	}
}

// parsePairs parses the values of an option that have the form NAME=VALUE.
func parsePairs(option string, values []string) (map[string]*string, error) {
	pairs := map[string]*string{}
	for _, pair := range values {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, usagef("--%s %q is no NAME=VALUE", option, pair)
		}
		pairs[strings.TrimSpace(name)] = &value
	}
	return pairs, nil
}

// explained adds the broker's message, if there is one, to an error code.
func explained(code error, message string) error {
	if code == nil || message == "" {
		return code
	}
	return fmt.Errorf("%s (%w)", message, code)
}
