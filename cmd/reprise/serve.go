package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// The range of --election-timeout. The least is the default.
const minElectionTimeout, maxElectionTimeout = 500 * time.Millisecond, time.Minute

// exitRemoved is the exit code of a node that no restart can help: it was removed from its cluster, has lost its place
// to a copy of its folder, has founded a second cluster, or disagrees with its peers about the past. Service managers
// can be told not to restart a node that exits with this code. It is EX_CONFIG of sysexits.h.
const exitRemoved = 78

// minMemoryBytes is the smallest allowed --memory-bytes. A node keeps log entries in memory until
// it has synced them to segment files. With a smaller budget it would run out of memory for
// entries, and have to sync, after nearly every batch.
const minMemoryBytes = 8 << 20

// emptyFolderModes has the values of --empty-folder.
var emptyFolderModes = map[string]broker.EmptyFolder{
	"replace": broker.EmptyFolderReplace,
	"refuse":  broker.EmptyFolderRefuse,
}

type serveFlags struct {
	data, journal     string
	listen, advertise []string
	rack              string
	schemaRegistry    string
	autoCreateTopics  bool
	init              bool
	join              []string
	emptyFolder       string
	clusterSize       int
	segmentBytes      uint64
	reserveBytes      int64
	copyRate          int64
	cleanRate         int64
	electionTimeout   time.Duration
	memoryBytes       int
	maxLevel          uint64
	balanceLeaders    bool
	coalesce          bool
	logLevel          string
	logWriter         *cli.LogWriter // of the node's log, once config has made that
	auditLog          string
	monitor, pprof    string
	monitorTokenFile  string
	volatile          bool
	slow              time.Duration
	files             rpc.TLS
	insecure          bool
	clientAuth        string
	listeners         listenerFlags
	auth              bool
	superUsers        string
	peerSecretFile    string
	plainWithoutTLS   bool
	firstUser         string
	firstPasswordFile string
	oauth             server.OAuth
	oauthAllow        []string
	principalRules    string
	checkOnly         bool
}

func newServe() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve --data DIR --listen HOST:PORT [--init] [--join HOST:PORT,...]",
		Short: "Run a node (a broker)",
		Long: `Run a node, which is what Kafka calls a broker. There is no separate controller: the nodes store the
cluster's metadata themselves. When you stop a node with SIGTERM or Ctrl-C, it first hands the
leadership of its partitions over to other nodes.

To create a cluster, start the first node with --init. Start each further node with --join and the
address of any node of the cluster. A node with both flags joins the other nodes' cluster, and creates
a cluster only when they have all answered that they know none. So all nodes can have the same command
line. Once a node has data, it needs neither flag.`,
		Example: `  # Create a cluster on this machine, and add a second node from another terminal.
  reprise serve --data n1 --listen 127.0.0.1:9001 --init
  reprise serve --data n2 --listen 127.0.0.1:9002 --join 127.0.0.1:9001

  # Check a settings file without starting the node.
  reprise serve --config /etc/reprise/reprise.yaml --check`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := f.config(cmd, server.NodeConfig(cli.Version(version)))
			if err != nil {
				return err
			}
			if err := f.refuseVolatile(); err != nil {
				return err
			}
			cfg.Notes = notesFolder()
			cfg.Node.ListenFirst = len(f.join) > 0 || !server.IsLoopback(f.advertised()[0])
			if f.checkOnly {
				return f.check(cmd, cfg)
			}
			stop, err := serveHTTP("--pprof", f.pprof, profiles(), maxProfilers)
			if err != nil {
				return err
			}
			defer stop()
			audit, closeAudit, err := f.openAuditLog(cmd)
			if err != nil {
				return err
			}
			defer closeAudit()
			cfg.Audit = audit
			defer f.logWriter.Flush(time.Second)
			cli.OutliveReaders()
			f.adaptToLoad(cmd.Context(), &cfg)
			if f.pprof == "" {
				runtime.MemProfileRate = 0
			}
			return f.outcome(serve(cmd.Context(), cfg, f.monitor))
		},
	}
	f.declare(cmd)
	cli.Settings(cmd, "REPRISE_")
	cli.GroupFlags(cmd, serveGroups)
	return cmd
}

