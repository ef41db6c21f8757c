package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
)

// newGroupCluster makes a cluster of three nodes with the topic "t" and the internal topic that
// stores the consumer groups.
func newGroupCluster(t *testing.T, seed uint64, partitions int32) *cluster {
	c := newCluster(t, seed, three...)
	c.waitFor("three voters", func() bool {
		voters := slices.DeleteFunc(c.metadata(three...).GetNodes(), func(n *api.NodeInfo) bool { return !n.GetMetaVoter() })
		return len(voters) == 3
	})
	c.ok(func() *api.Request { return createTopic("t", partitions) }, three...)
	r := c.ok(func() *api.Request {
		return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
	}, three...)
	made := r.GetMetadata().GetTopics()[0]
	if len(made.GetPartitions()) != 8 || len(made.GetPartitions()[0].GetReplicas()) != 3 {
		t.Fatalf("the groups' topic is %v", made)
	}
	return c
}

func (c *cluster) id(name string) uint64 {
	for _, t := range c.metadata(three...).GetTopics() {
		if t.GetName() == name {
			return t.GetId()
		}
	}
	c.t.Fatalf("no topic %s", name)
	return 0
}

func join(token string, change func(*api.JoinGroupRequest)) *api.Request {
	q := &api.JoinGroupRequest{
		Shard: topic(api.GroupsTopic), Group: "g", Token: []byte(token), SessionMs: 5000, RebalanceMs: 20_000, Topics: []string{"t"},
	}
	change(q)
	return api.NewRequest(q)
}

func joining(token string) func() *api.Request {
	return func() *api.Request { return join(token, func(*api.JoinGroupRequest) {}) }
}

func beating(m *api.MembershipResponse, given ...*api.GroupPartition) func() *api.Request {
	return func() *api.Request {
		return api.NewRequest(&api.BeatRequest{
			Shard: topic(api.GroupsTopic), Group: "g", Member: m.GetMember(), Epoch: m.GetEpoch(), Given: given,
		})
	}
}

func committing(m *api.MembershipResponse, offset int64, at ...*api.GroupPartition) func() *api.Request {
	return func() *api.Request {
		q := &api.CommitOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Member: m.GetMember(), Epoch: m.GetEpoch()}
		for _, p := range at {
			q.Offsets = append(q.Offsets, &api.GroupOffset{Partition: p, Offset: offset, Metadata: "m"})
		}
		return api.NewRequest(q)
	}
}

func describing() *api.Request {
	return api.NewRequest(&api.DescribeGroupRequest{Shard: topic(api.GroupsTopic), Group: "g"})
}

// committed returns the group's committed offsets.
func (c *cluster) committed(at ...*api.GroupPartition) []int64 {
	r := c.ok(func() *api.Request {
		return api.NewRequest(&api.FetchOffsetsRequest{
			Shard: topic(api.GroupsTopic), Group: "g", Partitions: at,
		})
	}, three...)
	var offsets []int64
	for _, o := range r.GetFetchOffsets().GetOffsets() {
		offsets = append(offsets, o.GetOffset())
	}
	return offsets
}

// members are the members of a group, each with the last answer that its client got.
type members []*api.MembershipResponse

// beat sends a heartbeat for each member. The heartbeat releases the partitions that the member's
// previous answer revoked. The test fails if a partition has two owners.
func (c *cluster) beat(ms members) {
	c.t.Helper()
	for i, m := range ms {
		ms[i] = c.ok(beating(m, m.GetGives()...), three...).GetMembership()
	}
	owners := make(map[string]uint64)
	d := c.ok(describing, three...).GetDescribeGroup()
	for _, m := range d.GetMembers() {
		for _, p := range slices.Concat(m.GetKeeps(), m.GetGives()) {
			name := fmt.Sprintf("%d/%d", p.GetTopicId(), p.GetPartition())
			if owners[name] != 0 {
				c.t.Fatalf("%s is owned by %d and %d", name, owners[name], m.GetMember())
			}
			owners[name] = m.GetMember()
		}
	}
}

// waitUntilBalanced sends heartbeats until each member has the wanted number of partitions.
func (c *cluster) waitUntilBalanced(ms members, want ...int) {
	c.t.Helper()
	c.waitFor(fmt.Sprintf("members with %v partitions", want), func() bool {
		c.beat(ms)
		var have []int
		for _, m := range ms {
			have = append(have, len(m.GetKeeps()))
			if len(m.GetGives()) > 0 {
				return false
			}
		}
		return slices.Equal(have, want)
	})
}

