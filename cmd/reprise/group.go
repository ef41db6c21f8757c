package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newGroup() *cobra.Command {
	cmd := cli.Group("group", "List, describe, reset and delete consumer groups and share groups",
		newGroupList(), newGroupDescribe(), newGroupConfig(), newGroupReset(), newGroupDelete())
	cmd.Long = `Manage consumer groups and share groups (Kafka's queues), as kafka-consumer-groups.sh and
kafka-share-groups.sh do. To see how far a group's consumers lag, use 'reprise group describe'.`
	return cmd
}

// groupSummary is a group in the output of 'group list'. Its JSON is for scripts.
type groupSummary struct {
	Group      string `json:"group"`
	Members    int32  `json:"members"`
	Generation uint64 `json:"generation"`
	// Classic is the protocol type of a group of Kafka's classic protocol, such as "consumer".
	Classic string `json:"classic,omitempty"`
	Share   bool   `json:"share,omitempty"`
}

func classicType(mode *api.GroupMode) string {
	if mode.GetClassic() {
		return mode.GetProtocolType()
	}
	return ""
}

func newGroupList() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the consumer groups and share groups",
		Long:    `List the consumer groups and share groups, each with its number of members and its generation.`,
		Example: `  reprise group list`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := cl.ListGroups(cmd.Context())
				if err != nil {
					return err
				}
				groups := []groupSummary{}
				for _, g := range list {
					groups = append(groups, groupSummary{g.Group, g.Members, g.Generation, classicType(g.Mode), g.Mode.GetShare()})
				}
				return show(cmd.OutOrStdout(), asJSON, groups, func(out io.Writer) error { return groupTable(out, groups) })
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}

func groupTable(out io.Writer, groups []groupSummary) error {
	table := newTable(out, "GROUP", "MEMBERS", "GENERATION")
	for _, g := range groups {
		cells := []any{g.Group, g.Members, g.Generation}
		if g.Share {
			cells = append(cells, "share group")
		}
		table.row(cells...)
	}
	return table.Flush()
}

// groupView is a group in the output of 'group describe'. Its JSON is for scripts.
type groupView struct {
	Group      string            `json:"group"`
	Generation uint64            `json:"generation"`
	Assignor   string            `json:"assignor"`
	Members    []groupMemberView `json:"members"`
	Partitions []groupOffsetView `json:"partitions"`
	// Classic is as in groupSummary. Assignor is then the protocol that the members have agreed on.
	Classic string `json:"classic,omitempty"`
	// Share is set for a share group. Its partitions have a start offset and a lag, but no end or owner.
	Share bool `json:"share,omitempty"`
}

type groupMemberView struct {
	Member   uint64   `json:"member"`
	Instance string   `json:"instance,omitempty"`
	Client   string   `json:"client"`
	Epoch    uint64   `json:"epoch"`
	Topics   []string `json:"topics"`
	// Partitions lists the partitions that the member owns, such as "orders/3".
	Partitions []string `json:"partitions"`
	// Giving lists the partitions that the member has to give up.
	Giving []string `json:"giving,omitempty"`
	// KafkaMember is the member id of a Kafka client.
	KafkaMember string `json:"kafka_member,omitempty"`
}

// groupOffsetView is a partition with a committed offset or an owner.
type groupOffsetView struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Offset is the group's committed offset, or null if there is none.
	Offset *int64 `json:"offset"`
	// End is the end offset. It is null if the leader does not answer, the topic is deleted, or the
	// user may not describe the topic.
	End *int64 `json:"end"`
	// Lag counts the offsets that the group has yet to pass. It is 0 for a deleted topic.
	// Otherwise it is null if End is null, or if nothing is committed and the members' reset policy
	// (earliest or latest) decides where the group starts.
	Lag *int64 `json:"lag"`
	// Member is the partition's owner, 0 for none.
	Member uint64 `json:"member"`
	// Unavailable is set in a share group if the leader does not answer.
	Unavailable bool `json:"unavailable,omitempty"`

	id      uint64 // of the topic
	deleted bool   // the topic is deleted
	added   bool   // the partition is newer than the group, which reads it from its log start
}

