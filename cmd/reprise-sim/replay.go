package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server/eventlog"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// replayFlags are the flags of 'reprise-sim replay'. With --until or --log, the simulation runs in
// this process instead of a child, so that a debugger can follow it.
type replayFlags struct {
	runFlags
	until string
	logs  []string
}

func newReplay() *cobra.Command {
	f := &replayFlags{jobs: 1}
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Run a saved plan again, stop it at a moment, or print a node's log",
		Long: `Run a saved plan again on this build, and print its verdict. On the build that saved the plan, the
run repeats exactly. FILE is a plan, a saved run (*.run.gz), or any of the files that 'run --save'
has written for a seed.

--until stops the run at a moment, and prints the state of each node and the requests that wait.
--log prints the log that a node would have written on a real machine. With either flag the
simulation runs in this process, so you can follow it in a debugger.

Times are simulated milliseconds since the cluster was ready, as in a story and in 'trace'.`,
		Example: `  # Disks that lie about fsync give you a failure to replay.
  reprise-sim run --lying-disks --seed 1 --save failures
  reprise-sim replay failures/seed-1.plan.json
  reprise-sim replay failures/seed-1.plan.json --until 207.354
  reprise-sim replay failures/seed-1.plan.json --log n1:debug`,
		Args: files(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.plan = planOf(args[0])
			if f.until == "" && f.logs == nil {
				return f.replay(cmd)
			}
			return f.watch(cmd)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.faultCounts, "fault-counts", false, faultCountsUsage)
	flags.BoolVar(&f.json, "json", false, "print one JSON object instead of text")
	flags.StringVar(&f.trace, "trace", "", "write every event of the run to this `file`, one on each line")
	flags.StringVar(&f.until, "until", "", "stop at this `millisecond`, and print the state of every node")
	flags.StringSliceVar(&f.logs, "log", nil, "print the log of this `node`, such as n2, or n2:debug to include debug lines; you may repeat the flag")
	for _, other := range []string{"json", "trace"} {
		cmd.MarkFlagsMutuallyExclusive(other, "until")
		cmd.MarkFlagsMutuallyExclusive(other, "log")
	}
	return cmd
}

// replay runs the plan in a child process, and prints its verdict.
func (f *replayFlags) replay(cmd *cobra.Command) error {
	if err := f.run(cmd); err != nil {
		return err
	}
	p, err := readPlan(f.plan, io.Discard) // run has named the unknown fields
	if err == nil {
		tellIfGone(cmd.ErrOrStderr(), f.plan, p)
	}
	return err
}

