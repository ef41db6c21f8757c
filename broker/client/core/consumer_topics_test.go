package core_test

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// If the records at a group's position are deleted, the group continues at the log start and
// reports that. ResetFail makes the poll fail instead.
func TestConsumerOvertaken(t *testing.T) {
	for _, c := range []struct {
		policy core.ResetPolicy
		want   string
		code   api.Code
		story  []string
	}{
		{core.ResetEarliest, "c", api.Code_OK, []string{"displaced t/0 1>2"}},
		{core.ResetLatest, "c", api.Code_OK, []string{"displaced t/0 1>2"}},
		{core.ResetFail, "", api.Code_OFFSET_OUT_OF_RANGE, nil},
	} {
		s := withGroups(t)
		s.fill(3)
		r := s.subscribe(core.ConsumerOptions{})
		r.poll(1, env.Second)
		r.poll(0, 0)
		r.Commit(func(*api.Error) {})
		s.run(env.Second)
		r.Close(func(*api.Error) {})
		s.run(env.Second)
		s.await(func(done func(core.Result)) { s.client.DeleteRecords("t", 0, 2, 0, done) })
		next := s.subscribe(core.ConsumerOptions{Reset: c.policy})
		if got := next.poll(10, 3*env.Second); got != c.want || next.err.GetCode() != c.code {
			t.Errorf("policy %d: polled %q, error %v", c.policy, got, next.err)
		}
		next.expectStory(append(c.story, "assigned t/0@1", "assigned t/1@0", "assigned t/2@0")...)
	}
}

// The committed offset is 9, but the log has only two records. The consumer then reads from the log
// start with ResetEarliest, and from the end with ResetLatest.
func TestConsumerBeyondTheEnd(t *testing.T) {
	for policy, want := range map[core.ResetPolicy]string{core.ResetEarliest: "a b", core.ResetLatest: ""} {
		s := withGroups(t)
		s.fill(2)
		r := s.subscribe(core.ConsumerOptions{Reset: policy})
		r.poll(1, env.Second)
		r.Close(func(*api.Error) {})
		s.run(env.Second)
		at := &api.GroupOffset{Partition: &api.GroupPartition{TopicId: uint64(s.world.topicID("t")), Topic: "t"}, Offset: 9}
		s.world.must(&api.ResetOffsetsRequest{Shard: named(api.GroupsTopic), Group: "g", Offsets: []*api.GroupOffset{at}})
		if got := s.subscribe(core.ConsumerOptions{Reset: policy}).poll(10, 3*env.Second); got != want {
			t.Errorf("policy %d: polled %q, want %q", policy, got, want)
		}
	}
}

// With ResetLatest, a group starts at the end that a partition had when the group began. So records
// that arrive while the only member is away are not lost. Partitions and topics that are added
// later are read from their start.
func TestConsumerLatestIsWhenTheGroupBegan(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	options := core.ConsumerOptions{Reset: core.ResetLatest, Pattern: regexp.MustCompile("^(t|later)$"), Refresh: env.Second}
	r := s.subscribe(options)
	s.run(env.Second)
	r.expectStory("assigned t/0@2", "assigned t/1@0", "assigned t/2@0")
	r.Close(func(*api.Error) {})
	s.run(env.Second)
	s.fill(1)
	s.world.createTopic("later", 1)
	again := s.subscribe(options)
	if got := again.poll(10, 3*env.Second); got != "a" {
		t.Errorf("polled %q, and one record came since the group began", got)
	}
	again.expectStory("assigned later/0@0", "assigned t/0@2", "assigned t/1@0", "assigned t/2@0")
	from := len(s.requests)
	s.run(5 * env.Second)
	for _, q := range s.requests[from:] {
		if l := q.GetListOffsets(); l != nil {
			t.Errorf("asks for an end again: %v", l)
		}
	}
}

// A partition that is added after the group began is read from its start, whatever the consumer's
// offset reset policy.
func TestConsumerOfAnAddedPartition(t *testing.T) {
	for _, policy := range []core.ResetPolicy{core.ResetEarliest, core.ResetLatest, core.ResetFail} {
		s := withGroups(t)
		r := s.subscribe(core.ConsumerOptions{Topics: []string{"new"}, Reset: policy})
		s.run(env.Second)
		s.world.createTopic("new", 1)
		if got := s.await(func(done func(core.Result)) {
			s.client.Produce("new", 0, []batch.Record{{Value: []byte("first")}}, core.ProduceOptions{}, done)
		}); got.Err != nil {
			t.Fatal(got.Err)
		}
		if got := r.poll(10, 20*env.Second); got != "first" {
			t.Errorf("policy %d: polled %q, error %v", policy, got, r.err)
		}
	}
}

