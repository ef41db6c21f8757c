package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

type resetFlags struct {
	connection
	topics               []string
	toEarliest, toLatest bool
	toOffset, shiftBy    int64
	toTime               string
	execute, asJSON      bool

	// The field what names the flag that chooses the new offsets, such as "to-time".
	what string
	// The field at is the value of --to-time, in milliseconds.
	at int64
	// The field share is set for a share group.
	share bool
}

func newGroupReset() *cobra.Command {
	var f resetFlags
	cmd := &cobra.Command{
		Use:   "reset NAME",
		Short: "Change a group's offsets, to read records again or to skip them",
		Long: `Change a group's committed offsets, so that its consumers read records again or skip them. The group
must have no members, so stop its consumers first. Choose the new offsets with --shift-by or one of
the --to flags. The command only prints the old and new offsets, unless you add --execute.

With --topic, the command resets all partitions of those topics. Without --topic, it resets every
partition in which the group has committed an offset.

A share group gets new start offsets, by default in all topics that it has used. Every record from
the new start offset on is delivered again, even if the group has already finished that record.`,
		Example: `  # Preview going back by 90 minutes.
  reprise group reset billing --topic orders --to-time 90m

  # Go back by 100 offsets in each partition.
  reprise group reset billing --shift-by -100 --execute`,
		Args: cli.Arguments(1, 1, "the name of a group"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd.Flags().Changed); err != nil {
				return err
			}
			return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				return f.reset(cmd.Context(), cl, args[0], cmd.OutOrStdout())
			})
		},
	}
	f.register(cmd)
	registerJSON(cmd, &f.asJSON)
	flags := cmd.Flags()
	flags.StringSliceVar(&f.topics, "topic", nil, "comma-separated `names` of the topics to reset (default: wherever the group has committed offsets)")
	flags.BoolVar(&f.toEarliest, "to-earliest", false, "reset to the oldest record that still exists")
	flags.BoolVar(&f.toLatest, "to-latest", false, "reset to the end of each partition, which skips all existing records")
	flags.Int64Var(&f.toOffset, "to-offset", 0, "reset to this `offset` in each partition")
	flags.StringVar(&f.toTime, "to-time", "", "reset to this `TIME`, given in RFC 3339 (2026-01-31T15:04:05Z), as milliseconds since 1970, or as an age such as 90m")
	flags.Int64Var(&f.shiftBy, "shift-by", 0, "move each offset forward by this `number`, or back if the number is negative")
	flags.BoolVar(&f.execute, "execute", false, "change the offsets, instead of only printing them")
	return cmd
}

func (f *resetFlags) check(given func(string) bool) error {
	for _, name := range []string{"to-earliest", "to-latest", "to-offset", "to-time", "shift-by"} {
		switch {
		case name == "to-earliest" && !f.toEarliest, name == "to-latest" && !f.toLatest:
			// Treat --to-earliest=false and --to-latest=false as not given.
		case given(name) && f.what != "":
			return cli.Usagef("--%s and --%s both say where to; give one", f.what, name)
		case given(name):
			f.what = name
		}
	}
	switch {
	case f.what == "":
		return cli.Usagef("group reset needs one of --to-earliest, --to-latest, --to-offset, --to-time and --shift-by")
	case f.toOffset < 0:
		return cli.Usagef("--to-offset %d: it must not be negative", f.toOffset)
	case f.what != "to-time":
		return nil
	}
	at, err := parseTime("to-time", f.toTime, time.Now())
	f.at = at
	return err
}

// resetView shows a partition's committed offset before and after a reset. Scripts rely on its JSON
// form.
type resetView struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// From is null if there was no committed offset.
	From *int64 `json:"from"`
	To   int64  `json:"to"`

	id uint64
}

