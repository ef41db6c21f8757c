package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/kafkaenv"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// kafkaStarted is printed when clients are admitted. Testcontainers' modules and many scripts wait for one of
// these phrases of Kafka's log.
const kafkaStarted = "Reprise is ready at %s (in Kafka's words: Transitioning from RECOVERY to RUNNING, [KafkaServer id=%d] started, Kafka Server started)\n"

const (
	// imageRegistry is the default address of the schema registry in the development image.
	imageRegistry = ":8081"
	// maxPropertiesBytes limits a server.properties.
	maxPropertiesBytes = 1 << 20
)

// mountedProperties are the places at which apache/kafka reads a mounted file.
var mountedProperties = []string{"/mnt/shared/config/server.properties", "/etc/kafka/docker/server.properties"}

// imageFlags are the flags of serve that the development image takes. KAFKA_* variables stand for the others.
var imageFlags = []string{"schema-registry", "monitor", "log-level", "slow", "memory-bytes", "election-timeout", "empty-folder", "properties", "config"}

func newServeAsKafka() *cobra.Command {
	var f serveFlags
	var properties []string
	cmd := &cobra.Command{
		Use:    "serve-as-kafka",
		Hidden: true, // it makes sense only in the image
		Short:  "Run a node that is configured like a container of apache/kafka",
		Long: `Run a node for development that takes its configuration from KAFKA_* variables, as the image
apache/kafka does. This is the command of Reprise's development image. It serves only plain text.`,
		Example: `  KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092 KAFKA_LOG_DIRS=data reprise serve-as-kafka`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseOtherFlags(cmd.Flags()); err != nil {
				return err
			}
			node, err := translateContainer(properties)
			if err != nil {
				return cli.Exit(cli.Usage, err)
			}
			cli.OutliveReaders()
			return f.serveAsKafka(cmd, node)
		},
	}
	f.declare(cmd)
	cmd.Flags().StringSliceVar(&properties, "properties", mountedProperties, "`files` with Kafka's broker configs; the first that exists is read, and variables override it")
	cli.Settings(cmd, "REPRISE_")
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = !slices.Contains(imageFlags, flag.Name) })
	return cmd
}

// refuseOtherFlags returns an error for a flag that is not in imageFlags. To pass over REPRISE_AUTH, for
// example, would leave open a node that its user believes to be closed.
func refuseOtherFlags(flags *pflag.FlagSet) error {
	var errs []error
	flags.Visit(func(flag *pflag.Flag) {
		if flag.Hidden {
			errs = append(errs, cli.Usagef("the development image does not take --%s (%s); use Kafka's variables, or run 'reprise serve'",
				flag.Name, cli.VariableName("REPRISE_", flag.Name)))
		}
	})
	return errors.Join(errs...)
}

// translateContainer reads the variables of this process, and the first of some files that exists.
func translateContainer(properties []string) (*kafkaenv.Node, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	var text []byte
	for _, name := range properties {
		text, err = readProperties(name)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	return kafkaenv.Translate(kafkaenv.Container{Environment: os.Environ(), Properties: string(text), Hostname: hostname})
}

func readProperties(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), maxPropertiesBytes+1))
	if len(text) > maxPropertiesBytes {
		return nil, fmt.Errorf("the file has more than %d bytes", maxPropertiesBytes)
	}
	return text, err
}