// The topic is deleted and created again. The group's old position does not count for the new
// topic: a member starts at the new log start, and no poll fails.
func TestConsumerOfATopicMadeAgain(t *testing.T) {
	s := withGroups(t)
	s.fill(3)
	r := s.subscribe(core.ConsumerOptions{AutoCommit: env.Second, Reset: core.ResetLatest})
	s.run(env.Second)
	s.fill(3)
	if got := r.poll(10, env.Second); got != "a b c" {
		t.Fatalf("polled %q", got)
	}
	// Heartbeats keep the old assignment, as if the coordinator did not know of the new topic yet.
	var assignment *api.Response
	s.world.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetMembership() != nil {
			assignment = cmp.Or(assignment, a.Response)
			a.Response = assignment
		}
	}
	s.run(5 * env.Second)
	s.world.deleteTopic("t")
	s.world.createTopic("t", 3)
	s.fill(2)
	for range 10 {
		if r.poll(10, env.Second); r.err != nil || len(r.last) > 0 {
			t.Errorf("before the coordinator knows, polled %q, error %v", values(r.last), r.err)
		}
	}
	s.world.Intercept = nil
	got := ""
	for range 10 {
		r.poll(10, env.Second)
		got += values(r.last)
	}
	if got != "a b" || r.err != nil {
		t.Errorf("polled %q of the new topic, error %v", got, r.err)
	}
}

func TestConsumerTopicDeleted(t *testing.T) {
	s := withGroups(t)
	s.world.createTopic("other", 1)
	r := s.subscribe(core.ConsumerOptions{Topics: []string{"t", "other"}})
	r.poll(1, env.Second)
	r.story = nil
	s.world.deleteTopic("other")
	s.world.createTopic("other", 1)
	r.begin(1, 8*env.Second)
	s.run(8 * env.Second)
	r.expectStory("lost other/0", "assigned other/0@0")
}

func TestConsumerPattern(t *testing.T) {
	s := withGroups(t)
	s.world.createTopic("logs.a", 1)
	r := s.subscribe(core.ConsumerOptions{Pattern: regexp.MustCompile("^(logs|__)"), Refresh: 5 * env.Second})
	s.run(2 * env.Second)
	r.expectStory("assigned logs.a/0@0")
	s.world.createTopic("logs.b", 1)
	s.run(10 * env.Second)
	r.expectStory("assigned logs.b/0@0")
}

// A removed node still runs and does not know new topics. A consumer with a pattern must find a new
// topic even if it asks that node first.
func TestConsumerPatternBesideARemovedNode(t *testing.T) {
	for removed := api.NodeID(1); removed <= 3; removed++ {
		s := withGroups(t)
		live := removed%3 + 1
		s.world.meta = live
		s.world.createTopic("logs.a", 1)
		s.world.leadAll("logs.a", live)
		s.world.leadAll(api.GroupsTopic, live)
		r := s.subscribe(core.ConsumerOptions{Pattern: regexp.MustCompile("^logs"), Refresh: 5 * env.Second})
		s.run(10 * env.Second)
		r.expectStory("assigned logs.a/0@0")
		s.world.replace(removed, true)
		s.world.createTopic("logs.b", 1)
		for range 3 {
			r.poll(10, 10*env.Second)
		}
		r.expectStory("assigned logs.b/0@0")
	}
}

// The consumer asks for the committed offsets of many partitions in several requests. If a node
// refuses such a request, the next poll reports that.
func TestConsumerOfManyPartitions(t *testing.T) {
	const many = 1200
	s := withGroups(t)
	s.world.createTopic("many", many)
	most := 0
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		most = max(most, len(q.GetFetchOffsets().GetPartitions()))
		return errorResponse(api.Code_INVALID_REQUEST), q.GetFetchOffsets() != nil && s.world.now() < 10*env.Second
	})
	r := s.subscribe(core.ConsumerOptions{Topics: []string{"many"}})
	if r.poll(10, 5*env.Second); r.err.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("told of %v", r.err)
	}
	s.run(20 * env.Second)
	if len(r.story) != many || most > 500 {
		t.Errorf("%d partitions assigned, %d asked for at once", len(r.story), most)
	}
}