func (f *resetFlags) reset(ctx context.Context, cl *client.Client, group string, out io.Writer) error {
	d, err := cl.DescribeGroup(ctx, group)
	if err != nil {
		return err
	}
	if n := len(d.Members); n > 0 {
		return fmt.Errorf("reset offsets of group %q: it has %d members, which go on from where they are; stop them first", group, n)
	}
	read, write := cl.FetchOffsets, cl.ResetOffsets
	if f.share = d.Mode.GetShare(); f.share {
		read, write = cl.ShareOffsets, cl.ResetShares
	}
	current, err := read(ctx, group)
	if err != nil {
		return err
	}
	plan, err := f.plan(ctx, cl, current)
	if err != nil {
		return err
	}
	if f.execute && len(plan) > 0 {
		var offsets []*api.GroupOffset
		for _, v := range plan {
			offsets = append(offsets, &api.GroupOffset{
				Partition: &api.GroupPartition{TopicId: v.id, Partition: v.Partition, Topic: v.Topic}, Offset: v.To,
			})
		}
		if err := write(ctx, group, offsets); err != nil {
			return err
		}
		if !f.asJSON {
			f.reportChange(fmt.Sprintf("reset the offsets of group %q", group))
		}
	}
	return show(out, f.asJSON, plan, func(out io.Writer) error {
		table := newTable(out, "TOPIC", "PARTITION", "FROM", "TO")
		for _, v := range plan {
			from := orUnknown(v.From)
			if f.share && v.From == nil {
				from = notBegun
			}
			table.row(v.Topic, v.Partition, from, v.To)
		}
		if err := table.Flush(); err != nil || f.execute {
			return err
		}
		_, err := fmt.Fprintln(out, "nothing was changed; add --execute to do it")
		return err
	})
}

// plan returns the current and the new offset of each partition to reset. It changes nothing.
func (f *resetFlags) plan(ctx context.Context, cl *client.Client, offsets []*api.GroupOffset) ([]resetView, error) {
	m, err := cl.Metadata(ctx, f.topics...)
	if err != nil {
		return nil, err
	}
	if err := checkAvailable(offsets, topicNames(m)); err != nil {
		return nil, err
	}
	plan := []resetView{}
	for _, t := range m.Topics {
		// A share group would ignore the reset in the partitions where it has not begun.
		whole := len(f.topics) > 0 || f.share && f.what != "shift-by" &&
			slices.ContainsFunc(offsets, func(o *api.GroupOffset) bool { return o.GetPartition().GetTopicId() == t.Id })
		for _, p := range t.Partitions {
			v := resetView{Topic: t.Name, Partition: p.Partition, id: t.Id}
			at := slices.IndexFunc(offsets, func(o *api.GroupOffset) bool {
				return o.GetPartition().GetTopicId() == t.Id && o.Partition.Partition == p.Partition && o.Offset >= 0
			})
			if at >= 0 {
				v.From = &offsets[at].Offset
			} else if !whole {
				continue
			}
			if v.To, err = f.target(ctx, cl, v); err != nil {
				return nil, err
			}
			plan = append(plan, v)
		}
	}
	return plan, nil
}

// target returns the new offset of a partition.
func (f *resetFlags) target(ctx context.Context, cl *client.Client, v resetView) (int64, error) {
	start, end, err := f.bounds(ctx, cl, v)
	if err != nil {
		return 0, err
	}
	to := start
	switch f.what {
	case "to-latest":
		to = end
	case "to-offset":
		to = f.toOffset
	case "to-time":
		if to, _, _, err = cl.OffsetAtTime(ctx, v.Topic, v.Partition, f.at); err != nil {
			return 0, err
		}
	case "shift-by":
		if v.From == nil {
			return 0, fmt.Errorf("group has committed nothing in %s partition %d, so there is nothing to shift; use another target for it", v.Topic, v.Partition)
		}
		// The record at the committed offset may be deleted. Then the group would continue at the
		// log start, so shift from there.
		to = shifted(min(max(*v.From, start), end), f.shiftBy)
	}
	return min(max(to, start), end), nil
}

// bounds returns the lowest and the highest offset for a reset. A share group may get the records of open and
// aborted transactions, so its end is that of the log.
func (f *resetFlags) bounds(ctx context.Context, cl *client.Client, v resetView) (start, end int64, err error) {
	if f.share {
		b, err := cl.Bounds(ctx, client.TopicPartition{Topic: v.Topic, ID: api.TopicID(v.id), Partition: api.Partition(v.Partition)})
		return b.GetStart(), b.GetEnd(), err
	}
	if start, err = cl.ListOffsets(ctx, v.Topic, v.Partition, api.OffsetSpec_EARLIEST); err == nil {
		end, err = cl.ListOffsets(ctx, v.Topic, v.Partition, api.OffsetSpec_LATEST)
	}
	return start, end, err
}

// shifted returns from+by, or math.MaxInt64 if the sum would overflow.
func shifted(from, by int64) int64 { return from + min(by, math.MaxInt64-from) }
