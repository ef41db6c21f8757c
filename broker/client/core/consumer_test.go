package core_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// reader is a Consumer under test. It records its callbacks and the result of its last poll.
type reader struct {
	*core.Consumer
	scene *scene
	// story logs the callbacks in order, one entry for each partition, such as "revoked t/0".
	story []string
	// release is the function that the last Revoked callback got.
	release func()
	// held: the Revoked callback does not call release. The test calls it later.
	held  bool
	polls int
	last  []core.ConsumedRecord
	err   *api.Error
}

func withGroups(t *testing.T) *scene {
	s := newScene(t, core.Config{})
	s.world.createGroupsTopic()
	return s
}

func (s *scene) subscribe(options core.ConsumerOptions) *reader {
	s.Helper()
	if options.Group == "" {
		options.Group = "g"
	}
	if options.Topics == nil && options.Pattern == nil {
		options.Topics = []string{"t"}
	}
	r := &reader{scene: s}
	k, err := s.client.Subscribe(options, core.ConsumerEvents{
		Assigned: func(list []core.AssignedPartition) {
			for _, p := range list {
				r.tell("assigned %s/%d@%d", p.Topic, p.Partition, p.Offset)
			}
		},
		Revoked: func(list []core.TopicPartition, release func()) {
			r.tellAll("revoked", list)
			if r.release = release; !r.held {
				release()
			}
		},
		Lost: func(list []core.TopicPartition) { r.tellAll("lost", list) },
		Displaced: func(p core.DisplacedPartition) {
			r.tell("displaced %s/%d %d>%d", p.Topic, p.Partition, p.From, p.To)
		},
	})
	if err != nil {
		s.Fatal(err)
	}
	r.Consumer = k
	return r
}

func (r *reader) tell(format string, args ...any) {
	r.story = append(r.story, fmt.Sprintf(format, args...))
}

func (r *reader) tellAll(what string, list []core.TopicPartition) {
	for _, p := range list {
		r.tell("%s %s/%d", what, p.Topic, p.Partition)
	}
}

// poll calls Poll, runs the simulation until the poll's timeout has passed, and returns the values
// of the polled records.
func (r *reader) poll(max int, wait env.Time) string {
	r.scene.Helper()
	polls := r.polls
	r.begin(max, wait)
	r.scene.run(wait + env.Millisecond)
	if r.polls != polls+1 {
		r.scene.Fatalf("%d polls ended, want 1", r.polls-polls)
	}
	return values(r.last)
}

func (r *reader) begin(max int, wait env.Time) {
	r.Poll(max, wait, func(records []core.ConsumedRecord, err *api.Error) {
		r.polls++
		r.last, r.err = records, err
	})
}

func values(records []core.ConsumedRecord) string {
	var all []string
	for _, r := range records {
		all = append(all, string(r.Value))
	}
	return strings.Join(all, " ")
}

// expectStory checks which callbacks were called since the last call of expectStory. Their order
// does not matter, because it depends on the network.
func (r *reader) expectStory(want ...string) {
	r.scene.Helper()
	got := slices.Sorted(slices.Values(r.story))
	if slices.Sort(want); !slices.Equal(got, want) {
		r.scene.Errorf("told %q, want %q", r.story, want)
	}
	r.story = nil
}

// fill produces n records into partition 0 of t: a, b, c and so on.
func (s *scene) fill(n int) {
	s.Helper()
	for i := range n {
		s.expect(s.produce(core.Idempotent, string(rune('a'+i))), api.Code_OK, true)
	}
}

func (s *scene) committed(p api.Partition) int64 {
	for _, o := range s.world.group().Offsets {
		if (partitionKey{s.world.topicID("t"), p}).is(o.Partition) {
			return o.Offset
		}
	}
	return -1
}

