package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// devStarted is the output of "dev": the number of nodes, their addresses, the commands that set
// environment variables if any are needed, the program's name, the first node's address, and the line
// about the schema registry. Scripts read the first line.
const devStarted = `cluster of %d nodes: --bootstrap %s
%[6]sstop it with Ctrl-C

Kafka clients use the same addresses:
  echo hello | kcat -b %[5]s -t greetings -P
  kcat -b %[5]s -t greetings -C -e

In another terminal:
%[3]s  %[4]s topic create orders --partitions 4
  seq 1000 | %[4]s produce --topic orders
  %[4]s consume --topic orders --until-end
  %[4]s cluster status
`

// defaultRegistryPort is the port of Confluent's registry.
const defaultRegistryPort = 8081

type devFlags struct {
	nodes              int
	port, registryPort uint16
	listen, advertise  string
	noRegistry         bool
	insecure           bool
	data               string
	topics, settings   listsValue
	asJSON             bool
	readyFile          string
	untilStdinCloses   bool
	logLevel           string
}

// devReady is what "dev" tells a script once the cluster is ready.
type devReady struct {
	// Bootstrap has the nodes' addresses, with commas between them.
	Bootstrap string `json:"bootstrap"`
	Registry  string `json:"registry,omitempty"`
	Nodes     int    `json:"nodes"`
	Data      string `json:"data"`
	PID       int    `json:"pid"`
}

func newDev() *cobra.Command {
	var f devFlags
	cmd := &cobra.Command{
		Use:   "dev [--nodes N] [--topic NAME[:PARTITIONS]]...",
		Short: "Run a cluster on this machine, for tests and for trying things out",
		Long: `Run a whole cluster with a schema registry in one process, for tests, for development, or for trying
Reprise out. The nodes are real. Unless you give --data, their data is in a temporary folder, is not
synced to disk, and is deleted when you stop the command with Ctrl-C. For production, use 'reprise serve'.

The first node listens at ` + defaultAddress + `, where the other commands look for a cluster by default.
The other nodes take the next free ports. If another program already has the first port, the command
prints what to type so that the other commands find this cluster.

The command prints the addresses once all nodes have joined, and all topics exist and have leaders.
Clients that connect earlier wait until then. A further topic is created automatically when a Kafka
client asks for it.`,
		Example: `  reprise dev
  reprise dev --nodes 1 --data ./kafka-data --topic orders:4 --topic users:1:cleanup.policy=compact

  # For a test run: take free ports, print one line of JSON, and end with the parent process.
  reprise dev --port 0 --json --until-stdin-closes

  # Serve clients on other machines.
  reprise dev --listen 0.0.0.0:9092 --advertise devbox.example.com --insecure`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.declare(cmd)
	// The prefix is not that of serve, or this command would take a real node's folder and ports.
	cli.Settings(cmd, "REPRISE_DEV_")
	cli.GroupFlags(cmd, devGroups)
	return cmd
}

var devGroups = []cli.FlagGroup{
	{Heading: "The cluster", Flags: []string{"nodes", "topic", "set", "data"}},
	{Heading: "Addresses", Flags: []string{"port", "listen", "advertise", "insecure", "registry-port", "no-registry"}},
	{Heading: "For scripts", Flags: []string{"json", "ready-file", "until-stdin-closes"}},
	{Heading: "Settings file and logging", Flags: []string{"config", "log-level"}},
}

func (f *devFlags) declare(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&f.nodes, "nodes", 3, "`number` of nodes, from 1 to 9")
	flags.Var(&f.topics, "topic", "create a topic, given as `NAME[:PARTITIONS]` and any number of :CONFIG=VALUE; can be repeated")
	flags.Var(&f.settings, "set", "change a setting of the cluster, given as `NAME=VALUE`; can be repeated; 'reprise cluster config --help' lists them")
	flags.StringVar(&f.data, "data", "", "`folder` in which to keep the data for the next start; it is created if it does not exist (default: a temporary one)")
	flags.Uint16Var(&f.port, "port", uint16(defaultPort()), "first `port` to try; 0 lets the nodes and the registry take any free ports")
	flags.StringVar(&f.listen, "listen", "127.0.0.1", "`HOST[:PORT]` to listen on; with a port, the first node must get that port, and each further node the next")
	flags.BoolVar(&f.insecure, "insecure", false, "allow --listen beyond loopback; anyone who reaches the ports can then read and change everything")
	flags.StringVar(&f.advertise, "advertise", "", "`HOST[:PORT]` at which clients reach the first node; each further node has the next port (default: that of --listen, or 127.0.0.1 for a wildcard)")
	flags.Uint16Var(&f.registryPort, "registry-port", defaultRegistryPort, "`port` of the schema registry; 0 takes any free port, and so does the default if it is taken")
	flags.BoolVar(&f.noRegistry, "no-registry", false, "run no schema registry")
	flags.BoolVar(&f.asJSON, "json", false, "when the cluster is ready, print one line of JSON with its addresses instead of text")
	flags.StringVar(&f.readyFile, "ready-file", "", "`file` that has that line of JSON while the cluster is ready")
	flags.BoolVar(&f.untilStdinCloses, "until-stdin-closes", false, "stop at the end of the standard input, which a pipe reaches when the parent process ends")
	flags.StringVar(&f.logLevel, "log-level", "warn", "lowest `level` to log: debug, info, warn or error")
}