// serveGroups sorts the flags by subject. docs/reference/configuration.md has the same groups.
var serveGroups = []cli.FlagGroup{
	{Heading: "Data and addresses", Flags: []string{"data", "journal", "volatile", "listen", "advertise", "rack", "schema-registry"}},
	{Heading: "Cluster membership and upgrades", Flags: []string{"init", "join", "cluster-size", "empty-folder", "max-level"}},
	{Heading: "Settings file", Flags: []string{"config", "check"}},
	{Heading: "Topics and leaders", Flags: []string{"auto-create-topics", "segment-bytes", "balance-leaders", "election-timeout"}},
	{Heading: "Disk, memory and CPU", Flags: []string{"reserve-bytes", "copy-rate", "clean-rate", "memory-bytes", "coalesce"}},
	{Heading: "TLS", Flags: []string{"tls-cert", "tls-key", "tls-ca", "tls-client-auth", "insecure"}},
	{Heading: "Authentication", Flags: []string{
		"auth", "super-users", "tls-principal-rules", "peer-secret-file", "first-user", "first-password-file", "sasl-plain-without-tls",
	}},
	{Heading: "Security by listener", Flags: []string{
		"listener-security", "listener-client-auth", "listener-cert", "listener-key", "schema-registry-listener", "peer-auth",
	}},
	{Heading: "OAuth", Flags: []string{
		"oauth-issuer", "oauth-audience", "oauth-audience-claim", "oauth-jwks-url", "oauth-jwks-ca", "oauth-jwks-token-file", "oauth-keys-file",
		"oauth-principal-claim", "oauth-groups-claim", "oauth-leeway", "oauth-allow",
	}},
	{Heading: "Metrics and logging", Flags: []string{"monitor", "monitor-token-file", "pprof", "log-level", "audit-log", "slow"}},
}