func TestConsumerReadsAndCommits(t *testing.T) {
	s := withGroups(t)
	s.fill(3)
	r := s.subscribe(core.ConsumerOptions{AutoCommit: env.Second})
	if got := r.poll(2, env.Second); got != "a b" {
		t.Errorf("polled %q, error %v", got, r.err)
	}
	r.expectStory("assigned t/0@0", "assigned t/1@0", "assigned t/2@0")
	// Records that were handed out count as processed only at the next poll.
	if s.run(3 * env.Second); s.committed(0) != 0 {
		t.Errorf("committed %d before the poll", s.committed(0))
	}
	if got := r.poll(10, env.Second); got != "c" {
		t.Errorf("polled %q", got)
	}
	if s.run(3 * env.Second); s.committed(0) != 2 {
		t.Errorf("committed %d, want 2", s.committed(0))
	}
	var closed []*api.Error
	r.Done()
	r.Close(func(err *api.Error) { closed = append(closed, err) })
	s.run(env.Second)
	if len(closed) != 1 || closed[0] != nil || s.committed(0) != 3 || len(s.world.group().Members) != 0 {
		t.Errorf("closed %v, committed %d, %d members", closed, s.committed(0), len(s.world.group().Members))
	}
	r.expectStory("revoked t/0", "revoked t/1", "revoked t/2")
	if r.poll(1, 0); r.err.GetCode() != api.Code_SHUTTING_DOWN {
		t.Errorf("a poll after the close: %v", r.err)
	}
	// Another member continues at the committed offset.
	s.fill(1)
	next := s.subscribe(core.ConsumerOptions{})
	if got := next.poll(10, env.Second); got != "a" {
		t.Errorf("the next one polled %q", got)
	}
	next.expectStory("assigned t/0@3", "assigned t/1@0", "assigned t/2@0")
}

// A consumer is closed without Done, as after a failure of the application. The records of its last
// poll must not be committed, so the next member gets them again.
func TestConsumerCloseLeavesUnfinishedWork(t *testing.T) {
	s := withGroups(t)
	s.fill(4)
	r := s.subscribe(core.ConsumerOptions{AutoCommit: env.Second})
	r.poll(1, env.Second)
	if got := r.poll(2, env.Second); got != "b c" {
		t.Fatalf("polled %q", got)
	}
	r.Close(func(*api.Error) {})
	if s.run(env.Second); s.committed(0) != 1 {
		t.Errorf("committed %d, and only the first record is processed", s.committed(0))
	}
	if got := s.subscribe(core.ConsumerOptions{}).poll(10, env.Second); got != "b c d" {
		t.Errorf("the next one polled %q", got)
	}
}

// A new member gets its first partitions without waiting for its next regular heartbeat.
func TestConsumerIsSoonGivenSomething(t *testing.T) {
	s := withGroups(t)
	r := s.subscribe(core.ConsumerOptions{Session: 60 * env.Second})
	s.run(200 * env.Millisecond)
	r.expectStory("assigned t/0@0", "assigned t/1@0", "assigned t/2@0")
}

// A partition moves to another member only at a poll, after a commit.
func TestConsumerGivesUpAtPoll(t *testing.T) {
	s := withGroups(t)
	const moved = 2 // the partition that the coordinator gives to a second member
	s.put(moved, "a", "b", "c")
	a := s.subscribe(core.ConsumerOptions{AutoCommit: 60 * env.Second})
	if got := a.poll(2, env.Second); got != "a b" {
		t.Fatalf("polled %q", got)
	}
	a.story = nil
	b := s.subscribe(core.ConsumerOptions{AutoCommit: 60 * env.Second})
	b.begin(10, 600*env.Second)
	s.run(10 * env.Second)
	owner := func() uint64 { return s.world.owner(partitionKey{s.world.topicID("t"), moved}) }
	if owner() != a.Member() {
		t.Fatal("the partition went away while records of it were being processed")
	}
	a.expectStory()
	from := len(s.requests)
	a.poll(10, 20*env.Second)
	kinds := requestLetters(s.requests[from:])
	if commit, beat := strings.Index(kinds, "C"), strings.Index(kinds, "G"); commit < 0 || beat < 0 || s.committed(moved) < 2 {
		t.Errorf("requests %s, committed %d: want a commit (C) and a beat that gives (G)", kinds, s.committed(moved))
	}
	a.expectStory("revoked t/2")
	b.expectStory("assigned t/2@2")
}

// requestLetters describes requests by a letter each: C for a commit, G for a heartbeat that gives
// up partitions, B for another heartbeat, J for a join, L for a leave.
func requestLetters(requests []*api.Request) string {
	all := ""
	for _, q := range requests {
		switch {
		case q.GetCommitOffsets() != nil:
			all += "C"
		case len(q.GetBeat().GetGiven()) > 0:
			all += "G"
		case q.GetBeat() != nil:
			all += "B"
		case q.GetJoinGroup() != nil:
			all += "J"
		case q.GetLeaveGroup() != nil:
			all += "L"
		}
	}
	return all
}

