package main

import (
	"errors"
	"os"
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

const about = `Measure Reprise beside Apache Kafka and NATS JetStream, each as three processes on this machine
with three copies of a record. The systems take turns in each row. Every round is logged to stderr,
and the table of medians goes to stdout, also after Ctrl-C.

reprise has its own client; reprise-franz has franz-go, with the same settings as against Kafka.
kafka and nats acknowledge without a sync, as they are installed; kafka-synced syncs each write.
floor is three synced copies without a broker. Kafka and java-defaults need Java 25 and Maven.

Rows, with records of 1 KiB and one partition unless they say otherwise:`

// quickDefaults are the flag values that --quick implies. Flags given explicitly override them.
var quickDefaults = map[string]string{"rows": "callers-1,callers-64,stream-1", "each": "2s", "warm-up": "30s"}

type flags struct {
	systems, binaries, rows []string
	rounds                  int
	each, warmUp            time.Duration
	latencyRate             uint
	data, chart             string
	quick, profile          bool
}

func main() { cli.Main(newRoot()) }

func newRoot() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:     "bench",
		Long:    about + describeRows(),
		Example: "  bench --quick\n  bench --systems reprise --reprise before=old/reprise --rows 'stream-*,kill'",
		Args:    cli.NoArguments,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return f.applyQuick(cmd.Flags()) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := newSession(&f, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			// Ignore SIGPIPE, so that the servers' data is removed even if stdout is closed early.
			cli.OutliveReaders()
			return s.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f.register(cmd.Flags())
	cmd.AddCommand(&cobra.Command{
		Use: faultydisk.ServerCommand, Hidden: true, Args: cli.NoArguments,
		RunE: func(*cobra.Command, []string) error { return faultydisk.Serve() },
	})
	return cmd
}

func (f *flags) register(set *pflag.FlagSet) {
	var systems []string
	for _, s := range allSystems {
		systems = append(systems, string(s))
	}
	set.StringSliceVar(&f.systems, "systems", systems, "columns; ratios compare the first with each other one")
	set.StringArrayVar(&f.binaries, "reprise", nil, "a further column `NAME=PATH` with the servers of another binary; the client stays this program's, and is franz-go if reprise-franz comes first")
	set.StringSliceVar(&f.rows, "rows", []string{"*"}, "rows by name; * stands for any text")
	set.IntVar(&f.rounds, "rounds", 3, "how often each system runs each row")
	set.DurationVar(&f.each, "each", 5*time.Second, "how long a load lasts; it ends early at 2 GiB of records")
	set.DurationVar(&f.warmUp, "warm-up", 3*time.Minute, "how long Kafka is loaded after its start, and at most before each row, until it is steady; the others stop sooner")
	set.UintVar(&f.latencyRate, "latency-rate", 0, "records a second that the row latency offers to all systems alike")
	set.StringVar(&f.data, "data", os.TempDir(), "`folder` to make the data folder in; not on tmpfs")
	set.StringVar(&f.chart, "chart", "", "SVG `file` to draw the rates in, relative to Kafka or else to the first column")
	set.BoolVar(&f.profile, "profile", true, "run each row once more on Reprise, for its event loops' share of the CPU and their longest step")
	set.BoolVar(&f.quick, "quick", false, "three short rows after a short warm-up: about 6 minutes")
}

func (f *flags) applyQuick(set *pflag.FlagSet) (err error) {
	for name, value := range quickDefaults {
		if f.quick && !set.Changed(name) {
			err = errors.Join(err, set.Set(name, value))
		}
	}
	return err
}

func (f *flags) check() error {
	switch {
	case f.rounds < 1 || f.each <= 0 || f.warmUp < 0:
		return cli.Usagef("--rounds and --each are above 0, and --warm-up is 0 or more")
	case runtime.GOOS != "linux":
		return errors.New("the benchmark runs only on Linux, because it reads /proc")
	case f.chart != "": // a wrong path should fail now, and not after the run
		file, err := os.OpenFile(f.chart, os.O_WRONLY|os.O_CREATE, 0o666)
		if err != nil {
			return cli.Usagef("--chart: %v", err)
		}
		return file.Close()
	}
	return nil
}

// checkDisk returns an error if the folder is on an in-memory file system.
func checkDisk(folder string) error {
	fs, err := osenv.FileSystem(folder)
	if fs == "tmpfs" || fs == "ramfs" {
		return cli.Usagef("%s is on %s, where a sync does nothing: name a folder on a disk with --data", folder, fs)
	}
	return err
}