func (f *serveFlags) declare(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.data, "data", "", "`folder` for the node's data; it is created if it does not exist")
	flags.StringVar(&f.journal, "journal", "", "`folder` for the node's journal (its write-ahead log), usually on a disk of its own; a new node creates it if it does not exist (default: the journal is in the data folder)")
	flags.BoolVar(&f.volatile, "volatile", false, "allow --data and --journal on tmpfs or ramfs, which the machine's next start erases")
	flags.StringSliceVar(&f.listen, "listen", nil, "`HOST:PORT` to listen on, for both Kafka's protocol and gRPC; give further addresses for clients in other networks")
	flags.StringSliceVar(&f.advertise, "advertise", nil, "`HOST:PORT` at which clients and other nodes reach this node, one for each --listen (default: the address of --listen, unless that is a wildcard such as 0.0.0.0)")
	flags.StringVar(&f.rack, "rack", "", "`name` of the node's rack or availability zone; a partition's replicas are spread over the racks (default: the node is a rack of its own)")
	flags.StringVar(&f.schemaRegistry, "schema-registry", "", "`HOST:PORT` at which to serve the schema registry, with Confluent's API; it uses the node's TLS, users and ACLs (default: off)")
	flags.BoolVar(&f.init, "init", false, "create a new cluster if the data folder is empty; with --join, only when all those nodes have answered that they know none")
	flags.StringSliceVar(&f.join, "join", nil, "comma-separated `HOST:PORT` addresses of the cluster's nodes; a node with an empty data folder joins their cluster, and a node with data uses them to find peers whose addresses have changed")
	flags.StringVar(&f.emptyFolder, "empty-folder", "refuse", "`mode` for an empty data folder at the address of a member of the cluster: refuse to start, or replace that member and take over its replicas")
	flags.IntVar(&f.clusterSize, "cluster-size", 0, "`number` of nodes that a new cluster is meant to have; until they have joined, the status says that nodes are missing, and new topics gain their replicas later; a cluster keeps it as its setting cluster.size (default: with --init, the nodes of --join)")
	flags.Uint64Var(&f.segmentBytes, "segment-bytes", meta.DefaultSegmentBytes, "with --init: the cluster's default size of a segment file in `bytes`, for topics that do not set segment.bytes")
	flags.Int64Var(&f.reserveBytes, "reserve-bytes", broker.DefaultConfig().ReserveBytes, "free disk space in `bytes` below which new records are refused with STORAGE_FULL")
	flags.Int64Var(&f.cleanRate, "clean-rate", broker.DefaultConfig().CleanRate, "most `bytes` a second that compaction may read and write; 0 means unlimited")
	flags.Int64Var(&f.copyRate, "copy-rate", broker.DefaultConfig().CopyRate, "most `bytes` a second that the node copies from other nodes, to fill new replicas or repair damaged ones; 0 means unlimited")
	flags.DurationVar(&f.electionTimeout, "election-timeout", minElectionTimeout, "followers start an election when they have not heard from their leader for one to two times this long; from 500ms to 1m; raise it if your network or machines pause; a leader whose disk hangs hands over after four times this long")
	flags.IntVar(&f.memoryBytes, "memory-bytes", broker.DefaultConfig().MemoryBytes, "memory in `bytes` for records, shared by all partitions and fetches; at least 8 MiB; together with requests, responses and replication, records can take up to 7 times as much")
	flags.Uint64Var(&f.maxLevel, "max-level", uint64(api.HighestLevel), "keep the cluster at this feature `level` (like Kafka's metadata.version), so that you can still roll back after upgrading the last node")
	flags.BoolVar(&f.balanceLeaders, "balance-leaders", true, "spread the partitions' preferred leaders evenly over the nodes; give all nodes the same value, because whichever node leads the cluster's metadata decides")
	flags.BoolVar(&f.coalesce, "coalesce", true, "when the CPU is nearly saturated, delay small requests of Kafka clients by some milliseconds to handle them together, which saves CPU")
	flags.BoolVar(&f.autoCreateTopics, "auto-create-topics", false, "create a missing topic when a Kafka client asks for it and allows its creation; the cluster's setting auto.create.topics.enable overrides this flag")
	flags.StringVar(&f.files.Cert, "tls-cert", "", "PEM `file` of the certificate that the node presents to clients and other nodes; it is read again for every connection")
	flags.StringVar(&f.files.Key, "tls-key", "", "PEM `file` of the certificate's private key")
	flags.StringVar(&f.files.CA, "tls-ca", "", "PEM `file` of a CA; clients and other nodes must present a certificate that this CA has signed")
	flags.StringVar(&f.clientAuth, "tls-client-auth", clientAuthRequired, "`mode` for client certificates under --tls-ca: required, or requested, which needs --auth and also accepts clients with a password or token and no certificate")
	flags.BoolVar(&f.insecure, "insecure", false, "allow listening beyond loopback without --auth or --tls-ca; anyone who reaches the port can then read and change everything")
	flags.BoolVar(&f.auth, "auth", false, "require clients to authenticate with a password, an OAuth token or (with --tls-ca) a certificate, and enforce ACLs")
	flags.StringVar(&f.superUsers, "super-users", "", "`principals` that may do everything without ACLs, separated by semicolons, such as \"User:admin;User:CN=node\"")
	flags.StringVar(&f.principalRules, "tls-principal-rules", "", "`rules` that map the subjects of certificates to principals, as Kafka's ssl.principal.mapping.rules, such as 'RULE:^CN=([^,]*).*$/$1/,DEFAULT' (default: the whole subject)")
	flags.StringVar(&f.peerSecretFile, "peer-secret-file", "", "`file` whose first line is the shared secret that nodes use to authenticate to each other; while you change the secret, put the other secret on the second line; without this file, --auth requires each node to have the certificate of a super user")
	flags.BoolVar(&f.plainWithoutTLS, "sasl-plain-without-tls", false, "accept SASL PLAIN and OAuth tokens without TLS, for example behind a proxy that terminates TLS; anyone who can read that traffic learns the passwords and tokens")
	f.listeners.declare(flags)
	f.declareOAuth(flags)
	flags.StringVar(&f.firstUser, "first-user", "", "`name` of a user to create if the cluster has never had one")
	flags.StringVar(&f.firstPasswordFile, "first-password-file", "", "`file` whose first line is the password of --first-user")
	flags.StringVar(&f.monitor, "monitor", "", "`HOST:PORT` at which to serve /metrics (Prometheus), /healthz and /readyz over HTTP (default: off)")
	flags.StringVar(&f.monitorTokenFile, "monitor-token-file", "", "`file` whose first line is the bearer token for /metrics; under --auth or --tls-ca, only a scrape with this token sees the names of topics, groups and users")
	flags.StringVar(&f.pprof, "pprof", "", "loopback `HOST:PORT` at which to serve Go's profiles under /debug/pprof/ (default: off)")
	flags.DurationVar(&f.slow, "slow", time.Second, "log requests that take at least this long, not counting the time that a fetch asked to wait; 0 turns this off")
	flags.StringVar(&f.logLevel, "log-level", "info", "lowest `level` to log: debug, info, warn or error")
	flags.StringVar(&f.auditLog, "audit-log", auditToLog, "`target` of the audit log of logins, denials and administrative changes: log (the node's log, at any --log-level), off, or the path of a file for JSON lines, which may be rotated")
	flags.BoolVar(&f.checkOnly, "check", false, "check the settings and the files that they name, print the settings, and exit; this opens no port and writes nothing")
}