// joinMembers lets members join one after the other.
func (c *cluster) joinMembers(tokens ...string) members {
	var ms members
	for _, token := range tokens {
		ms = append(ms, c.ok(joining(token), three...).GetMembership())
	}
	return ms
}

func TestGroupIsBalanced(t *testing.T) {
	c := newGroupCluster(t, 41, 6)
	ms := c.joinMembers("a", "b", "c")
	c.waitUntilBalanced(ms, 2, 2, 2)
	if again := c.ok(joining("b"), three...).GetMembership(); again.GetMember() != ms[1].GetMember() {
		t.Errorf("a join that is repeated made member %d of %d", again.GetMember(), ms[1].GetMember())
	}
	before := slices.Clone(ms)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.LeaveGroupRequest{Shard: topic(api.GroupsTopic), Group: "g", Member: ms[0].GetMember()})
	}, three...)
	ms = ms[1:]
	c.waitUntilBalanced(ms, 3, 3)
	for i, m := range ms {
		for _, p := range before[i+1].GetKeeps() {
			if !slices.ContainsFunc(m.GetKeeps(), func(q *api.GroupPartition) bool { return q.GetPartition() == p.GetPartition() }) {
				t.Errorf("member %d lost partition %d because another left", m.GetMember(), p.GetPartition())
			}
		}
	}
	d := c.ok(describing, three...).GetDescribeGroup()
	if len(d.GetMembers()) != 2 || !strings.HasPrefix(d.GetMembers()[0].GetClient(), "client") || d.GetMembers()[0].GetKeeps()[0].GetTopic() != "t" {
		t.Errorf("the group is described as %v", d)
	}
	c.expectFine()
}

// A member without heartbeats is removed when its session ends: its partitions go to the other
// members, and its later commits are refused. A member that keeps revoked partitions past its
// rebalance timeout has its heartbeats refused, so its session ends, too.
func TestSilentAndSlowMembersAreEnded(t *testing.T) {
	c := newGroupCluster(t, 42, 4)
	ms := c.joinMembers("a", "b")
	c.waitUntilBalanced(ms, 2, 2)
	silent := ms[0]
	c.ok(committing(silent, 7, silent.GetKeeps()[0]), three...)
	ms = ms[1:]
	c.waitUntilBalanced(ms, 4)
	if r := c.askUntilFinal(committing(silent, 9, silent.GetKeeps()[0]), three...); r.GetError().GetCode() != api.Code_UNKNOWN_MEMBER {
		t.Errorf("the commit of a member that was ended is answered %v", r)
	}
	if r := c.askUntilFinal(beating(silent), three...); r.GetError().GetCode() != api.Code_UNKNOWN_MEMBER {
		t.Errorf("the beat of a member that was ended is answered %v", r)
	}
	if r := c.askUntilFinal(committing(&api.MembershipResponse{}, 9, silent.GetKeeps()[0]), three...); r.GetError().GetCode() != api.Code_GROUP_NOT_EMPTY {
		t.Errorf("the commit of nobody is answered %v", r)
	}
	old := &api.MembershipResponse{Member: ms[0].GetMember(), Epoch: 1}
	if r := c.askUntilFinal(committing(old, 9, silent.GetKeeps()[0]), three...); r.GetError().GetCode() != api.Code_MEMBER_FENCED {
		t.Errorf("a commit of an epoch when another was the owner is answered %v", r)
	}
	if got := c.committed(silent.GetKeeps()[0]); got[0] != 7 {
		t.Errorf("committed is %v, want 7", got)
	}
	// Member c joins, and b never gives up a partition. So b is removed, but c must not get the
	// partitions before b's session of 5 s has run out.
	slow := ms[0]
	next := c.ok(func() *api.Request {
		return join("c", func(q *api.JoinGroupRequest) { q.RebalanceMs = 2000 })
	}, three...).GetMembership()
	slow = c.ok(func() *api.Request {
		return join("b", func(q *api.JoinGroupRequest) { q.RebalanceMs, q.Member = 2000, slow.GetMember() })
	}, three...).GetMembership()
	told := c.World.Agenda.Now()
	c.waitFor("end of a slow member", func() bool {
		if r := c.askUntilFinal(beating(slow), three...); r.GetError() == nil {
			told = c.World.Agenda.Now()
		}
		next = c.ok(beating(next), three...).GetMembership()
		return len(next.GetKeeps()) == 4
	})
	if waited := c.World.Agenda.Now() - told; waited < 4900*env.Millisecond {
		t.Errorf("what the slow member had is another's %d ms after it heard that it may read it", waited/env.Millisecond)
	}
	c.expectFine()
}