// serveAsKafka runs a node until it fails or a signal stops it.
func (f *serveFlags) serveAsKafka(cmd *cobra.Command, node *kafkaenv.Node) error {
	cfg, err := f.configAsKafka(cmd, node)
	if err != nil {
		return err
	}
	for _, why := range slices.Sorted(maps.Keys(node.Ignored)) {
		cfg.Log.Warn("variables are ignored", "names", strings.Join(node.Ignored[why], ","), "why", why)
	}
	if node.Broker && !cmd.Flags().Changed("schema-registry") {
		cfg.SchemaRegistry = defaultImageRegistry(node, cfg.Log)
	}

	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	cfg.Node.BrokerID = new(int32(node.ID))
	c := container{node: node, log: cfg.Log, data: cfg.Data}
	// Only the first voter may found the cluster.
	cfg.Node.Init = len(node.OtherVoters()) == 0 || node.Founds()
	for _, address := range node.OtherVoters() {
		cfg.Node.Join = append(cfg.Node.Join, env.Endpoint(address))
	}

	admit := make(chan struct{})
	cfg.Admit = admit
	ended := make(chan error, 1)
	go func() {
		ended <- serve(ctx, cfg, f.monitor)
		stop()
	}()
	err = c.prepare(ctx)
	switch {
	case ctx.Err() != nil: // the node's end has interrupted the preparation
	case err != nil:
		stop()
		return errors.Join(err, <-ended)
	default:
		close(admit)
		fmt.Fprintf(cmd.OutOrStdout(), kafkaStarted, describeListeners(node), node.ID)
	}
	return f.outcome(<-ended)
}

// configAsKafka sets the flags for which Kafka's variables stand, and returns the server's configuration.
func (f *serveFlags) configAsKafka(cmd *cobra.Command, node *kafkaenv.Node) (server.Config, error) {
	small := server.DevNodeConfig(cli.Version(version))
	f.reserveBytes = small.ReserveBytes
	f.insecure = true
	f.autoCreateTopics = true // Kafka's default; the cluster's setting overrides it
	// A folder of its own leaves alone what Kafka has written to the same volume.
	f.data = filepath.Join(cmp.Or(node.LogDir, defaultLogDir()), "reprise")
	f.rack = node.Rack
	if !node.Broker {
		f.rack = controllerRack
	}
	for _, l := range append([]kafkaenv.Listener{node.Peers}, node.Clients...) {
		f.listen = append(f.listen, l.Listen)
		f.advertise = append(f.advertise, l.Advertise)
	}
	return f.config(cmd, small)
}

// defaultLogDir returns the folder for the data if KAFKA_LOG_DIRS names none.
func defaultLogDir() string {
	const volume, fallback = "/var/lib/kafka/data", "/tmp/kafka-logs"
	// These are Kafka's defaults. The image does not have them, so one that exists is mounted or was used before.
	for _, folder := range []string{fallback, "/tmp/kraft-combined-logs"} {
		if _, err := os.Stat(folder); err == nil {
			return folder
		}
	}
	// Many files mount a folder here that only root can write. Kafka never notices, because it does not use it.
	if server.CheckData(filepath.Join(volume, "reprise")) != nil {
		return fallback
	}
	return volume
}

// defaultImageRegistry returns imageRegistry, or "" if its port is taken. Nobody has asked for the registry, so it
// must not keep a node from starting, for example if several nodes share the host's network.
func defaultImageRegistry(node *kafkaenv.Node, log *slog.Logger) string {
	isOwn := func(l kafkaenv.Listener) bool { return strings.HasSuffix(l.Listen, imageRegistry) }
	trial, err := net.Listen("tcp", imageRegistry)
	if err == nil {
		trial.Close()
	}
	if err != nil || isOwn(node.Peers) || slices.ContainsFunc(node.Clients, isOwn) {
		log.Warn("the node serves no schema registry, because its port is taken", "listen", imageRegistry, "try", "another address in REPRISE_SCHEMA_REGISTRY")
		return ""
	}
	return imageRegistry
}

// describeListeners returns the advertised addresses in Kafka's form.
func describeListeners(node *kafkaenv.Node) string {
	listeners := node.Clients
	if !node.Broker {
		listeners = []kafkaenv.Listener{node.Peers}
	}
	var list []string
	for _, l := range listeners {
		list = append(list, l.Name+"://"+l.Advertise)
	}
	return strings.Join(list, ",")
}