// adaptToLoad makes the garbage collector, the coalescing of requests and GOMAXPROCS follow the load.
func (f *serveFlags) adaptToLoad(ctx context.Context, cfg *server.Config) {
	paceCollector(ctx, server.GarbageBytes(f.memoryBytes))
	cfg.ShortOfCPU = followShortage(ctx, runtime.GOMAXPROCS(0)) // before spareCore lowers it
	cfg.NoCoalescing = !f.coalesce
	go spareCore(ctx)
}

// outcome adds an exit code or advice to the error with which the node has stopped.
func (f *serveFlags) outcome(err error) error {
	switch {
	case errors.Is(err, broker.ErrRemoved), errors.Is(err, broker.ErrCopy), errors.Is(err, broker.ErrSecondCluster),
		hasAnotherPast(err):
		return cli.Exit(exitRemoved, err)
	case errors.Is(err, command.ErrNewer) && f.maxLevel < uint64(api.HighestLevel):
		return fmt.Errorf("--max-level %d is below the cluster's level, which cannot be lowered; leave it out (%w)", f.maxLevel, err)
	}
	return err
}

// config validates the flags, and returns the server's configuration. node has the settings for which
// there is no flag.
func (f *serveFlags) config(cmd *cobra.Command, node broker.Config) (server.Config, error) {
	switch {
	case f.data == "":
		return server.Config{}, cli.Usagef("serve needs --data: the folder to keep the node's data in")
	case len(f.listen) == 0:
		return server.Config{}, cli.Usagef("serve needs --listen: the HOST:PORT to take connections at")
	case len(f.listen) > server.MaxListeners:
		return server.Config{}, cli.Usagef("--listen has %d addresses, and %d is the most", len(f.listen), server.MaxListeners)
	case len(f.advertise) > 0 && len(f.advertise) != len(f.listen):
		return server.Config{}, cli.Usagef("--listen %s and --advertise %s do not pair up; give one --advertise for each --listen, in the same order",
			strings.Join(f.listen, ","), strings.Join(f.advertise, ","))
	case !f.init && cmd.Flags().Changed("segment-bytes"):
		return server.Config{}, cli.Usagef("--segment-bytes belongs to --init: the cluster's default is set once, when it is founded")
	case meta.CheckRack(f.rack) != nil:
		return server.Config{}, cli.Usagef("--rack %s", meta.CheckRack(f.rack).GetMessage())
	case f.maxLevel > uint64(api.HighestLevel):
		return server.Config{}, cli.Usagef("--max-level %d: this release knows the levels up to %d", f.maxLevel, api.HighestLevel)
	case f.clusterSize < 0 || f.clusterSize > meta.MaxNodes:
		return server.Config{}, cli.Usagef("--cluster-size %d: it is a number of nodes, from 1 to %d", f.clusterSize, meta.MaxNodes)
	case f.slow < 0:
		return server.Config{}, cli.Usagef("--slow %v: it is a time, 0 or more", f.slow)
	case f.reserveBytes < 0:
		return server.Config{}, cli.Usagef("--reserve-bytes %d: it is a number of bytes, 0 or more", f.reserveBytes)
	case f.memoryBytes < minMemoryBytes:
		return server.Config{}, cli.Usagef("--memory-bytes %d: it is a number of bytes, %d or more", f.memoryBytes, minMemoryBytes)
	case f.electionTimeout < minElectionTimeout || f.electionTimeout > maxElectionTimeout:
		return server.Config{}, cli.Usagef("--election-timeout %v: it is from %v to %v", f.electionTimeout, minElectionTimeout, maxElectionTimeout)
	case f.cleanRate < 0 || f.cleanRate > broker.MaxCopyRate:
		return server.Config{}, cli.Usagef("--clean-rate %d: it is a number of bytes a second, up to %d; 0 is no bound", f.cleanRate, int64(broker.MaxCopyRate))
	case f.copyRate < 0 || f.copyRate > broker.MaxCopyRate:
		return server.Config{}, cli.Usagef("--copy-rate %d: it is a number of bytes a second, up to %d; 0 is no bound", f.copyRate, int64(broker.MaxCopyRate))
	}
	mode, known := emptyFolderModes[f.emptyFolder]
	if !known {
		return server.Config{}, cli.Usagef("--empty-folder %q is not a mode; write refuse or replace", f.emptyFolder)
	}
	node.EmptyFolder = mode
	if err := f.checkAddresses(); err != nil {
		return server.Config{}, err
	}
	security, err := f.security()
	if err != nil {
		return server.Config{}, err
	}
	credentials, err := f.credentials(security)
	if err != nil {
		return server.Config{}, err
	}
	if err := f.checkAdvertised(); err != nil {
		return server.Config{}, err
	}
	if err := f.checkAuditLog(); err != nil {
		return server.Config{}, err
	}
	f.logWriter = cli.NewLogWriter(cmd.ErrOrStderr())
	log, err := newLog(f.logWriter, f.logLevel)
	if err != nil {
		return server.Config{}, err
	}
	scrapes, err := f.scrapes()
	if err != nil {
		return server.Config{}, err
	}
	auth, first, err := f.authentication(security)
	if err != nil {
		return server.Config{}, err
	}
	node.FirstUser, node.MemoryBytes = first, f.memoryBytes
	if len(f.advertise) > 0 {
		node.Address, node.ExtraAddresses = env.Endpoint(f.advertise[0]), f.advertise[1:]
	}
	node.Init, node.SegmentBytes, node.ReserveBytes, node.CopyRate = f.init, f.segmentBytes, f.reserveBytes, f.copyRate
	node.CleanRate, node.Rack, node.Level = f.cleanRate, f.rack, api.Level(f.maxLevel)
	node.ClusterSize = f.intendedSize()
	node.ElectionTicks = int(env.Time(f.electionTimeout) / node.Tick)
	if !f.balanceLeaders {
		node.SpreadTicks = 0
	}
	for _, address := range f.join {
		node.Join = append(node.Join, env.Endpoint(address))
	}
	return server.Config{
		Node: node, Data: f.data, Journal: f.journal, Listen: f.listen[0], ExtraListen: f.listen[1:], AutoCreateTopics: f.autoCreateTopics,
		SchemaRegistry: f.schemaRegistry, Log: log, Slow: f.slow, Credentials: credentials, Auth: auth,
		Security: security, RegistrySecurity: f.listeners.registryIndex(), Scrapes: scrapes,
	}, nil
}