// A consumer group loses nothing when its coordinator fails, or when all nodes lose power.
func TestCoordinatorsEndLosesNothing(t *testing.T) {
	c := newGroupCluster(t, 43, 6)
	var ms members
	for _, token := range []string{"a", "b", "c"} {
		patient := func() *api.Request { return join(token, func(q *api.JoinGroupRequest) { q.SessionMs = 60_000 }) }
		ms = append(ms, c.ok(patient, three...).GetMembership())
	}
	c.waitUntilBalanced(ms, 2, 2, 2)
	for _, m := range ms {
		c.ok(committing(m, int64(m.GetMember()), m.GetKeeps()...), three...)
	}
	before := c.committed()
	for _, name := range three {
		led := slices.ContainsFunc(c.Nodes[name].Partitions(), func(v broker.PartitionView) bool { return v.Topic == api.GroupsTopic && v.Leads })
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
		c.Run(3 * env.Second)
		if others := slices.DeleteFunc(slices.Clone(three), func(n env.Endpoint) bool { return n == name }); led {
			for i, m := range ms {
				ms[i] = c.ok(beating(m), others...).GetMembership()
			}
		}
		c.Start(name, func(*broker.Config) {})
		c.waitUntilBalanced(ms, 2, 2, 2)
	}
	for _, name := range three {
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
	}
	for _, name := range three {
		c.Start(name, func(*broker.Config) {})
	}
	c.waitUntilBalanced(ms, 2, 2, 2)
	if after := c.committed(); len(before) != 6 || !slices.Equal(after, before) {
		t.Errorf("committed is %v, and was %v", after, before)
	}
	c.expectFine()
}

// A consumer group's assignment changes when a subscribed topic is created, gets more partitions,
// or is deleted.
func TestGroupFollowsTopics(t *testing.T) {
	c := newGroupCluster(t, 44, 2)
	ms := members{c.ok(func() *api.Request {
		return join("a", func(q *api.JoinGroupRequest) { q.Topics = []string{"t", "later"} })
	}, three...).GetMembership()}
	c.waitUntilBalanced(ms, 2)
	c.ok(func() *api.Request { return createTopic("later", 3) }, three...)
	c.waitUntilBalanced(ms, 5)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AddPartitionsRequest{Topic: topic("later"), Partitions: 4})
	}, three...)
	c.waitUntilBalanced(ms, 6)
	c.ok(committing(ms[0], 5, ms[0].GetKeeps()...), three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, three...)
	c.waitUntilBalanced(ms, 4)
	if got := c.committed(); !slices.Equal(got, []int64{5, 5, 5, 5}) {
		t.Errorf("committed is %v after one of the topics has gone", got)
	}
	c.ok(func() *api.Request { return createTopic("t", 1) }, three...)
	c.waitUntilBalanced(ms, 5)
	again := &api.GroupPartition{TopicId: c.id("t")}
	if got := c.committed(again); !slices.Equal(got, []int64{-1}) {
		t.Errorf("committed is %v in a topic that was made again", got)
	}
	c.expectFine()
}

