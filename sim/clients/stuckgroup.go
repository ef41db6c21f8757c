package clients

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// missing explains why the consumer group has not finished, if it has not.
func (a *audit) missing() testbed.Unmet {
	about := oracle.About(oracle.Consumers)
	switch {
	case !a.stopping && a.lastError != nil:
		return testbed.NotYet(about, "the committed offsets of group %q cannot be read: %v", plan.GroupName, a.lastError)
	case !a.known:
		return testbed.NotYet(about, "the committed offsets of group %q have not been read since the last produce", plan.GroupName)
	case !a.stopping:
		return a.describeLag()
	}
	var open []string
	for _, one := range a.clients.members {
		if !one.done {
			open = append(open, string(one.Host.Name))
			about = about.On(one.Host.Name)
		}
	}
	if len(open) == 0 {
		return testbed.Unmet{}
	}
	return testbed.NotYet(about, "group %q has committed all records, but closing the consumer does not end on %s", plan.GroupName, strings.Join(open, ", "))
}

// describeLag describes the partitions whose committed offset is behind the end of the log, and the
// members that own them.
func (a *audit) describeLag() testbed.Unmet {
	c, run := a.clients, a.clients.run
	members := run.Oracle.Members(plan.GroupName)
	var partitions, owners []string
	about := oracle.About(oracle.Consumers)
	for i, p := range a.partitions {
		committed, end := a.committed[i], run.ReadableEnd(p)
		if committed >= end {
			continue
		}
		progress := fmt.Sprintf("is committed up to %d", committed)
		if committed == histories.NoOffset {
			progress = "has no commit"
		}
		partition := consumergroup.Partition{Topic: a.topicID(p), Number: p.Number}
		member, state := ownerOf(members, partition)
		if next := uint64(run.Oracle.Assignee(plan.GroupName, partition)); next != 0 && next != member {
			state += fmt.Sprintf("; it is assigned to member %d, but not granted to it", next)
		}
		partitions = append(partitions, fmt.Sprintf("partition %d of %s ends at offset %d, %s, and %s", p.Number, p.Topic, end, progress, state))
		about = about.In(run.AboutPartition(p.Topic, partition.Number).Groups...)
		if member != 0 && !slices.Contains(about.Members, member) {
			owners, about = append(owners, c.describeMember(member)), about.Of(member)
		}
	}
	return testbed.NotYet(about, "group %q is not done. At the coordinator, %s%s", plan.GroupName, strings.Join(partitions, "; "), strings.Join(owners, ""))
}

// ownerOf returns the id of the member that owns a partition, or 0, and a phrase for a failure
// message, such as "belongs to member 3".
func ownerOf(members []consumergroup.MemberInfo, p consumergroup.Partition) (uint64, string) {
	for _, m := range members {
		switch {
		case slices.Contains(m.Keeps, p):
			return uint64(m.ID), fmt.Sprintf("belongs to member %d", m.ID)
		case slices.Contains(m.Gives, p):
			return uint64(m.ID), fmt.Sprintf("belongs to member %d, which has to give it up", m.ID)
		}
	}
	return 0, fmt.Sprintf("belongs to nobody (members: %d)", len(members))
}

// describeMember says whether the client of a group member is still running. The text begins with
// ". ", so that it can be appended to a failure message.
func (c *Clients) describeMember(member uint64) string {
	text := ". The owner " + c.Group.Contacts.Describe(member)
	name, beat := c.Group.Contacts.LastBeat(member)
	state := "is running"
	switch i := slices.IndexFunc(c.All, func(one *Client) bool { return one.Host.Name == name }); {
	case name == "":
		return text
	case i < 0:
		state = "is a rogue, and has stopped"
	case !c.All[i].Host.Up():
		state = "is down"
	case c.All[i].started > beat:
		state = "has restarted since"
	}
	return fmt.Sprintf("%s; its client %s %s", text, name, state)
}