// checkAddresses returns an error if an address is malformed, or would offer profiles to other machines.
func (f *serveFlags) checkAddresses() error {
	for _, address := range slices.Concat(f.listen, f.join, f.advertise, addressList(f.schemaRegistry), addressList(f.monitor), addressList(f.pprof)) {
		if err := rpc.CheckAddress(address); err != nil {
			return cli.Usagef("%v", err)
		}
	}
	if f.pprof != "" && !server.IsLoopback(f.pprof) {
		return cli.Usagef("--pprof %s: profiles have no authentication; give a loopback address such as 127.0.0.1:6060, and reach it through a tunnel", f.pprof)
	}
	return nil
}

// advertised returns the addresses that clients and other nodes are told.
func (f *serveFlags) advertised() []string {
	if len(f.advertise) == 0 {
		return f.listen
	}
	return f.advertise
}

// checkAdvertised returns an error if the node would advertise a wildcard address.
func (f *serveFlags) checkAdvertised() error {
	told := f.advertised()
	if i := slices.IndexFunc(told, isWildcard); i >= 0 {
		return cli.Usagef("others would be told to find this node at %s, which is themselves; give --advertise HOST:PORT with the host that they know it by", told[i])
	}
	return nil
}

// exposed returns the addresses of --listen that other machines can reach, with commas between them.
func (f *serveFlags) exposed() string {
	return strings.Join(slices.DeleteFunc(slices.Clone(f.listen), server.IsLoopback), ",")
}

