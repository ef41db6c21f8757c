package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// commitEvery is the interval at which a group's consumer commits the printed records.
const commitEvery = 5 * time.Second

// checkGroup validates the flags for a consumer of a group.
func (f *consumeFlags) checkGroup(changed func(string) bool) (core.ResetPolicy, error) {
	switch {
	case f.topic == "":
		return 0, cli.Usagef("consume needs --topic")
	case f.max < 0:
		return 0, cli.Usagef("--max %d: it must not be negative", f.max)
	case changed("partition") || changed("from-time"):
		return 0, cli.Usagef("--group goes on where the group is, in the partitions it is given: leave --partition and --from-time out; see group reset")
	case f.untilEnd:
		return 0, cli.Usagef("--until-end: a member of a group does not know the end of what others read; leave --group or --until-end out")
	case f.from == "earliest":
		return core.ResetEarliest, nil
	case f.from == "latest":
		return core.ResetLatest, nil
	}
	return 0, cli.Usagef("--from %q: with --group it is earliest or latest, and counts where the group has committed nothing", f.from)
}

// member is the part of client.Subscription that a groupConsumer needs.
type member interface {
	Poll(ctx context.Context) ([]client.GroupRecord, error)
	Done()
	CommitOffsets(ctx context.Context, positions []core.CommitPosition) error
	Close(ctx context.Context) error
}

// groupConsumer prints the records that a group member receives, and commits them.
type groupConsumer struct {
	ctx     context.Context
	member  member
	printer *printer
	log     io.Writer
	// owned are the partitions that the member owns.
	owned map[core.TopicPartition]bool
	// printed holds the next offset to commit for each owned partition with uncommitted records.
	printed  map[core.TopicPartition]api.Offset
	lastTime time.Time
	// failed is the error of the last commit, nil if it succeeded.
	failed error
	// ask returns an error if the topic is missing or the cluster does not answer.
	ask    func(context.Context) error
	outage outage
}

// consumeGroup prints records as a member of a consumer group, until --max is reached or ctx ends.
func (f *consumeFlags) consumeGroup(ctx context.Context, cl *client.Client, reset core.ResetPolicy, out, log io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g := &groupConsumer{
		ctx: ctx, log: log, owned: map[core.TopicPartition]bool{}, printed: map[core.TopicPartition]api.Offset{}, lastTime: time.Now(),
		printer: f.newPrinter(out, stop),
	}
	g.outage = outage{says: log, lacks: f.describeMissing}
	g.ask = func(ctx context.Context) error {
		limited, cancel := context.WithTimeout(ctx, min(f.timeout, attemptTime))
		defer cancel()
		if _, err := cl.Metadata(limited, f.topic); err != nil {
			return err
		}
		_, err := cl.DescribeGroup(limited, f.group)
		return err
	}
	options := client.SubscribeOptions{
		Group: f.group, Topics: []string{f.topic}, Reset: reset,
		Assigned: g.assigned, Revoked: g.revoked, Lost: g.lost, Displaced: g.displaced,
	}
	subscription, err := cl.Subscribe(ctx, options)
	if err != nil {
		return err
	}
	g.member = subscription
	return g.run(f.timeout)
}

// run prints and commits records until --max is reached or the command is stopped. The last commit
// may then take up to timeout.
func (g *groupConsumer) run(timeout time.Duration) error {
	err := printingResult(g.ctx, g.follow())
	if errors.Is(err, cli.ErrUnread) {
		clear(g.printed) // the reader may have ended before it read these records
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(g.ctx), timeout)
	defer cancel()
	g.ctx = ctx
	err = errors.Join(err, g.member.Close(ctx))
	if g.failed != nil {
		err = errors.Join(err, fmt.Errorf("what was printed last is not committed, and the group reads it again: %w", g.failed))
	}
	return err
}