// A new node gets a replica of every shard (a partition of the topic that stores the consumer
// groups), and is elected its leader. As the coordinator it must know the existing members and
// offsets.
func TestShardMovesToAJoiner(t *testing.T) {
	c := newGroupCluster(t, 45, 2)
	ms := c.joinMembers("a")
	c.waitUntilBalanced(ms, 2)
	c.ok(committing(ms[0], 3, ms[0].GetKeeps()...), three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	joined := c.nodeAt("n4:1", three...)
	four := append(slices.Clone(three), "n4:1")
	for shard := range int32(8) {
		c.ok(func() *api.Request {
			return api.NewRequest(&api.MoveReplicaRequest{Topic: topic(api.GroupsTopic), Partition: shard, From: 1, To: joined})
		}, three...)
		c.waitFor("election of the joiner", func() bool {
			elected := c.askUntilFinal(func() *api.Request {
				return api.NewRequest(&api.ElectLeaderRequest{Topic: topic(api.GroupsTopic), Partition: shard, Node: joined})
			}, three...)
			return elected.GetError() == nil
		})
	}
	c.waitFor("leadership of the joiner", func() bool {
		leads := 0
		for _, v := range c.Nodes["n4:1"].Partitions() {
			if v.Topic == api.GroupsTopic && v.Leads {
				leads++
			}
		}
		ms[0] = c.ok(beating(ms[0]), four...).GetMembership()
		return leads == 8
	})
	r := c.ok(describing, "n4:1").GetDescribeGroup()
	if len(r.GetMembers()) != 1 || len(r.GetMembers()[0].GetKeeps()) != 2 || len(r.GetOffsets()) != 2 || r.GetOffsets()[1].GetOffset() != 3 {
		t.Errorf("the joiner describes %v", r)
	}
	c.expectFine()
}

// An administrator can set offsets of consumer groups without members, delete such groups, and list
// the groups of each coordinator.
func TestGroupsAreAdministered(t *testing.T) {
	c := newGroupCluster(t, 46, 2)
	at := &api.GroupPartition{TopicId: c.id("t"), Partition: 1}
	reset := func(offset int64) func() *api.Request {
		return func() *api.Request {
			return api.NewRequest(&api.ResetOffsetsRequest{
				Shard: topic(api.GroupsTopic), Group: "g", Offsets: []*api.GroupOffset{{Partition: at, Offset: offset}},
			})
		}
	}
	remove := func() *api.Request {
		return api.NewRequest(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "g"})
	}
	if r := c.askUntilFinal(reset(1), three...); r.GetError().GetCode() != api.Code_UNKNOWN_GROUP {
		t.Errorf("a group that is not there is set: %v", r)
	}
	c.ok(committing(&api.MembershipResponse{}, 4, at), three...)
	if r := c.ok(reset(9), three...); r.GetResetOffsets() == nil || c.committed(at)[0] != 9 {
		t.Errorf("set to 9, answered %v, and is %v", r, c.committed(at))
	}
	listed := 0
	for shard := range int32(8) {
		listed += len(c.ok(func() *api.Request {
			return api.NewRequest(&api.ListGroupsRequest{Shard: topic(api.GroupsTopic), Partition: shard})
		}, three...).GetListGroups().GetGroups())
	}
	if listed != 1 {
		t.Errorf("%d groups are listed", listed)
	}
	ms := c.joinMembers("a")
	for _, q := range []func() *api.Request{reset(2), remove} {
		if r := c.askUntilFinal(q, three...); r.GetError().GetCode() != api.Code_GROUP_NOT_EMPTY {
			t.Errorf("%v: %v", q(), r)
		}
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.LeaveGroupRequest{Shard: topic(api.GroupsTopic), Group: "g", Member: ms[0].GetMember()})
	}, three...)
	c.ok(reset(-1), three...)
	if got := c.committed(at)[0]; got != -1 {
		t.Errorf("forgotten, and is %d", got)
	}
	if r := c.ok(remove, three...); r.GetDeleteGroup() == nil {
		t.Errorf("deleted, answered %v", r)
	}
	if r := c.askUntilFinal(describing, three...); r.GetError().GetCode() != api.Code_UNKNOWN_GROUP {
		t.Errorf("a group that was deleted is described: %v", r)
	}
	c.expectFine()
}