// exposedFlag returns a flag with the addresses that let other machines reach the node's data, or "" if there
// is no such flag.
func (f *serveFlags) exposedFlag() string {
	switch {
	case f.exposed() != "":
		return "--listen " + f.exposed()
	case f.schemaRegistry != "" && !server.IsLoopback(f.schemaRegistry):
		return "--schema-registry " + f.schemaRegistry
	}
	return ""
}

// credentials loads the TLS files that the flags name. It refuses an address beyond loopback at which
// clients need neither a login nor a certificate, unless --insecure is set.
func (f *serveFlags) credentials(security []rpc.Security) (rpc.Credentials, error) {
	switch {
	case f.clientAuth == clientAuthRequested && f.auth && f.files.CA != "":
		f.files.Requested = true
	case f.clientAuth == clientAuthRequested:
		return rpc.Credentials{}, cli.Usagef("--tls-client-auth requested needs --auth and --tls-ca; give both, or leave --tls-client-auth out")
	case f.clientAuth != clientAuthRequired:
		return rpc.Credentials{}, cli.Usagef("--tls-client-auth %q is not a mode; write required or requested", f.clientAuth)
	}
	if security != nil && security[0].Encrypted != "" {
		// The other nodes' first listeners ask for a certificate as this node's does.
		f.files.Requested = security[0].Files.Requested || security[0].Files.CA == ""
	}
	// With --listener-security, refuseOpen has judged each listener.
	isOpen := security == nil && !f.auth && f.files.CA == ""
	switch {
	case f.files.Given() && (f.files.Cert == "" || f.files.Key == ""):
		return rpc.Credentials{}, cli.Usagef("--tls-cert and --tls-key belong together, and a node that has --tls-ca needs them too")
	case isOpen && !f.insecure && f.exposedFlag() != "":
		return rpc.Credentials{}, cli.Usagef("%s: other machines could get in with neither a login nor a certificate, and do everything; "+
			"give --auth, or --tls-ca with --tls-cert and --tls-key, or say --insecure", f.exposedFlag())
	case f.files.Given():
		return f.files.ServerCredentials()
	}
	return rpc.Credentials{}, nil
}

// isWildcard reports whether an address is a wildcard such as 0.0.0.0. A node can listen there,
// but other machines cannot reach it by that address.
func isWildcard(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}

// addressList returns a list with the address, or an empty list if the address is "".
func addressList(address string) []string {
	if address == "" {
		return nil
	}
	return []string{address}
}

// newLog makes a logger that writes lines of key=value. It does not block if nobody reads its
// output.
func newLog(w *cli.LogWriter, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, cli.Usagef("--log-level %q is none of debug, info, warn, error", level)
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: l})), nil
}