func (g *groupConsumer) follow() error {
	for {
		if len(g.owned) == 0 || g.outage.lasts() {
			g.checkOutage()
		}
		records, err := g.poll()
		if errors.Is(err, &client.Error{Code: api.Code_POLL_OVERDUE}) {
			// The member polled too late, because printing was blocked by a slow reader of stdout.
			// Report that and keep polling.
			fmt.Fprintln(g.log, err)
			continue
		}
		if err != nil || g.ctx.Err() != nil {
			return err
		}
		for _, r := range records {
			if g.ctx.Err() != nil {
				return nil
			}
			if err := g.printer.print(r); err != nil {
				return err
			}
			// Poll can return records of a partition that the member lost during that same call.
			// Leave such a partition out of the next commit, which would otherwise fail.
			if g.owned[r.TopicPartition] {
				g.printed[r.TopicPartition] = r.Offset + 1
			}
		}
		g.member.Done()
		if g.ctx.Err() != nil {
			return nil // Close revokes the partitions, which commits the printed records
		}
		if time.Since(g.lastTime) >= commitEvery {
			g.commit(func(core.TopicPartition) bool { return true })
		}
	}
}

// checkOutage probes the cluster, and tells the user when an outage begins or ends. Having no
// partitions does not by itself show an outage or a missing topic, because other members may own
// them all.
func (g *groupConsumer) checkOutage() {
	began := time.Now()
	err := g.ask(g.ctx)
	switch {
	case g.ctx.Err() != nil:
	case err != nil && (!isPermanent(err) || errors.Is(err, client.ErrUnknownTopic)):
		g.outage.begin(g.ctx, began, err)
	default:
		g.outage.end()
	}
}

// poll waits for records, but no longer than until the next commit is due.
func (g *groupConsumer) poll() ([]client.GroupRecord, error) {
	ctx, cancel := context.WithDeadline(g.ctx, g.lastTime.Add(commitEvery))
	defer cancel()
	records, err := g.member.Poll(ctx)
	if ctx.Err() != nil {
		return records, nil
	}
	return records, err
}

// commit commits the offsets of the printed records, in the partitions p for which of(p) is true. A
// failure is only logged and kept in g.failed, because a later commit may succeed.
func (g *groupConsumer) commit(of func(core.TopicPartition) bool) {
	g.lastTime = time.Now()
	var list []core.CommitPosition
	for p, offset := range g.printed {
		if of(p) {
			list = append(list, core.CommitPosition{TopicPartition: p, Offset: offset})
		}
	}
	slices.SortFunc(list, func(a, b core.CommitPosition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if len(list) == 0 {
		return
	}
	if err := g.member.CommitOffsets(g.ctx, list); err != nil {
		fmt.Fprintln(g.log, "not committed:", err)
		g.failed = err
		return
	}
	g.failed = nil
	for _, p := range list {
		fmt.Fprintf(g.log, "committed %s/%d at offset %d\n", p.Topic, p.Partition, p.Offset)
		delete(g.printed, p.TopicPartition)
	}
}

func (g *groupConsumer) assigned(list []core.AssignedPartition) {
	for _, p := range list {
		fmt.Fprintf(g.log, "assigned %s/%d from offset %d\n", p.Topic, p.Partition, p.Offset)
		g.owned[p.TopicPartition] = true
	}
}

func (g *groupConsumer) revoked(list []core.TopicPartition) {
	g.commit(func(p core.TopicPartition) bool { return slices.Contains(list, p) })
	g.forget("revoked", list)
}

func (g *groupConsumer) lost(list []core.TopicPartition) { g.forget("lost", list) }

func (g *groupConsumer) displaced(p core.DisplacedPartition) {
	if p.From > p.To {
		fmt.Fprintf(g.log, "%s/%d has no offset %d, where the group stood: it goes on at offset %d\n", p.Topic, p.Partition, p.From, p.To)
		return
	}
	fmt.Fprintf(g.log, "%s/%d: offsets %d to %d were deleted before the group had read them: it goes on at offset %d\n",
		p.Topic, p.Partition, p.From, p.To-1, p.To)
}

func (g *groupConsumer) forget(word string, list []core.TopicPartition) {
	for _, p := range list {
		fmt.Fprintf(g.log, "%s %s/%d\n", word, p.Topic, p.Partition)
	}
	maps.DeleteFunc(g.owned, func(p core.TopicPartition, _ bool) bool { return slices.Contains(list, p) })
	maps.DeleteFunc(g.printed, func(p core.TopicPartition, _ api.Offset) bool { return slices.Contains(list, p) })
}