func TestConsumerStatic(t *testing.T) {
	s := withGroups(t)
	r := s.subscribe(core.ConsumerOptions{Instance: "i"})
	s.run(env.Second)
	r.Close(func(*api.Error) {})
	s.run(env.Second)
	if g := s.world.group(); len(g.Members) != 1 || len(g.Members[0].Keeps) != 3 {
		t.Errorf("members %v", g.Members)
	}
	generation := s.world.group().Generation
	again := s.subscribe(core.ConsumerOptions{Instance: "i"})
	s.run(env.Second)
	if again.expectStory("assigned t/0@0", "assigned t/1@0", "assigned t/2@0"); s.world.group().Generation != generation {
		t.Error("partitions were dealt out again")
	}
}

func TestConsumerRefuses(t *testing.T) {
	s := withGroups(t)
	for _, o := range []core.ConsumerOptions{
		{Topics: []string{"t"}}, {Group: "g"}, {Group: "\xff", Topics: []string{"t"}}, {Group: "g", Topics: []string{"\xff"}},
		{Group: strings.Repeat("g", 250), Topics: []string{"t"}},
	} {
		if _, err := s.client.Subscribe(o, core.ConsumerEvents{}); err.GetCode() != api.Code_INVALID_REQUEST {
			t.Errorf("%+v: %v", o, err)
		}
	}
	r := s.subscribe(core.ConsumerOptions{})
	r.begin(1, env.Second)
	r.begin(1, env.Second)
	if s.run(env.Millisecond); r.err.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("two polls at once: %v", r.err)
	}
}

// If two consumers have the same instance name, the first one fails for good. It does not take its
// place back, even if it learns late that the other one has joined.
func TestConsumerOfATakenInstanceIsDone(t *testing.T) {
	for _, silent := range []bool{false, true} {
		s := withGroups(t)
		s.fill(2)
		first := s.subscribe(core.ConsumerOptions{Instance: "i"})
		first.poll(1, env.Second)
		if silent {
			s.world.setAllUp(false)
			s.run(15 * env.Second) // longer than the first consumer's lease of 10 s
			s.world.setAllUp(true)
		}
		second := s.subscribe(core.ConsumerOptions{Instance: "i"})
		s.run(30 * env.Second)
		if first.poll(1, env.Second); first.err.GetCode() != api.Code_FENCED_INSTANCE {
			t.Errorf("silent %t: the first is told %v", silent, first.err)
		}
		if first.poll(1, env.Second); first.err.GetCode() != api.Code_FENCED_INSTANCE {
			t.Errorf("silent %t: the second poll of the first is told %v", silent, first.err)
		}
		second.begin(10, 60*env.Second)
		s.run(60 * env.Second)
		if g := s.world.group(); len(g.Members) != 1 || g.Members[0].Member != second.Member() || second.err != nil {
			t.Errorf("silent %t: members %v, and the second is %d and told %v", silent, g.Members, second.Member(), second.err)
		}
		closed := false
		first.Close(func(*api.Error) { closed = true })
		if s.run(env.Second); !closed {
			t.Error("the first does not close")
		}
	}
}

// The callback Assigned tells the application whether the group has committed the start offset.
func TestConsumerIsToldWhatIsCommitted(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	first := s.subscribe(core.ConsumerOptions{})
	first.poll(10, env.Second)
	at := core.TopicPartition{Topic: "t", ID: s.world.topicID("t")}
	first.CommitOffsets([]core.CommitPosition{{TopicPartition: at, Offset: 1}}, func(*api.Error) {})
	s.run(env.Second)
	first.Close(func(*api.Error) {})
	s.run(env.Second)
	told := make(map[api.Partition]core.AssignedPartition)
	if _, err := s.client.Subscribe(core.ConsumerOptions{Group: "g", Topics: []string{"t"}}, core.ConsumerEvents{
		Assigned: func(list []core.AssignedPartition) {
			for _, p := range list {
				told[p.Partition] = p
			}
		},
	}); err != nil {
		t.Fatal(err)
	}
	s.run(5 * env.Second)
	if p := told[0]; !p.Committed || p.Offset != 1 {
		t.Errorf("told %+v, and offset 1 is committed", p)
	}
	if p, known := told[1]; !known || !p.Committed || p.Offset != 0 {
		t.Errorf("told %+v, and the group has begun there", p)
	}
}