func TestBadRequestsOfGroups(t *testing.T) {
	c := newGroupCluster(t, 47, 2)
	id := c.id("t")
	commit := func(offset int64, metadata string, at *api.GroupPartition) *api.Request {
		return api.NewRequest(&api.CommitOffsetsRequest{
			Shard: topic(api.GroupsTopic), Group: "g", Offsets: []*api.GroupOffset{{Partition: at, Offset: offset, Metadata: metadata}},
		})
	}
	many := &api.CommitOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g"}
	for range 300 {
		many.Offsets = append(many.Offsets, &api.GroupOffset{Partition: &api.GroupPartition{TopicId: id}, Metadata: strings.Repeat("m", 4096)})
	}
	asked := &api.FetchOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Partitions: make([]*api.GroupPartition, consumergroup.MaxOffsets+1)}
	for i := range asked.Partitions {
		asked.Partitions[i] = &api.GroupPartition{TopicId: id}
	}
	with := func(change func(*api.JoinGroupRequest)) *api.Request { return join("x", change) }
	invalid := api.Code_INVALID_REQUEST
	for name, test := range map[string]struct {
		q    *api.Request
		want api.Code
	}{
		"no name":               {with(func(q *api.JoinGroupRequest) { q.Group = "" }), invalid},
		"a long name":           {with(func(q *api.JoinGroupRequest) { q.Group = strings.Repeat("g", 250) }), invalid},
		"another topic":         {with(func(q *api.JoinGroupRequest) { q.Shard = topic("t") }), invalid},
		"no topic":              {with(func(q *api.JoinGroupRequest) { q.Shard = nil }), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		"no session":            {with(func(q *api.JoinGroupRequest) { q.SessionMs = 0 }), invalid},
		"an absurd session":     {with(func(q *api.JoinGroupRequest) { q.SessionMs = 1 << 60 }), invalid},
		"a negative rebalance":  {with(func(q *api.JoinGroupRequest) { q.RebalanceMs = -1 }), invalid},
		"an unknown assignor":   {with(func(q *api.JoinGroupRequest) { q.Assignor = 3 }), invalid},
		"assignor 256":          {with(func(q *api.JoinGroupRequest) { q.Assignor = 256 }), invalid},
		"a nameless topic":      {with(func(q *api.JoinGroupRequest) { q.Topics = []string{""} }), invalid},
		"too many topics":       {with(func(q *api.JoinGroupRequest) { q.Topics = make([]string, 100_001) }), invalid},
		"a long token":          {with(func(q *api.JoinGroupRequest) { q.Token = make([]byte, 65) }), invalid},
		"a stranger":            {with(func(q *api.JoinGroupRequest) { q.Member = 77 }), api.Code_UNKNOWN_MEMBER},
		"a stranger's beat":     {beating(&api.MembershipResponse{Member: 77})(), api.Code_UNKNOWN_MEMBER},
		"giving nothing known":  {beating(&api.MembershipResponse{Member: 77}, &api.GroupPartition{})(), invalid},
		"a negative offset":     {commit(-1, "", &api.GroupPartition{TopicId: id}), invalid},
		"long metadata":         {commit(1, strings.Repeat("m", 4097), &api.GroupPartition{TopicId: id}), invalid},
		"no partition":          {commit(1, "", nil), invalid},
		"an unknown topic":      {commit(1, "", &api.GroupPartition{TopicId: 99}), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		"an unknown partition":  {commit(1, "", &api.GroupPartition{TopicId: id, Partition: 2}), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		"the groups' own topic": {commit(1, "", &api.GroupPartition{TopicId: c.id(api.GroupsTopic)}), invalid},
		"no offsets":            {committing(&api.MembershipResponse{}, 1)(), invalid},
		"too much at once":      {api.NewRequest(many), invalid},
		"too much to tell":      {api.NewRequest(asked), invalid},
		"produce":               {produce(api.GroupsTopic, 0, nil), invalid},
		"fetch":                 {fetching(fetch(api.GroupsTopic, 0)), invalid},
		"delete records":        {trim(api.GroupsTopic, 0), invalid},
		"list offsets": {api.NewRequest(&api.ListOffsetsRequest{
			Topic: topic(api.GroupsTopic)}), invalid},
		"producers": {producersOf(api.GroupsTopic, 0, 0), invalid},
		"delete": {api.NewRequest(&api.DeleteTopicRequest{
			Topic: topic(api.GroupsTopic)}), invalid},
		"more shards": {api.NewRequest(&api.AddPartitionsRequest{
			Topic: topic(api.GroupsTopic), Partitions: 9}), invalid},
		"alter": {api.NewRequest(&api.AlterTopicRequest{
			Topic: topic(api.GroupsTopic), Set: []*api.TopicConfig{{Name: "retention.ms", Value: "1"}}}), invalid},
		"alter, perhaps": {api.NewRequest(&api.AlterTopicRequest{
			Topic: topic(api.GroupsTopic), Unset: []string{"retention.ms"}, ValidateOnly: true}), invalid},
	} {
		e := c.askUntilFinal(func() *api.Request { return test.q }, three...).GetError()
		if e.GetCode() != test.want || e.GetMessage() == "" {
			t.Errorf("%s: %v, want %v", name, e, test.want)
		}
	}
	c.expectFine()
}

// An administrator may create the topic that stores the consumer groups by hand, here with two
// partitions, and groups then work. Setting retention.ms on that topic is refused.
func TestGroupsTopicMadeByHand(t *testing.T) {
	c := newCluster(t, 48, "n1:1")
	q := createTopic(api.GroupsTopic, 2)
	q.GetCreateTopic().Configs = []*api.TopicConfig{{Name: "retention.ms", Value: "1"}}
	if r := c.askUntilFinal(func() *api.Request { return q }, "n1:1"); r.GetError().GetCode() != api.Code_INVALID_CONFIG {
		t.Errorf("groups with a retention: %v", r)
	}
	c.ok(func() *api.Request { return createTopic(api.GroupsTopic, 2) }, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 3) }, "n1:1")
	ms := members{c.ok(joining("a"), "n1:1").GetMembership()}
	c.waitFor("three partitions", func() bool {
		ms[0] = c.ok(beating(ms[0]), "n1:1").GetMembership()
		return len(ms[0].GetKeeps()) == 3
	})
	c.expectFine()
}