func (f *devFlags) run(cmd *cobra.Command) error {
	cfg, err := f.config(cmd)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	if f.untilStdinCloses {
		go func() {
			_, _ = io.Copy(io.Discard, cmd.InOrStdin()) // an error ends the input, too
			stop()
		}()
	}
	cli.OutliveReaders()

	// A killed run leaves its file behind, and a script must not take that for this run's.
	if err := f.removeReadyFile(); err != nil {
		return err
	}
	f.note(cmd, "starting the nodes ...")
	// The end of the input does not interrupt the start, so that a command line can be checked with </dev/null.
	c, err := startCluster(cmd.Context(), cfg)
	if err != nil && cmd.Context().Err() != nil {
		return nil // a signal is the normal way to end this command
	}
	if err != nil {
		return err
	}
	err = f.announce(cmd, c)
	if err == nil {
		err = errors.Join(c.Wait(ctx), f.removeReadyFile())
	}
	if err := errors.Join(err, c.Close()); err != nil {
		return err
	}

	if f.data == "" {
		f.note(cmd, "the cluster has ended, and its data is removed")
	} else {
		f.note(cmd, "the cluster has ended, and its data stays in "+f.data)
	}
	return nil
}

// config validates the flags, and returns the cluster's configuration.
func (f *devFlags) config(cmd *cobra.Command) (embed.Config, error) {
	log, err := newLog(cli.NewLogWriter(cmd.ErrOrStderr()), f.logLevel)
	if err != nil {
		return embed.Config{}, err
	}
	topics, err := parseTopics(f.topics)
	if err != nil {
		return embed.Config{}, err
	}
	settings, err := parseConfigs("set", splitLists(f.settings))
	if err != nil {
		return embed.Config{}, err
	}

	_, listenPort, err := net.SplitHostPort(f.listen)
	if err == nil && cmd.Flags().Changed("port") {
		return embed.Config{}, cli.Usagef("--listen %s and --port %d both name the port; leave one of them out", f.listen, f.port)
	}
	anyPorts := f.port == 0 || listenPort == "0"
	if anyPorts && !cmd.Flags().Changed("registry-port") {
		f.registryPort = 0
	}

	return embed.Config{
		Nodes:            f.nodes,
		Topics:           topics.partitions,
		TopicConfigs:     topics.configs,
		Settings:         settings,
		AutoCreateTopics: true,
		Data:             f.data,
		NoSync:           f.data == "",
		Port:             int(f.port),
		Listen:           f.listen,
		Insecure:         f.insecure,
		Advertise:        f.advertise,
		Registry:         !f.noRegistry,
		RegistryPort:     int(f.registryPort),
		Log:              log,
		Node:             withSettings(server.DevNodeConfig),
	}, nil
}