// watch runs the plan in this process. It prints the logs of the nodes selected by --log, and the
// state of all nodes at the time given by --until.
func (f *replayFlags) watch(cmd *cobra.Command) error {
	until, err := parseMoment(f.until)
	if err != nil {
		return err
	}
	levels, err := parseLogs(f.logs)
	if err != nil {
		return err
	}
	p, err := readPlan(f.plan, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	logs := newNodeLogs(levels)
	result := sim.Run(p, sim.Options{Record: true, Until: until, Traced: logs.add})
	if err := logs.check(); err != nil {
		return err
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	logs.write(out, result.Recording.Ready)
	if until > 0 {
		writeStates(out, until, result)
	} else {
		fmt.Fprintf(out, "seed %d: %s\n", p.Seed, result.Verdict)
	}
	err = out.Flush()
	if until == 0 && result.Verdict != checker.Fail {
		tellIfGone(cmd.ErrOrStderr(), f.plan, p)
	}
	return err
}

// parseMoment reads a time in milliseconds. It returns 0 for "".
func parseMoment(text string) (env.Time, error) {
	if text == "" {
		return 0, nil
	}
	millis, err := strconv.ParseFloat(text, 64)
	if t := math.Round(millis * 1000); err == nil && t >= 1 && t < 1<<50 {
		return env.Time(t) * env.Microsecond, nil
	}
	return 0, cli.Usagef("--until %q: it is a time after the cluster was ready, in milliseconds such as 1207.354", text)
}

// parseLogs reads values of the form NODE or NODE:LEVEL.
func parseLogs(values []string) (map[string]slog.Level, error) {
	levels := make(map[string]slog.Level)
	for _, value := range values {
		node, name, given := strings.Cut(value, ":")
		var level slog.Level // info
		if given && level.UnmarshalText([]byte(name)) != nil {
			return nil, cli.Usagef("--log %q: %q is none of debug, info, warn, error", value, name)
		}
		levels[node] = level
	}
	return levels, nil
}

// nodeLogs collects what the chosen nodes log.
type nodeLogs struct {
	// sinks maps a node's name to its logger. All loggers write to the buffer below.
	sinks map[string]trace.Sink
	text  *strings.Builder
	// nodes are all nodes that reported anything.
	nodes map[string]bool
	lines []logLine
}

type logLine struct {
	at   env.Time
	node string
	text string
}

func newNodeLogs(levels map[string]slog.Level) *nodeLogs {
	l := &nodeLogs{sinks: make(map[string]trace.Sink), text: &strings.Builder{}, nodes: make(map[string]bool)}
	withoutTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	for node, level := range levels {
		l.sinks[node] = eventlog.New(slog.New(slog.NewTextHandler(l.text, &slog.HandlerOptions{Level: level, ReplaceAttr: withoutTime})))
	}
	return l
}

// add keeps the line that a node logs for an event, if there is one.
func (l *nodeLogs) add(at env.Time, node string, e trace.Event) {
	l.nodes[node] = true
	if sink := l.sinks[node]; sink != nil {
		sink(e)
	}
	if l.text.Len() > 0 {
		l.lines = append(l.lines, logLine{at, node, l.text.String()})
		l.text.Reset()
	}
}

// check returns an error if a chosen node is not in the run.
func (l *nodeLogs) check() error {
	for _, node := range slices.Sorted(maps.Keys(l.sinks)) {
		if !l.nodes[node] {
			return cli.Usagef("--log %s: this run has no such node; it has %s", node, strings.Join(slices.Sorted(maps.Keys(l.nodes)), ", "))
		}
	}
	return nil
}

func (l *nodeLogs) write(out io.Writer, ready env.Time) {
	for _, line := range l.lines {
		fmt.Fprintf(out, "%13.3f ms  %s  %s", inMillis(line.at-ready), line.node, line.text)
	}
}

func inMillis(t env.Time) float64 { return float64(t/env.Microsecond) / 1000 }

// writeStates says what each node was doing when the run was stopped or ended, and who waited for
// an answer.
func writeStates(out io.Writer, until env.Time, r *sim.Result) {
	record := r.Recording
	if end := env.Time(r.VirtualMillis)*env.Millisecond - record.Ready; end < until-env.Millisecond {
		fmt.Fprintf(out, "The run ended before that, at %.0f ms: %s", inMillis(end), r.Verdict)
		if v := r.Violation; v != nil {
			fmt.Fprintf(out, ", %s: %s", v.Name, v.Message)
		}
		fmt.Fprintln(out)
	} else {
		fmt.Fprintf(out, "The nodes at %.3f ms:\n", inMillis(until))
	}
	for i := range r.Nodes {
		writeNode(out, record, &r.Nodes[i])
	}
	fmt.Fprintln(out, "\nClients that wait:")
	if waiting := unanswered(record, r.History); len(waiting) > 0 {
		for _, e := range waiting {
			fmt.Fprintf(out, "  since %.3f ms: %s\n", inMillis(e.At-record.Ready), story.Event(record, r.History, e))
		}
	} else {
		fmt.Fprintln(out, "  none")
	}
}

func writeNode(out io.Writer, r *recording.Recording, n *sim.NodeState) {
	doing := []string{"is down"}
	if n.Up {
		doing[0] = "is up"
	}
	if n.Paused {
		doing = append(doing, "paused")
	}
	if n.HasTimer {
		doing = append(doing, fmt.Sprintf("its timer is due in %.3f ms", inMillis(n.Timer)))
	}
	if len(n.Awaited) > 0 {
		doing = append(doing, "it waits for answers from "+strings.Join(n.Awaited, ", "))
	}
	fmt.Fprintf(out, "\n%s %s\n", n.Host, strings.Join(doing, ", "))
	for i := range n.Replicas {
		s := &n.Replicas[i]
		fmt.Fprintf(out, "  %s; segments: %d, with %d bytes", story.Replica(r, &s.State), s.Segments, s.Bytes)
		if s.Proposals > 0 {
			fmt.Fprintf(out, "; commands that wait: %d", s.Proposals)
		}
		if s.Reads > 0 {
			fmt.Fprintf(out, "; reads that wait for a majority: %d", s.Reads)
		}
		if s.Fetches > 0 {
			fmt.Fprintf(out, "; fetches that wait for records: %d", s.Fetches)
		}
		fmt.Fprintln(out)
	}
	for _, g := range n.Groups {
		fmt.Fprintf(out, "  coordinates group %s: %s, members: %d, generation %d, records behind: %d\n", g.Group, g.State, g.Members, g.Generation, g.Lag)
	}
}

// unanswered returns the events at which clients began operations that have no answer yet.
func unanswered(r *recording.Recording, h *histories.History) []*recording.Event {
	open := make(map[histories.Process]*recording.Event)
	for i := range r.Events {
		switch e := &r.Events[i]; e.Kind {
		case recording.Asked:
			open[h.Events[e.Index].Process] = e
		case recording.Told:
			delete(open, h.Events[e.Index].Process)
		}
	}
	return slices.SortedFunc(maps.Values(open), func(a, b *recording.Event) int { return cmp.Compare(a.Index, b.Index) })
}