// A coordinator keeps only the last 4096 commands in its log. After 5500 offset commits and a power
// failure, it must still know the last committed offset.
func TestShardsLogIsTrimmed(t *testing.T) {
	c := newCluster(t, 49, "n1:1")
	q := createTopic(api.GroupsTopic, 1)
	q.GetCreateTopic().SegmentBytes = 16 << 10
	c.ok(func() *api.Request { return q }, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	at := &api.GroupPartition{TopicId: c.metadata("n1:1").GetTopics()[1].GetId()}
	const commits = 5500
	for n := range int64(commits) {
		c.ok(committing(&api.MembershipResponse{}, n, at), "n1:1")
	}
	c.waitFor("end of the first segment", func() bool { return c.segments("n1:1", 1)["00000000000000000001.seg"] == nil })
	c.Hosts["n1:1"].Crash(disk.Crash{Lose: 100})
	c.Start("n1:1", func(*broker.Config) {})
	r := c.ok(func() *api.Request {
		return api.NewRequest(&api.FetchOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g"})
	}, "n1:1")
	if got := r.GetFetchOffsets().GetOffsets(); len(got) != 1 || got[0].GetOffset() != commits-1 {
		t.Errorf("committed is %v", got)
	}
	status := c.ask("n1:1", api.NewRequest(&api.DescribeNodeRequest{})).GetDescribeNode().GetGroups()[1]
	if status.GetLogEnd() < commits || status.GetLogStart() != status.GetLogEnd()-4096 {
		t.Errorf("the log has %d to %d", status.GetLogStart(), status.GetLogEnd())
	}
	c.expectFine()
}

// tenant is a member of a consumer group. It stops reading when its session may have ended: one
// session timeout after it sent the last request that was answered.
type tenant struct {
	cluster *cluster
	random  *prng.Stream
	token   string
	now     *api.MembershipResponse // current membership; nil while not in the group
	until   env.Time
	// asked is the id of the unanswered request, or 0.
	asked uint64
	// at is when that request was sent.
	at env.Time
	// away is the time until which the member sends nothing.
	away env.Time
}

const tenancy = 3 * env.Second

// reads returns the partitions that the member believes it may read now.
func (m *tenant) reads() []*api.GroupPartition {
	if m.now == nil || m.cluster.World.Agenda.Now() >= m.until {
		return nil
	}
	return m.now.GetKeeps()
}

// step handles the response to the member's last request, if it has arrived. Then it sends the next
// join or heartbeat to a random node.
func (m *tenant) step() {
	c, now := m.cluster, m.cluster.World.Agenda.Now()
	if r := c.client.answers[m.asked]; m.asked != 0 && r != nil {
		m.asked = 0
		switch heard := r.GetMembership(); {
		case heard != nil:
			m.now, m.until = heard, m.at+tenancy
		case r.GetError().GetCode() == api.Code_UNKNOWN_MEMBER:
			m.now, m.token = nil, m.token+"x"
		}
	}
	if m.asked != 0 && now-m.at > env.Second {
		m.asked = 0 // the request has taken too long, and a late answer is ignored
	}
	if m.asked != 0 || now < m.away {
		return
	}
	if m.random.Chance(1, 100) {
		m.away = now + env.Time(m.random.Below(6))*env.Second
	}
	q := join(m.token, func(q *api.JoinGroupRequest) { q.SessionMs, q.RebalanceMs = int64(tenancy/env.Millisecond), 4000 })
	if m.now != nil {
		given := m.now.GetGives()
		if m.random.Chance(1, 2) {
			given = nil // act like a client that is slow to give up revoked partitions
		}
		q = beating(m.now, given...)()
	}
	c.client.last++
	q.Id, m.asked, m.at = c.client.last, c.client.last, now
	to := three[m.random.Below(3)]
	c.client.network.Send(to, &api.Message{Body: &api.Message_Request{Request: q}})
}

// Whatever happens to nodes and members, no two members read a partition at one time.
func TestNoTwoMembersReadAPartition(t *testing.T) {
	for seed := range uint64(8) {
		c := newGroupCluster(t, 60+seed, 5)
		random := prng.New(seed)
		var all []*tenant
		for i := range 4 {
			all = append(all, &tenant{cluster: c, random: random, token: fmt.Sprint(i)})
		}
		read, heal := 0, func() {}
		troubled := false
		for range 2400 {
			for _, m := range all {
				m.step()
			}
			c.Run(25 * env.Millisecond)
			readers := make(map[int32]*tenant)
			for _, m := range all {
				for _, p := range m.reads() {
					read++
					if other := readers[p.GetPartition()]; other != nil {
						t.Fatalf("seed %d, at %d ms: members %d and %d both read partition %d", seed, c.World.Agenda.Now()/env.Millisecond,
							other.now.GetMember(), m.now.GetMember(), p.GetPartition())
					}
					readers[p.GetPartition()] = m
				}
			}
			if random.Chance(1, 80) {
				if troubled = !troubled; troubled {
					heal = disturb(c, random)
				} else {
					heal()
				}
			}
		}
		if read < 2400 {
			t.Errorf("seed %d: partitions were read %d times in 2400 looks: the test shows little", seed, read)
		}
		c.expectFine()
	}
}

// disturb kills or pauses a node, or cuts it off from the other nodes. Clients can still reach a
// node that is cut off. heal ends the disturbance.
func disturb(c *cluster, random *prng.Stream) (heal func()) {
	at := random.Below(3)
	name, others := three[at], []string{string(three[(at+1)%3]), string(three[(at+2)%3])}
	switch random.Below(4) {
	case 0:
		c.Hosts[name].Pause()
		return c.Hosts[name].Resume
	case 1:
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
		return func() { c.Start(name, func(*broker.Config) {}) }
	default:
		c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate(string(name), others), OneWay: random.Chance(1, 2), Cut: true})
		return func() { c.World.HealFault(1) }
	}
}

