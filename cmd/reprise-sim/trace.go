package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// traceFlags choose events of a run.
type traceFlags struct {
	of              chosen
	partition, host string
	from, until     int64 // milliseconds since the cluster was ready
	states          bool
}

func newTrace() *cobra.Command {
	var f traceFlags
	cmd := &cobra.Command{
		Use:   "trace [FILE]",
		Short: "Print the events of a run, filtered by partition, host or time",
		Long: `Print the events of a run: messages, disk writes and fsyncs, changes of replicas, faults, and the
requests and answers of clients. A run has many thousands of events, so filter them with the flags.
Times are simulated milliseconds since the cluster was ready.

Name the run by --seed or by FILE. FILE is a plan, a saved run (*.run.gz), or any of the files that
'run --save' has written for a seed.`,
		Example: `  # Save the demo's failed run, and look at the moment of its power failure.
  reprise-sim demo --out demo.run.gz
  reprise-sim trace demo.run.gz --partition log/0 --from 100 --until 310
  reprise-sim trace demo.run.gz --host n1 --until 299 --states`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.until < f.from {
				return cli.Usagef("--from %d is after --until %d", f.from, f.until)
			}
			a, err := f.of.recordedRun(args, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			r := a.result
			if !slices.ContainsFunc(r.Recording.Events, func(e recording.Event) bool { return f.chooses(r.Recording, r.History, &e) }) {
				fmt.Fprintln(cmd.ErrOrStderr(), "no event of this run matches --partition and --host; leave them out to see its names")
			}
			return f.print(cmd.OutOrStdout(), r)
		},
	}
	f.of.addPlanFlags(cmd, "run this seed and print its events")
	flags := cmd.Flags()
	flags.StringVar(&f.partition, "partition", "", "print only events of this `partition`, such as log/1 (topic log, partition 1) or meta (the cluster's metadata)")
	flags.StringVar(&f.host, "host", "", "print only events of this `host`, such as the node n2 or the client c1")
	flags.Int64Var(&f.from, "from", -1<<40, "print only events from this `millisecond` on (default the start of the run)")
	flags.Int64Var(&f.until, "until", 1<<40, "print only events up to this `millisecond` (default the end of the run)")
	for _, name := range []string{"from", "until"} {
		flags.Lookup(name).DefValue = "0" // so that the help does not show the huge numbers
	}
	flags.BoolVar(&f.states, "states", false, "after the events, print each replica's role and term, and how far its log is written, synced, committed and applied")
	return cmd
}

// print prints the chosen events of a run.
func (f *traceFlags) print(to io.Writer, result *sim.Result) error {
	r, out := result.Recording, bufio.NewWriter(to)
	states := make(map[replica]*recording.State)
	for i := range r.Events {
		e := &r.Events[i]
		micros := r.Micros(e)
		if micros > 1000*f.until {
			break
		}
		updateStates(states, e)
		if micros >= 1000*f.from && f.chooses(r, result.History, e) {
			fmt.Fprintf(out, "%13.3f ms  %s\n", float64(micros)/1000, story.Event(r, result.History, e))
		}
	}
	if r.Omitted > 0 {
		fmt.Fprintf(out, "%d more events were not recorded\n", r.Omitted)
	}
	if f.states {
		f.printStates(out, r, states)
	}
	return out.Flush()
}

// chooses reports whether an event belongs to the chosen host and partition.
func (f *traceFlags) chooses(r *recording.Recording, h *histories.History, e *recording.Event) bool {
	if f.host != "" && e.Host != f.host && e.Peer != f.host {
		return false
	}
	switch {
	case f.partition == "":
		return true
	case e.State != nil:
		return r.Partition(e.State.Group) == f.partition
	case e.Kind == recording.Asked || e.Kind == recording.Told || e.Kind == recording.Owned:
		return story.Concerns(h, e.Index, f.partition)
	}
	return slices.ContainsFunc(e.Parts, func(p recording.Part) bool { return p.Partition == f.partition })
}

// replica names a replica by its host and its raft group.
type replica struct {
	host  string
	group api.GroupID
}

// updateStates stores the state that an event reports for a replica, and forgets the replicas of a
// stopped host.
func updateStates(states map[replica]*recording.State, e *recording.Event) {
	switch e.Kind {
	case recording.Changed:
		states[replica{e.Host, e.State.Group}] = e.State
	case recording.Stopped:
		for key := range states {
			if key.host == e.Host {
				delete(states, key)
			}
		}
	}
}

func (f *traceFlags) printStates(out io.Writer, r *recording.Recording, states map[replica]*recording.State) {
	keys := make([]replica, 0, len(states))
	for key := range states {
		if (f.host == "" || key.host == f.host) && (f.partition == "" || r.Partition(key.group) == f.partition) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b replica) int {
		return cmp.Or(cmp.Compare(r.Partition(a.group), r.Partition(b.group)), cmp.Compare(a.host, b.host))
	})
	fmt.Fprintln(out, "\nThe replicas then:")
	for _, key := range keys {
		fmt.Fprintf(out, "  %s: %s\n", key.host, story.Replica(r, states[key]))
	}
}
