package main

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

const verifyHelp = `Test whether a real cluster that speaks Kafka's protocol loses, duplicates or reorders records, or
breaks another guarantee.

verify creates new topics, and runs producers, consumers, groups and transactions on them. Meanwhile
it injects faults with your commands from --faults, if you give that file. At the end it reads all
records again, and checks every answer against the guarantees that the settings promise. For
example, acks=1 promises less than acks=all. verify deletes its topics unless it has found a problem.
If it may not create topics, name existing ones with --topics.

Even without faults, the clients provoke the cluster: they repeat batches, go on after they have
been replaced or have expired, abort transactions at every stage, and cut and delay their requests.

With --local, verify starts Reprise nodes on this machine instead, injects its own faults, and
requires all guarantees. As root on Linux, the faults include network faults, power failures, and
slow, stalled and failing disks. For those, each node gets a disk of its own, which needs FUSE, loop
devices and mkfs.ext4. The report names the faults that this machine does not allow.

Ctrl-C ends the load early, and a second Ctrl-C skips the final read. Faults are always undone.

The exit code is 0 if all seeds ran to their end and passed, all faults were undone, and the cleanup
succeeded. docs/guides/verify.md is the guide.`

const verifyExamples = `  # Start three Reprise nodes on this machine, and test them under faults.
  reprise-sim verify --local 3 --for 30s

  # See a failure: disks that ignore flushes lose records at a power failure. This needs root.
  reprise-sim verify --local 3 --for 15s --lying-disks

  # Test your own cluster without faults.
  reprise-sim verify --bootstrap kafka-1:9092,kafka-2:9092 --for 30s

  # See whether your faults make acks=1 lose acknowledged records.
  reprise-sim verify --bootstrap kafka-1:9092 --faults faults.yaml --acks 1 --promise durable

  # In CI.
  reprise-sim verify --local 3 --seeds 1..20 --keep-going --junit report.xml --out runs`

// localFlagNames are the flags that apply only with --local.
var localFlagNames = []string{"reprise", "disk-faults", "lying-disks", "journal-disks"}

// diskModes has the values of --disk-faults.
var diskModes = map[string]localcluster.DiskMode{
	"auto": localcluster.DisksIfPossible, "on": localcluster.HonestDisks, "off": localcluster.NoDisks,
}

var verifyHeadings = map[string][]string{
	"Load":                   {"acks", "no-idempotence", "config", "workloads", "risk-hanging", "prefix", "topics", "partitions", "replicas", "rate", "record-bytes"},
	"Local nodes":            localFlagNames,
	"Seeds":                  {"seed", "seeds", "keep-going"},
	"Reports":                {"json", "junit", "out"},
	"TLS and authentication": loginFlagNames,
}

type verifyFlags struct {
	seriesFlags
	login                                 loginFlags
	config                                verify.Config
	local                                 int
	length                                time.Duration
	reprise, faultsFile, acks, seeds, out string
	workloads, topicConfigs               []string
	keepGoing, lyingDisks, journalDisks   bool
	diskFaults                            string
	// disks is what diskFaults and lyingDisks ask for.
	disks localcluster.DiskMode
	// plan is what faultsFile has, or nil.
	plan *faults.Plan
}

func newVerify() *cobra.Command {
	f := &verifyFlags{config: verify.Defaults()}
	cmd := &cobra.Command{
		Use: "verify", Short: "Test a real Kafka or Reprise cluster under faults",
		Long: verifyHelp, Example: verifyExamples, Args: cli.NoArguments, RunE: f.run,
	}
	flags, c := cmd.Flags(), &f.config
	flags.StringSliceVar(&c.Bootstrap, "bootstrap", nil, "test the cluster of these brokers: `HOST:PORT`, or several separated by commas")
	flags.IntVar(&f.local, "local", 0, "start `N` Reprise nodes on this machine, and test those")
	flags.StringVar(&f.reprise, "reprise", "", "the reprise `file` that --local starts (default reprise beside this program, or on the PATH)")
	flags.StringVar(&f.diskFaults, "disk-faults", "auto", "whether to inject power failures and disk faults, `auto|on|off`; auto leaves them out where this machine does not allow them, and on fails there")
	flags.BoolVar(&f.journalDisks, "journal-disks", false, "give each node a second disk for its journal, which loses power together with the first; implies --disk-faults on")
	flags.BoolVar(&f.lyingDisks, "lying-disks", false, "make the nodes' disks ignore flushes, so that a power failure loses records and the run fails; implies --disk-faults on")
	flags.DurationVar(&f.length, "for", time.Minute, "how long the clients run for each seed")
	flags.StringVar(&f.faultsFile, "faults", "", "YAML `file` with the commands that inject and undo faults")
	flags.StringSliceVar(&c.Demands, "promise", nil, "require the guarantee `NAME` even if the settings do not promise it; the last includes all others:\n"+strings.Join(verify.PromiseNames(), ", "))
	flags.DurationVar(&c.Timeout, "timeout", c.Timeout, "timeout for each step of setting up and cleaning up")
	flags.DurationVar(&c.RecoveryTime, "recovery-time", c.RecoveryTime, "how long the cluster may take after the faults to recover and serve the final read")
	flags.StringVar(&f.acks, "acks", "all", "acks of the producers in the workload log, `all|1`; 1 also turns idempotence off")
	flags.BoolVar(&c.NoIdempotence, "no-idempotence", false, "turn idempotence off for the producers in the workload log")
	flags.StringArrayVar(&f.topicConfigs, "config", nil, "create the topics with the config `KEY=VALUE`, such as min.insync.replicas=2")
	flags.StringSliceVar(&f.workloads, "workloads", nil, "what the clients do: a `list` of log, groups, kip-848, transactions, shares, compaction and times;\n"+
		"log (plain produce and fetch) always runs (default all)")
	flags.BoolVar(&c.RiskHanging, "risk-hanging", false, "let requests arrive late, after the end of their transaction, even on a cluster without transaction.version 2;\n"+
		"on an older Kafka that can leave a transaction hanging, so use it only on a test cluster")
	flags.StringVar(&c.Prefix, "prefix", c.Prefix, "prefix for the names of topics, groups and transactional ids")
	flags.StringSliceVar(&c.Topics, "topics", nil, "write to this `list` of existing topics, one for each workload, instead of creating topics; nobody else may use them, and they are never deleted")
	flags.IntVar(&c.Partitions, "partitions", c.Partitions, "number of partitions of each topic")
	flags.IntVar(&c.Replicas, "replicas", 0, "replication factor (default 3, or the number of brokers if there are fewer)")
	flags.IntVar(&c.Rate, "rate", c.Rate, "produce at most this many `records` a second; a long --for lowers the default")
	flags.IntVar(&c.RecordBytes, "record-bytes", c.RecordBytes, "size of each record in bytes")
	flags.StringVar(&f.seeds, "seeds", "1..1", "run the seeds `A..B` one after another; a seed is a number that chooses the faults and provocations")
	flags.BoolVar(&f.keepGoing, "keep-going", false, "go on after a seed that does not pass")
	flags.StringVar(&f.out, "out", "", "save the HTML page and the clients' history of each seed in this `folder` (default a temporary one)")
	f.login.register(flags)
	f.register(cmd, verifyHeadings)
	return cmd
}