// code sends a request until a node gives a final answer. It returns the code of that answer.
func (c *cluster) code(q func() *api.Request) api.Code {
	c.t.Helper()
	return c.askUntilFinal(q, three...).GetError().GetCode()
}

// If a second client joins with the same instance name, it replaces the first. All later requests
// of the first client are refused, even those to join again.
func TestInstanceIsTakenOnce(t *testing.T) {
	c := newGroupCluster(t, 91, 2)
	named := func(token string, former uint64) func() *api.Request {
		return func() *api.Request {
			return join(token, func(q *api.JoinGroupRequest) { q.Instance, q.Former = "i", former })
		}
	}
	first := c.ok(named("a", 0), three...).GetMembership()
	c.waitFor("two partitions", func() bool {
		first = c.ok(beating(first), three...).GetMembership()
		return len(first.GetKeeps()) == 2
	})
	second := c.ok(named("b", 0), three...).GetMembership()
	if len(second.GetKeeps()) != 2 {
		t.Errorf("the second is told %v", second)
	}
	of := func(q func() *api.Request) func() *api.Request {
		return func() *api.Request {
			r := q()
			if b := r.GetBeat(); b != nil {
				b.Instance = "i"
			}
			if o := r.GetCommitOffsets(); o != nil {
				o.Instance = "i"
			}
			return r
		}
	}
	for what, q := range map[string]func() *api.Request{
		"a beat":         of(beating(first)),
		"a beat, giving": of(beating(first, first.GetKeeps()...)),
		"a commit":       of(committing(first, 1, first.GetKeeps()...)),
		"a join":         named("c", first.GetMember()),
		"a join as member": func() *api.Request {
			return join("a", func(q *api.JoinGroupRequest) { q.Instance, q.Member = "i", first.GetMember() })
		},
	} {
		if code := c.code(q); code != api.Code_FENCED_INSTANCE {
			t.Errorf("%s of the first is answered %v", what, code)
		}
	}
	if code := c.code(beating(first)); code != api.Code_UNKNOWN_MEMBER {
		t.Errorf("a beat that names no instance is answered %v", code)
	}
	// The second client may join again with the name. A new client may take the name over, too.
	third := c.ok(named("d", second.GetMember()), three...).GetMembership()
	if fourth := c.ok(named("e", 0), three...).GetMembership(); third.GetMember() == fourth.GetMember() || len(fourth.GetKeeps()) != 2 {
		t.Errorf("members %v and %v", third, fourth)
	}
	c.expectFine()
}