func newGroupDescribe() *cobra.Command {
	return describing(describeGroup, &cobra.Command{
		Use:   "describe NAME",
		Short: "Show a group's members, their partitions, and the group's lag",
		Long: `Show a group's members, and the partitions that are assigned to each member. For each partition, also
show the group's committed offset and its lag, which is how far that offset is behind the partition's
end. A share group has a start offset in place of a committed offset.`,
		Example: `  reprise group describe billing`,
		Args:    cli.Arguments(1, 1, "the name of a group"),
	})
}

// describeGroup fetches a consumer group's members and committed offsets, and each partition's end
// offset to compute the lag.
func describeGroup(ctx context.Context, cl *client.Client, o *explanation, name string) (*groupView, error) {
	d, err := cl.DescribeGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	m, err := cl.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	v := &groupView{Group: name, Generation: d.Generation, Assignor: assignorName(d.Assignor), Members: []groupMemberView{}}
	if d.Mode.GetClassic() {
		v.Classic, v.Assignor = classicType(d.Mode), cmp.Or(d.Mode.GetProtocol(), "none")
	}
	names := topicNames(m)
	for _, g := range d.Members {
		v.Members = append(v.Members, groupMemberView{
			Member: g.Member, Instance: g.Instance, Client: cmp.Or(kafkaClient(g.Kafka.GetClient()), g.Client), Epoch: g.Epoch, Topics: g.Topics,
			Partitions: partitionList(slices.Concat(g.Keeps, g.Gives), names), Giving: partitionList(g.Gives, names),
			KafkaMember: g.Kafka.GetMember().GetId(),
		})
	}
	if v.Share = d.Mode.GetShare(); v.Share {
		v.Partitions, err = viewShares(ctx, cl, name, names)
		return v, err
	}
	v.Partitions = viewOffsets(d, names)
	var wg sync.WaitGroup
	asking := make(chan struct{}, maxAsked)
	for i := range v.Partitions {
		if _, there := names[v.Partitions[i].id]; !there {
			continue // the topic is deleted, or the user is not authorized to describe it
		}
		asking <- struct{}{}
		wg.Go(func() {
			v.Partitions[i].ask(ctx, cl, o)
			<-asking
		})
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("describe group %q: stopped before all ends were known: %w", name, err)
	}
	return v, nil
}

// kafkaClient returns the id and host of a Kafka client, such as "billing/10.0.0.7", or "" for nil.
func kafkaClient(c *api.KafkaClient) string { return c.GetId() + c.GetHost() }

// maxAsked is the maximum number of concurrent requests for partitions' end offsets.
const maxAsked = 1024

// ask gets the start and end offset of the partition. It ignores errors, so that one partition
// without a leader does not hide the others.
func (p *groupOffsetView) ask(ctx context.Context, cl *client.Client, o *explanation) {
	ctx, done := o.untilLacking(ctx, p.Topic, p.Partition)
	defer done()
	end, err := cl.ListOffsets(ctx, p.Topic, p.Partition, api.OffsetSpec_LATEST)
	if err != nil {
		return
	}
	start := end
	if p.Offset == nil || *p.Offset < end {
		if start, err = cl.ListOffsets(ctx, p.Topic, p.Partition, api.OffsetSpec_EARLIEST); err != nil {
			return
		}
	}
	p.measure(start, end)
	if p.Lag != nil && *p.Lag > 0 {
		p.leaveLeapsOut(ctx, cl)
	}
}

// leaveLeapsOut lowers p.Lag by the offsets that recoveries have leapt over. A node of an earlier release knows none.
func (p *groupOffsetView) leaveLeapsOut(ctx context.Context, cl *client.Client) {
	bounds, _ := cl.Bounds(ctx, client.TopicPartition{Topic: p.Topic, Partition: api.Partition(p.Partition)})
	next := *p.End - *p.Lag
	for _, leap := range bounds.GetLeaps() {
		*p.Lag -= max(min(leap.To, *p.End)-max(leap.From, next), 0)
	}
}

// measure sets p.End and p.Lag, given the partition's log start and end offsets.
func (p *groupOffsetView) measure(start, end int64) {
	p.End = &end
	next := start
	switch {
	case p.Offset != nil:
		next = max(start, *p.Offset)
	case start < end && !p.added:
		// No committed offset, so the lag is unknown: only the members know whether they start at
		// the earliest or the latest offset.
		return
	}
	lag := max(0, end-next)
	p.Lag = &lag
}