// math.MaxInt64 in any duration of ConsumerOptions must not overflow in the client.
func TestConsumerOfEndlessTimes(t *testing.T) {
	s := withGroups(t)
	s.fill(3)
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if join := q.GetJoinGroup(); join != nil { // the coordinator refuses endless times
			join.SessionMs, join.RebalanceMs = min(join.SessionMs, 60_000), min(join.RebalanceMs, 60_000)
		}
		return nil, false
	})
	r := s.subscribe(core.ConsumerOptions{
		Session: math.MaxInt64, Rebalance: math.MaxInt64, PollInterval: math.MaxInt64,
		AutoCommit: math.MaxInt64, FetchWait: math.MaxInt64, Refresh: math.MaxInt64,
	})
	for _, want := range []string{"a", "b", "c", ""} {
		if got := r.poll(1, env.Second); got != want || r.err != nil {
			t.Errorf("polled %q, error %v; want %q", got, r.err, want)
		}
		s.run(env.Second)
	}
	r.expectStory("assigned t/0@0", "assigned t/1@0", "assigned t/2@0")
	if s.committed(0) > 0 {
		t.Errorf("committed %d before the time", s.committed(0))
	}
}

// Without automatic commits the member may commit during the Revoked callback.
func TestConsumerCommitsWhileRevoked(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	r := s.subscribe(core.ConsumerOptions{})
	r.held = true
	if got := r.poll(10, env.Second); got != "a b" {
		t.Fatalf("polled %q", got)
	}
	other := s.subscribe(core.ConsumerOptions{})
	s.run(5 * env.Second)
	r.begin(10, env.Second)
	s.run(2 * env.Second)
	var result []*api.Error
	r.Commit(func(err *api.Error) { result = append(result, err) })
	s.run(env.Second)
	if len(result) != 1 || result[0] != nil || s.committed(0) != 2 {
		t.Errorf("commit while revoked: %v, committed %d", result, s.committed(0))
	}
	r.release()
	s.run(5 * env.Second)
	if len(other.story) == 0 {
		t.Error("nothing went to the other member")
	}
}

// A member whose heartbeats are not answered gives up its partitions by its own clock, before the
// coordinator reassigns them.
func TestConsumerLeaseEnds(t *testing.T) {
	s := withGroups(t)
	s.fill(3)
	r := s.subscribe(core.ConsumerOptions{})
	if got := r.poll(1, env.Second); got != "a" {
		t.Fatalf("polled %q", got)
	}
	r.story = nil
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return nil, q.GetBeat() != nil || q.GetJoinGroup() != nil
	})
	member := r.Member()
	s.run(8 * env.Second)
	if r.expectStory(); r.Member() != member {
		t.Error("lost too early")
	}
	s.run(4 * env.Second)
	r.expectStory("lost t/0", "lost t/1", "lost t/2")
	if got := r.poll(10, env.Second); got != "" || r.Member() != 0 {
		t.Errorf("polled %q without a lease, member %d", got, r.Member())
	}
	s.script(func(api.NodeID, *api.Request) (*api.Response, bool) { return nil, false })
	// Nothing was committed, so all records are handed out again.
	if got := r.poll(10, 20*env.Second); got != "a b c" {
		t.Errorf("polled %q after it joined anew", got)
	}
}

// A member's lease runs out while the coordinator does not answer. When the member rejoins, it
// sends a leave for its old id, and so gets its partitions back before the old session times out.
func TestConsumerEndsItsFormerMembership(t *testing.T) {
	s := withGroups(t)
	s.fill(1)
	r := s.subscribe(core.ConsumerOptions{Session: 200 * env.Second})
	r.poll(1, env.Second)
	out := func(q *api.Request) bool {
		return q.GetBeat() != nil || q.GetJoinGroup() != nil || q.GetLeaveGroup() != nil
	}
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) { return nil, out(q) })
	s.run(190 * env.Second) // the former session lasts 10 s more at the coordinator
	former := r.Member()
	s.script(func(api.NodeID, *api.Request) (*api.Response, bool) { return nil, false })
	if got := r.poll(1, 5*env.Second); got != "a" || former != 0 {
		t.Errorf("polled %q, as member %d before", got, former)
	}
}