// A member's offset commits carry a sequence number. A lower number than the last gets
// STALE_COMMIT, and the same number gets OK; neither changes the offset. A higher number sets the
// offset, even backwards, because a member may seek back. Sequence 0 skips the check.
func TestCommitsComeInOrder(t *testing.T) {
	c := newGroupCluster(t, 92, 1)
	m := c.joinMembers("a")[0]
	c.waitFor("a partition", func() bool {
		m = c.ok(beating(m), three...).GetMembership()
		return len(m.GetKeeps()) == 1
	})
	at := m.GetKeeps()[0]
	numbered := func(sequence uint64, offset int64) func() *api.Request {
		return func() *api.Request {
			r := committing(m, offset, at)()
			r.GetCommitOffsets().Sequence = sequence
			return r
		}
	}
	for _, step := range []struct {
		sequence uint64
		offset   int64
		code     api.Code
		want     int64
	}{
		{1, 10, api.Code_OK, 10},
		{3, 30, api.Code_OK, 30},
		{1, 10, api.Code_STALE_COMMIT, 30},
		{2, 20, api.Code_STALE_COMMIT, 30},
		{3, 7, api.Code_OK, 30},
		{4, 5, api.Code_OK, 5},
		{0, 40, api.Code_OK, 40},
		{3, 30, api.Code_STALE_COMMIT, 40},
	} {
		if code := c.code(numbered(step.sequence, step.offset)); code != step.code {
			t.Errorf("commit %d of offset %d is answered %v, want %v", step.sequence, step.offset, code, step.code)
		}
		if got := c.committed(at)[0]; got != step.want {
			t.Errorf("after commit %d of offset %d, %d is committed, want %d", step.sequence, step.offset, got, step.want)
		}
	}
	c.expectFine()
}

// A request for all committed offsets of a group fails if the response would exceed the size limit.
// A request for fewer partitions succeeds.
func TestAnswerThatIsTooLarge(t *testing.T) {
	c := newGroupCluster(t, 93, 40)
	for _, name := range three {
		c.Hosts[name].Kill()
		c.Start(name, func(cfg *broker.Config) { cfg.MaxBatchBytes = 4 << 10 })
	}
	var all []*api.GroupPartition
	for p := range int32(40) {
		all = append(all, &api.GroupPartition{TopicId: c.id("t"), Partition: p})
		c.ok(func() *api.Request {
			r := committing(&api.MembershipResponse{}, 7, all[p])()
			r.GetCommitOffsets().Offsets[0].Metadata = strings.Repeat("m", 3<<10)
			return r
		}, three...)
	}
	asking := func(at ...*api.GroupPartition) func() *api.Request {
		return func() *api.Request {
			return api.NewRequest(&api.FetchOffsetsRequest{
				Shard: topic(api.GroupsTopic), Group: "g", Partitions: at,
			})
		}
	}
	for _, q := range []func() *api.Request{asking(), asking(all...), describing} {
		if r := c.askUntilFinal(q, three...); r.GetError().GetCode() != api.Code_INVALID_REQUEST {
			t.Errorf("%v is answered %v", q(), r.GetError())
		}
	}
	if got := c.committed(all[:10]...); len(got) != 10 || got[9] != 7 {
		t.Errorf("committed %v", got)
	}
	c.expectFine()
}

// A heartbeat arrives while the removal of its member is in the log and not applied yet. The answer
// waits for the removal. Otherwise it would promise partitions that the member is about to lose.
func TestBeatBehindAnEndWaitsForIt(t *testing.T) {
	c := newGroupCluster(t, 94, 1)
	m := c.ok(func() *api.Request { return join("a", func(q *api.JoinGroupRequest) { q.SessionMs = 1000 }) }, three...).GetMembership()
	m = c.ok(beating(m), three...).GetMembership()
	var leader env.Endpoint
	for _, name := range three {
		for _, v := range c.Nodes[name].Partitions() {
			if v.Topic == api.GroupsTopic && v.Partition == api.GroupShard("g", 8) && v.Leads {
				leader = name
			}
		}
	}
	for _, name := range three {
		if name != leader {
			c.Hosts[name].Disk.Stall(c.World.Agenda.Now() + 4*env.Second)
		}
	}
	c.Run(2 * env.Second)
	if r := c.ask(leader, beating(m)()); r.GetError().GetCode() != api.Code_UNKNOWN_MEMBER {
		t.Errorf("a beat behind the member's end is answered %v", r)
	}
	c.expectFine()
}
