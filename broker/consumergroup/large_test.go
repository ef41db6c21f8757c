package consumergroup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// large wraps a State and times each Apply. The time matters, because Apply blocks the whole node.
type large struct {
	*testing.T
	*State
	longest, sum time.Duration
}

// do applies a command that must be accepted.
func (l *large) do(command []byte) Outcome {
	l.Helper()
	begun := time.Now()
	out := l.Apply(command)
	took := time.Since(begun)
	l.longest, l.sum = max(l.longest, took), l.sum+took
	if out.Code != api.Code_OK {
		l.Fatalf("answered %+v", out)
	}
	return out
}

// report logs how long the commands took since the last report. It fails only if a command hangs,
// because other programs may slow the machine down.
func (l *large) report(what string) {
	l.Helper()
	l.Logf("%s: %v in all, %v the longest", what, l.sum.Round(time.Millisecond), l.longest.Round(time.Microsecond))
	if l.longest > 10*time.Second {
		l.Errorf("%s: a command took %v", what, l.longest)
	}
	l.longest, l.sum = 0, 0
}

func (l *large) join(token string, id MemberID, assignor Assignor, topics []string) Outcome {
	return l.do(EncodeJoin(tag, now, name, Join{Member: id, Token: token, Session: 10_000, Rebalance: 60_000, Assignor: assignor, Topics: topics}))
}

// catalogueOf returns the metadata and the names of the given number of generated topics, each with
// the given number of partitions.
func catalogueOf(topics, partitions int) (Catalogue, []string) {
	c, names := Catalogue{Version: 1}, []string(nil)
	for n := range topics {
		names = append(names, fmt.Sprintf("topic-%04d", n))
		c.Topics = append(c.Topics, Topic{names[n], api.TopicID(n + 1), int32(partitions), 0})
	}
	return c, names
}

// This test times rebalances of a group with MaxMembers members, and of one with MaxPartitions
// partitions. All members subscribe to the same topics.
func TestLargeGroups(t *testing.T) {
	for _, size := range []struct{ members, topics, partitions int }{{MaxMembers, 1, 10_000}, {300, 100, MaxPartitions / 100}} {
		l := &large{T: t, State: New(0, 1<<20)}
		c, names := catalogueOf(size.topics, size.partitions)
		l.join("first", 0, Sticky, names)
		l.do(EncodeTopics(tag, now, name, c))
		l.report(fmt.Sprintf("one member has %d topics of %d partitions", size.topics, size.partitions))
		for n := range size.members - 1 {
			l.join(fmt.Sprint(n), 0, Sticky, names)
		}
		l.do(EncodeTopics(tag, now, name, c))
		l.report(fmt.Sprintf("%d more join at once", size.members-1))
		for id := range MemberID(size.members) {
			if v, there := l.View(name, id+1); there && len(v.Gives) > 0 {
				l.do(EncodeSync(tag, now, name, id+1, v.Epoch, v.Gives))
			}
		}
		l.report("they give up")
		for id := range MemberID(size.members / 10) {
			l.do(EncodeLeave(tag, now, name, id+1))
		}
		l.do(EncodeTopics(tag, now, name, c))
		l.report("a tenth leaves")
	}
}

// This test times the partition assignment for 400 members, each subscribed to a different
// pseudo-random half of the topics. It uses the Range assignor first, then Sticky. The prime
// numbers in the code are just a cheap hash.
func TestLargeGroupOfManyMinds(t *testing.T) {
	const members, topics, partitions = 400, 400, 100
	l := &large{T: t, State: New(0, 1<<20)}
	c, names := catalogueOf(topics, partitions)
	half := func(n int) (some []string) {
		for at, name := range names {
			if (n*7919+at*104_729)%1009%2 == 0 {
				some = append(some, name)
			}
		}
		return some
	}
	for n := range members {
		l.join(fmt.Sprint(n), 0, Range, half(n))
	}
	l.report("members of many minds join")
	l.do(EncodeTopics(tag, now, name, c))
	l.report("they are told of the topics")
	l.join("", 1, Sticky, half(0))
	l.do(EncodeTopics(tag, now, name, c))
	l.report("from range to sticky")
}

func TestBoundsWidenWithTheLevel(t *testing.T) {
	catalogue, topics := catalogueOf(20_000, 5)
	for what, q := range map[string]*api.ConsumerBeatRequest{
		"many topics":    {Names: &api.ConsumerBeatRequest_Names{Topics: topics}},
		"a long pattern": {Pattern: &api.ConsumerBeatRequest_Pattern{Text: strings.Repeat("t", MaxPattern)}},
	} {
		q.Group, q.Member, q.RebalanceMs = name, &api.KafkaMember{Id: "m"}, 86_400_000
		if out := New(api.ShareLevel-1, 0).Apply(EncodeConsumerBeat(tag, now, q)); out.Code != api.Code_INVALID_REQUEST {
			t.Errorf("%s below the level: %v", what, out.Code)
		}
		l := &large{T: t, State: New(api.ShareLevel, 0)}
		l.do(EncodeConsumerBeat(tag, now, q))
		l.do(EncodeTopics(tag, now, name, catalogue))
		l.do(EncodeClassicJoin(tag, now, &api.ClassicJoinRequest{
			Group: name, Member: &api.KafkaMember{Id: "guest"}, Admission: api.ClassicJoinRequest_NEW, SessionMs: 500, RebalanceMs: 1,
			ProtocolType: consumerProtocol, Protocols: []*api.NamedBytes{{Name: "range", Data: make([]byte, 10)}},
		}))
		l.report(what)
		err := l.Restore(l.Save())
		if d, _ := l.Describe(name); err != nil || d.Members[0].Rebalance != 86_400_000 || len(d.Members[0].Keeps) != 5*len(q.Names.GetTopics()) {
			t.Errorf("%s: %v, a timeout of %d, %d partitions", what, err, d.Members[0].Rebalance, len(d.Members[0].Keeps))
		}
	}
}