func TestConsumerExpired(t *testing.T) {
	s := withGroups(t)
	s.fill(1)
	r := s.subscribe(core.ConsumerOptions{})
	r.poll(1, env.Second)
	r.story = nil
	old := r.Member()
	s.world.must(&api.LeaveGroupRequest{Shard: named(api.GroupsTopic), Group: "g", Member: old})
	s.run(5 * env.Second)
	if r.Member() == old || r.Member() == 0 {
		t.Errorf("member %d, was %d", r.Member(), old)
	}
	r.expectStory("lost t/0", "lost t/1", "lost t/2", "assigned t/0@0", "assigned t/1@0", "assigned t/2@0")
}

func TestConsumerCommitFenced(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	r := s.subscribe(core.ConsumerOptions{})
	r.poll(10, env.Second)
	r.begin(10, 0)
	s.script(answerFirst(func(q *api.Request) bool { return q.GetCommitOffsets() != nil }, errorResponse(api.Code_MEMBER_FENCED)))
	commit := func() (result *api.Error) {
		from := len(s.requests)
		r.Commit(func(err *api.Error) { result = err })
		s.run(env.Second)
		if result.GetCode() == api.Code_MEMBER_FENCED && requestLetters(s.requests[from:]) != "CB" {
			t.Errorf("requests %s after a fenced commit, want a beat", requestLetters(s.requests[from:]))
		}
		return result
	}
	if err := commit(); err.GetCode() != api.Code_MEMBER_FENCED || s.committed(0) != 0 {
		t.Errorf("commit answered %v, committed %d", err, s.committed(0))
	}
	if err := commit(); err != nil || s.committed(0) != 2 {
		t.Errorf("commit answered %v, committed %d", err, s.committed(0))
	}
}

func TestConsumerCommitsPositions(t *testing.T) {
	s := withGroups(t)
	s.fill(3)
	r := s.subscribe(core.ConsumerOptions{})
	r.poll(2, env.Second)
	commit := func(offset api.Offset) (result *api.Error) {
		at := core.CommitPosition{TopicPartition: r.last[0].TopicPartition, Offset: offset}
		r.CommitOffsets([]core.CommitPosition{at}, func(err *api.Error) { result = err })
		s.run(env.Second)
		return result
	}
	if err := commit(3); err.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("commit ahead of what was handed out: %v", err)
	}
	if err := commit(1); err != nil || s.committed(0) != 1 {
		t.Errorf("commit: %v, committed %d", err, s.committed(0))
	}
	r.last[0].Partition = 7
	if err := commit(1); err.GetCode() != api.Code_MEMBER_FENCED {
		t.Errorf("commit of another's partition: %v", err)
	}
}

func TestConsumerFollowsCoordinator(t *testing.T) {
	s := withGroups(t)
	s.fill(1)
	r := s.subscribe(core.ConsumerOptions{})
	r.poll(1, env.Second)
	r.story = nil
	member := r.Member()
	for i := range 9 {
		s.world.leadAll(api.GroupsTopic, api.NodeID(1+i%3))
		s.run(4 * env.Second)
	}
	if r.expectStory(); r.Member() != member {
		t.Error("the member was lost when its coordinator moved")
	}
}

func TestConsumerRepeatsItsToken(t *testing.T) {
	s := withGroups(t)
	lost := 0
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetJoinGroup() != nil && lost < 4 {
			lost++
			s.world.act(id, q)
			return nil, true
		}
		return nil, false
	})
	r := s.subscribe(core.ConsumerOptions{})
	s.run(20 * env.Second)
	var tokens [][]byte
	for _, q := range s.requests {
		if q.GetJoinGroup() != nil {
			tokens = append(tokens, q.GetJoinGroup().Token)
		}
	}
	for _, token := range tokens {
		if len(token) < 16 || !bytes.Equal(token, tokens[0]) {
			t.Errorf("tokens %x", tokens)
		}
	}
	if members := s.world.group().Members; len(members) != 1 || members[0].Member != r.Member() || lost != 4 {
		t.Errorf("%d members, %d lost", len(members), lost)
	}
}