func assignorName(a api.Assignor) string {
	return strings.ReplaceAll(strings.ToLower(a.String()), "_", "-")
}

// topicNames maps topic ids to names.
func topicNames(m *api.MetadataResponse) map[uint64]string {
	names := make(map[uint64]string)
	for _, t := range m.Topics {
		names[t.Id] = t.Name
	}
	return names
}

func nameOf(p *api.GroupPartition, names map[uint64]string) string {
	if name, there := names[p.GetTopicId()]; there {
		return name
	}
	return cmp.Or(p.GetTopic(), fmt.Sprintf("(deleted topic %d)", p.GetTopicId()))
}

func partitionList(list []*api.GroupPartition, names map[uint64]string) []string {
	all := []string{}
	for _, p := range list {
		all = append(all, fmt.Sprintf("%s/%d", nameOf(p, names), p.Partition))
	}
	slices.Sort(all)
	return all
}

// viewOffsets lists the partitions with a committed offset or an owner, in order.
func viewOffsets(d *api.DescribeGroupResponse, names map[uint64]string) []groupOffsetView {
	list := []groupOffsetView{}
	at := func(p *api.GroupPartition) *groupOffsetView {
		i := slices.IndexFunc(list, func(v groupOffsetView) bool {
			return v.id == p.GetTopicId() && v.Partition == p.GetPartition()
		})
		if i < 0 {
			i = len(list)
			list = append(list, groupOffsetView{Topic: nameOf(p, names), Partition: p.GetPartition(), id: p.GetTopicId()})
			if _, there := names[p.GetTopicId()]; !there && p.GetTopic() == "" {
				list[i].deleted, list[i].Lag = true, new(int64(0))
			}
		}
		return &list[i]
	}
	for _, o := range d.Offsets {
		if v := at(o.Partition); o.Offset >= 0 {
			v.Offset = &o.Offset
		}
	}
	for _, m := range d.Members {
		for _, p := range slices.Concat(m.Keeps, m.Gives) {
			v := at(p)
			v.Member, v.added = m.Member, p.GetAdded()
		}
	}
	sortOffsets(list)
	return list
}

func sortOffsets(list []groupOffsetView) {
	slices.SortFunc(list, func(a, b groupOffsetView) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.id, b.id), cmp.Compare(a.Partition, b.Partition))
	})
}

func (v *groupView) table(out io.Writer) error {
	how := cli.Printable(v.Assignor)
	if v.Classic != "" {
		how = fmt.Sprintf("classic (%s), protocol %s", cli.Printable(v.Classic), how)
	}
	if v.Share {
		how = "share group"
	}
	fmt.Fprintf(out, "group %s, generation %d, %s, %d members\n", cli.Printable(v.Group), v.Generation, how, len(v.Members))
	if len(v.Members) > 0 {
		table := newTable(out, "MEMBER", "INSTANCE", "CLIENT", "EPOCH", "PARTITIONS")
		for _, m := range v.Members {
			table.row(m.Member, cmp.Or(m.Instance, "-"), cmp.Or(m.Client, "-"), m.Epoch, cmp.Or(strings.Join(m.Partitions, " "), "-"))
		}
		if err := table.Flush(); err != nil {
			return err
		}
	}
	if v.Share {
		return shareTable(out, v.Partitions)
	}
	table := newTable(out, "TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER")
	for _, p := range v.Partitions {
		end := orUnknown(p.End)
		if p.deleted {
			end = "-"
		}
		table.row(p.Topic, p.Partition, orUnknown(p.Offset), end, orUnknown(p.Lag), nodeOrNone(p.Member))
	}
	return table.Flush()
}

func newGroupDelete() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a group and its committed offsets",
		Long:    `Delete a group and its committed offsets. The group must have no members, so stop its consumers first.`,
		Example: `  reprise group delete billing`,
		Args:    cli.Arguments(1, 1, "the name of a group"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.delete(cmd, fmt.Sprintf("group %q with its offsets", args[0]), func(cl *client.Client) error {
				return cl.DeleteGroup(cmd.Context(), args[0])
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	return cmd
}