// announce tells the user or the script that the cluster is ready.
func (f *devFlags) announce(cmd *cobra.Command, c *embed.Cluster) error {
	movedRegistry := !f.noRegistry && f.registryPort != 0 && !strings.HasSuffix(c.Registry(), fmt.Sprint(":", f.registryPort))
	if movedRegistry && cmd.Flags().Changed("registry-port") {
		return fmt.Errorf("--registry-port %d is not available; stop the process that is using it, or choose another port", f.registryPort)
	}

	data, err := filepath.Abs(c.Data())
	if err != nil {
		return err
	}
	ready := devReady{Bootstrap: strings.Join(c.Bootstrap(), ","), Registry: c.Registry(), Nodes: f.nodes, Data: data, PID: os.Getpid()}
	line, err := json.Marshal(ready)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	if err := f.writeReadyFile(line); err != nil {
		return err
	}
	if f.asJSON {
		_, _ = cmd.OutOrStdout().Write(line) // the cluster runs on without a reader
		return nil
	}

	var export, registry string
	if c.Bootstrap()[0] != defaultAddress || os.Getenv(bootstrapVariable) != "" {
		export = "  export " + bootstrapVariable + "=" + ready.Bootstrap + "\n"
	}
	if ready.Registry != "" {
		registry = "schema registry: " + ready.Registry + "\n"
		if !strings.HasSuffix(ready.Registry, ":"+usualRegistryPort) || os.Getenv(registryVariable) != "" {
			export += "  export " + registryVariable + "=" + ready.Registry + "\n"
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), devStarted, f.nodes, ready.Bootstrap, export, os.Args[0], c.Bootstrap()[0], registry)
	return nil
}

// note tells a person what happens. With --json it says nothing, so that the output of a test run stays clean.
func (f *devFlags) note(cmd *cobra.Command, text string) {
	if !f.asJSON {
		fmt.Fprintln(cmd.ErrOrStderr(), text)
	}
}

// writeReadyFile writes the file under another name first, so that a script never reads a part of it.
func (f *devFlags) writeReadyFile(line []byte) error {
	if f.readyFile == "" {
		return nil
	}
	draft := fmt.Sprintf("%s.%d.tmp", f.readyFile, os.Getpid())
	err := os.WriteFile(draft, line, 0o644)
	if err == nil {
		err = os.Rename(draft, f.readyFile)
	}
	if err != nil {
		_ = os.Remove(draft) // it may not exist
		return fmt.Errorf("--ready-file: %w", err)
	}
	return nil
}

func (f *devFlags) removeReadyFile() error {
	if f.readyFile == "" {
		return nil
	}
	info, err := os.Lstat(f.readyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !info.Mode().IsRegular() {
		return cli.Usagef("--ready-file %s is no regular file; to get the line on the standard output, use --json", f.readyFile)
	}
	if err := os.Remove(f.readyFile); err != nil {
		return fmt.Errorf("--ready-file: %w", err)
	}
	return nil
}

// defaultPort is the port of the default address.
func defaultPort() int {
	_, text, _ := net.SplitHostPort(defaultAddress)
	port, _ := strconv.Atoi(text) // on error the port is 0, which means any free port
	return port
}

// startCluster starts a cluster in this process. It blames the command line for what is wrong with it.
func startCluster(ctx context.Context, cfg embed.Config) (*embed.Cluster, error) {
	if cfg.Nodes == 0 { // embed.Start would use its default instead of refusing 0
		return nil, cli.Usagef("--nodes: %v: 0", embed.ErrNodes)
	}
	c, err := embed.StartContext(ctx, cfg)
	switch {
	case errors.Is(err, embed.ErrNodes):
		return nil, cli.Usagef("--nodes: %v", err)
	case errors.Is(err, embed.ErrOpen):
		return nil, cli.Usagef("--listen %s: %v; accept that with --insecure", cfg.Listen, embed.ErrOpen)
	case errors.Is(err, embed.ErrAddress):
		return nil, cli.Usagef("%v", err)
	}
	return c, err
}

// withSettings returns an embed.Config.Node that replaces the settings of package embed, such as its quick elections.
func withSettings(settings func(version string) broker.Config) func(int, *broker.Config) {
	return func(_ int, c *broker.Config) {
		own := settings(cli.Version(version))
		own.Address = c.Address
		own.Init = c.Init
		own.Join = c.Join
		*c = own
	}
}
