package convergence

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// restingGroup returns log/0, whose replicas on n1, n2 and n3 have applied 10 entries. n1 leads.
func restingGroup() *group {
	g := &group{id: 1, name: "log/0"}
	for _, host := range []env.Endpoint{"n1:9092", "n2:9092", "n3:9092"} {
		state := recording.State{Role: "follower", Term: 2, Written: 10, Synced: 10, Committed: 10, Applied: 10}
		g.members = append(g.members, member{host: host, votes: true, State: state})
	}
	g.members[0].Role = "leader"
	return g
}

func TestDeepestWait(t *testing.T) {
	if all := restingGroup().waits(); len(all) > 0 {
		t.Errorf("a group at rest waits: %+v", all)
	}
	for _, c := range []struct {
		change func(n1, n2, n3 *member)
		aspect oracle.Aspect
		text   string
	}{
		{
			func(n1, _, n3 *member) { n1.Role, n3.Applied = "candidate", 4 },
			oracle.Votes, "log/0 has no leader, and waits for an election among its voters: n1, n2, n3",
		},
		{
			func(n1, n2, _ *member) { n1.Written, n1.Synced, n1.proposals, n2.Written = 12, 12, 2, 11 },
			oracle.Commits, "entry 11 of log/0 waits on its leader n1 to be committed: n1 has synced it; n2 has written it, but not synced it; n3 lacks it",
		},
		{func(_, n2, _ *member) { n2.Written, n2.Synced = 11, 11 }, oracle.Commits, "n1 lacks it; n2 has synced it"},
		{func(n1, _, _ *member) { n1.Applied, n1.proposals = 8, 1 }, oracle.Applies, "entry 9 of log/0 is committed, and waits on n1 to be applied"},
		{func(_, _, n3 *member) { n3.Written, n3.Committed, n3.Applied = 4, 4, 4 }, oracle.Followers, "on n3 waits for entry 5; its leader n1 has committed 10"},
		{func(_, _, n3 *member) { n3.Committed, n3.Applied = 4, 4 }, oracle.Followers, "on n3 waits for word that entry 5 is committed"},
		{func(_, _, n3 *member) { n3.State, n3.empty = recording.State{}, true }, oracle.Snapshots, "on n3 waits for its first snapshot"},
		{func(_, _, n3 *member) { n3.Applied, n3.copied, n3.copyBytes = 0, 30, 70 }, oracle.Snapshots, "it has copied 30 of 70 bytes"},
		{func(n1, _, _ *member) { n1.proposals = 1 }, oracle.Proposals, "1 write waits for log/0 on n1"},
		{func(_, n2, _ *member) { n2.reads = 3 }, oracle.Reads, "3 reads wait for log/0 on n2 until a majority confirms that n1 still leads"},
	} {
		g := restingGroup()
		c.change(&g.members[0], &g.members[1], &g.members[2])
		found := looks{g.waits()}.lasting()
		if len(found) == 0 || found[0].About.Aspects[0] != c.aspect || !strings.Contains(found[0].Text, c.text) {
			t.Errorf("want %s, %q; got %+v", c.aspect, c.text, found)
		}
	}
}

// A busy group always has an entry under way. That must not hide a replica that stands still.
func TestPassingWaitsAreNoCause(t *testing.T) {
	var seen looks
	for committed := api.Index(10); committed < 10+3*keptLooks; committed++ {
		g := restingGroup()
		for i := range g.members[:2] {
			m := &g.members[i]
			m.Written, m.Committed, m.Applied, m.proposals = committed+1, committed, committed, 1
		}
		seen = seen.with(g.waits())
	}
	found := seen.lasting()
	if len(seen) != keptLooks || len(found) != 1 || !strings.Contains(found[0].Text, "on n3 waits for entry 11") {
		t.Errorf("%d looks show %+v", len(seen), found)
	}
}

func TestMetaGroupComesFirst(t *testing.T) {
	partition, meta := restingGroup(), restingGroup()
	partition.members[0].Role = "follower"
	meta.id, meta.members[1].Applied = api.MetaGroup, 3
	found := looks{append(partition.waits(), meta.waits()...)}.lasting()
	if len(found) != 2 || found[0].key.group != api.MetaGroup {
		t.Errorf("got %+v", found)
	}
}