func newDiskServer() *cobra.Command {
	return &cobra.Command{
		Use: faultydisk.ServerCommand, Hidden: true, Args: cli.NoArguments,
		Short: "Serves the disk of a node of verify --local",
		RunE:  func(*cobra.Command, []string) error { return faultydisk.Serve() },
	}
}

// prepare checks the flags, reads their files, and completes the configuration.
func (f *verifyFlags) prepare(cmd *cobra.Command) (err error) {
	given := cmd.Flags().Changed
	switch {
	case given("local") == given("bootstrap"):
		return cli.Usagef("which cluster? Give either --bootstrap HOST:PORT or --local 3")
	case given("local") && f.local < 1:
		return cli.Usagef("--local is %d; give a number of nodes, such as 3", f.local)
	case given("topics") && (given("local") || given("partitions")):
		return cli.Usagef("--topics names topics that exist, so it goes with neither --local nor --partitions")
	case f.length < time.Second:
		return cli.Usagef("--for is %v; give at least 1s", f.length)
	case f.acks != "all" && f.acks != "1":
		return cli.Usagef("--acks is %q; give all or 1", f.acks)
	}
	for _, name := range localFlagNames {
		if given(name) && !given("local") {
			return cli.Usagef("--%s is for --local", name)
		}
	}
	if !given("rate") {
		const operationsPerRecord = 2.5 // about two, and a margin
		f.config.Rate = max(1, min(f.config.Rate, int(float64(f.config.MaxOperations())/operationsPerRecord/f.length.Seconds())))
	}
	if err := f.prepareLoad(); err != nil {
		return err
	}
	if f.local == 0 {
		return f.prepareRemote()
	}
	for _, name := range append([]string{"faults"}, loginFlagNames...) {
		if given(name) {
			return cli.Usagef("--%s is for --bootstrap; the nodes of --local have their own faults, and neither TLS nor users", name)
		}
	}
	f.config.RiskHanging = true
	f.config.Demands = append(f.config.Demands, verify.Linearizable)
	return f.prepareDisks()
}

func (f *verifyFlags) prepareDisks() error {
	mode, known := diskModes[f.diskFaults]
	switch {
	case !known:
		return cli.Usagef("--disk-faults is %q; give auto, on or off", f.diskFaults)
	case f.lyingDisks && mode == localcluster.NoDisks:
		return cli.Usagef("--lying-disks needs the disk faults; leave out --disk-faults off")
	case f.journalDisks && mode == localcluster.NoDisks:
		return cli.Usagef("--journal-disks needs the disk faults; leave out --disk-faults off")
	case f.lyingDisks:
		mode = localcluster.LyingDisks
	case f.journalDisks:
		mode = localcluster.HonestDisks
	}
	f.disks = mode
	return nil
}

func (f *verifyFlags) prepareLoad() error {
	c := &f.config
	c.LeaderAck, c.TopicConfigs = f.acks == "1", map[string]string{}
	for _, pair := range f.topicConfigs {
		key, value, found := strings.Cut(pair, "=")
		if !found || key == "" {
			return cli.Usagef("--config %q: it has the form KEY=VALUE", pair)
		}
		c.TopicConfigs[key] = value
	}
	if f.workloads != nil {
		c.Workloads = nil
	}
	for _, name := range f.workloads {
		c.Workloads = append(c.Workloads, verify.Workload(name))
	}
	if err := c.Check(); err != nil {
		return cli.Usagef("%v", err)
	}
	return nil
}

func (f *verifyFlags) prepareRemote() (err error) {
	for _, address := range f.config.Bootstrap {
		if err := rpc.CheckAddress(address); err != nil {
			return cli.Usagef("--bootstrap: %v", err)
		}
	}
	if f.faultsFile != "" {
		if f.plan, err = faults.Load(f.faultsFile); err != nil {
			return cli.Usagef("--faults: %v", err)
		}
	}
	f.config.Options, err = f.login.options()
	return err
}

func (f *verifyFlags) clusterName() string {
	return cmp.Or(strings.Join(f.config.Bootstrap, ","), "local nodes")
}