// A poll reports an automatic commit that was refused for good. It does not report MEMBER_FENCED,
// because the consumer handles that itself.
func TestConsumerSaysThatItCannotCommit(t *testing.T) {
	for code, told := range map[api.Code]api.Code{api.Code_GROUPS_FULL: api.Code_GROUPS_FULL, api.Code_MEMBER_FENCED: api.Code_OK} {
		s := withGroups(t)
		s.fill(2)
		r := s.subscribe(core.ConsumerOptions{AutoCommit: env.Second})
		r.poll(1, env.Second)
		s.world.script = func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
			if q.GetCommitOffsets() == nil {
				return nil, false
			}
			return &api.Response{Error: &api.Error{Code: code}}, true
		}
		r.poll(1, env.Second)
		s.run(3 * env.Second)
		if r.poll(1, env.Second); r.err.GetCode() != told {
			t.Errorf("commits are answered %v, and the poll %v", code, r.err)
		}
	}
}

// A consumer whose poll interval has passed gives up its partitions, reports that at the next poll,
// and joins again.
func TestConsumerThatIsNotPolled(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	r := s.subscribe(core.ConsumerOptions{PollInterval: 20 * env.Second, AutoCommit: env.Second})
	if got := r.poll(1, env.Second); got != "a" {
		t.Fatalf("polled %q", got)
	}
	r.story = nil
	if s.run(18 * env.Second); r.Member() == 0 {
		t.Fatal("it is no member before its time is over")
	}
	s.run(3 * env.Second)
	r.expectStory("lost t/0", "lost t/1", "lost t/2")
	if n := len(s.world.group().Members); n != 0 || r.Member() != 0 {
		t.Errorf("%d members, and it is %d", n, r.Member())
	}
	from := len(s.requests)
	if s.run(100 * env.Second); len(s.requests) != from {
		t.Errorf("it sends %q though nobody polls it", requestLetters(s.requests[from:]))
	}
	if r.poll(1, env.Second); r.err.GetCode() != api.Code_POLL_OVERDUE {
		t.Errorf("told %v", r.err)
	}
	// The consumer had handed out record "a", but lost the partition before the application
	// processed it. So it hands out "a" again.
	if got := r.poll(10, 5*env.Second); got != "a b" {
		t.Errorf("polled %q, error %v", got, r.err)
	}
	// A poll that waits for records may take longer than the poll interval.
	r.begin(10, 60*env.Second)
	if s.run(50 * env.Second); r.Member() == 0 {
		t.Error("it is no member while it is polled")
	}
}

func TestGroupAdministration(t *testing.T) {
	s := withGroups(t)
	for i := range 9 {
		r := s.subscribe(core.ConsumerOptions{Group: fmt.Sprint("g", i), PollInterval: 3600 * env.Second})
		s.run(env.Second)
		if i == 0 {
			r.Close(func(*api.Error) {})
		}
	}
	list := s.await(func(done func(core.Result)) { s.client.ListGroups(0, done) })
	var names []string
	for _, g := range list.Response.GetListGroups().GetGroups() {
		names = append(names, g.Group)
	}
	if want := "g0 g1 g2 g3 g4 g5 g6 g7 g8"; strings.Join(names, " ") != want {
		t.Errorf("groups %q, error %v", names, list.Err)
	}
	at := &api.GroupOffset{Partition: &api.GroupPartition{TopicId: uint64(s.world.topicID("t")), Topic: "t"}, Offset: 7}
	reset := func(group string) core.Result {
		return s.await(func(done func(core.Result)) { s.client.ResetOffsets(group, []*api.GroupOffset{at}, 0, done) })
	}
	s.expect(reset("g1"), api.Code_GROUP_NOT_EMPTY, true)
	s.expect(reset("g0"), api.Code_OK, true)
	s.expect(reset(""), api.Code_INVALID_REQUEST, true)
	offsets := s.await(func(done func(core.Result)) { s.client.FetchOffsets("g0", nil, 0, done) })
	if all := offsets.Response.GetFetchOffsets().GetOffsets(); len(all) != 3 || all[0].Offset != 7 {
		t.Errorf("offsets %v", all)
	}
	d := s.await(func(done func(core.Result)) { s.client.DescribeGroup("g1", 0, done) })
	if members := d.Response.GetDescribeGroup().GetMembers(); len(members) != 1 || len(members[0].Keeps) != 3 {
		t.Errorf("members %v", members)
	}
	remove := func(group string) core.Result {
		return s.await(func(done func(core.Result)) { s.client.DeleteGroup(group, 0, done) })
	}
	s.expect(remove("g1"), api.Code_GROUP_NOT_EMPTY, true)
	s.expect(remove("g0"), api.Code_OK, true)
	s.expect(remove("g0"), api.Code_UNKNOWN_GROUP, true)
}
