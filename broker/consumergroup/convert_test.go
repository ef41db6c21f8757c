package consumergroup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// Subscriptions to topic t and assignments, with nothing or with its partitions 0 and 1.
const (
	noUserData = "\xff\xff\xff\xff"
	bothOfT    = "\x00\x00\x00\x01\x00\x01t\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01"
	ownsNone   = subscribedToT + noUserData
	ownsBoth   = "\x00\x01\x00\x00\x00\x01\x00\x01t" + noUserData + bothOfT
	getsNone   = "\x00\x00\x00\x00\x00\x00" + noUserData
	getsBoth   = "\x00\x00" + bothOfT + noUserData
)

// roll is the group c, whose state is saved and restored after each command.
type roll struct {
	*testing.T
	*State
}

// newRoll returns a stable classic group in generation 1, with the member a.
func newRoll(t *testing.T, level api.Level, metadata, assignment string) *roll {
	r := &roll{t, New(level, 0)}
	r.do(joinWith("a", "", metadata), EncodeTimeout(tag, now, "c", Wait{Joins: true}), syncWith(1, assignment))
	return r
}

func (r *roll) do(commands ...[]byte) (out Outcome) {
	for _, c := range commands {
		out = r.Apply(c)
		next := New(0, 0)
		if err := statediff.Restore(r.State, next); err != nil {
			r.Fatal(err)
		}
		r.State = next
	}
	return out
}

func (r *roll) expect(code api.Code, command []byte) {
	r.Helper()
	if out := r.do(command); out.Code != code {
		r.Errorf("%v (%s), want %v", out.Code, out.Message, code)
	}
}

// expectOwners compares the group's state, and how many partitions each member keeps and has to give up.
func (r *roll) expectOwners(want string) {
	r.Helper()
	d, _ := r.Describe("c")
	got := r.Mode("c").State
	for _, m := range d.Members {
		got += fmt.Sprintf(" %s:%d+%d", m.Kafka.Member.Id, len(m.Keeps), len(m.Gives))
	}
	if got != want {
		r.Errorf("%s, want %s", got, want)
	}
}

func memberA(generation int32) *api.KafkaMember {
	return &api.KafkaMember{Id: "a", Generation: generation}
}

func joinWith(id, instance, metadata string) []byte {
	q := newClassic(id, instance, "p")
	q.Protocols[0].Data = []byte(metadata)
	return EncodeClassicJoin(tag, now, q)
}

func syncWith(generation int32, assignment string) []byte {
	return EncodeClassicSync(tag, now, &api.ClassicSyncRequest{
		Group: "c", Member: memberA(generation), Assignments: []*api.NamedBytes{{Name: "a", Data: []byte(assignment)}},
	})
}

func joinByBeat(id string) []byte {
	q := newConsumer(id, "i")
	q.Group = "c"
	return EncodeConsumerBeat(tag, now, q)
}

func topicWith(partitions int32) []byte {
	return EncodeTopics(tag, now, "c", Catalogue{Topics: []Topic{{"t", 3, partitions, 0}}})
}

func TestConversionLeavesPartitionsWithTheirReader(t *testing.T) {
	for _, test := range []struct {
		name, metadata, assignment string
		steps                      [][]byte
	}{
		{"assigned", ownsNone, getsBoth, nil},
		{"revoked but not given up", ownsBoth, getsNone, nil},
		{"before the leader's sync", ownsNone, getsBoth, [][]byte{joinWith("a", "", ownsBoth)}},
		{"unknown to the coordinator", ownsNone, getsBoth, [][]byte{joinByBeat("x"), topicWith(1)}},
		{"there and back at once", ownsNone, getsBoth, [][]byte{joinByBeat("x"), leaveOf("c", "x")}},
		{"assigned as a guest", ownsNone, getsNone, [][]byte{joinByBeat("x"), topicWith(1), joinWith("a", "", ownsBoth), topicWith(2), leaveOf("c", "x")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRoll(t, api.SettingsLevel, test.metadata, test.assignment)
			r.do(append(test.steps, joinByBeat("x"), topicWith(2))...)
			r.expectOwners("Reconciling a:1+1 x:0+0")
			r.do(joinWith("a", "", ownsNone))
			r.expectOwners("Stable a:1+0 x:1+0")
		})
	}
}

func TestRefusedJoinConvertsNothing(t *testing.T) {
	r := newRoll(t, api.SettingsLevel-1, ownsNone, getsBoth)
	r.expect(api.Code_UNKNOWN_GROUP, joinByBeat("x"))
	r = newRoll(t, api.SettingsLevel, ownsNone, getsBoth)
	r.expect(api.Code_INVALID_REQUEST, joinByBeat(strings.Repeat("x", MaxToken+1)))
	if e := r.ClassicBeat("c", memberA(1)).GetError(); e != nil || !r.Mode("c").Classic {
		t.Error(e, r.Mode("c"))
	}
}

func TestGuestStagesOnlyItsOwnPartitions(t *testing.T) {
	stage := func(generation int32, number api.Partition) []byte {
		return EncodeStage(tag, now, "c", &Stage{
			Producer: transaction.Producer{ID: 1}, Number: 1, Kafka: memberA(generation), Offsets: []Offset{{Partition: Partition{3, number}}},
		})
	}
	r := newRoll(t, api.SettingsLevel, ownsNone, getsNone)
	r.do(joinByBeat("x"), topicWith(2))
	r.expect(api.Code_ILLEGAL_GENERATION, stage(1, 1))
	r.do(joinWith("a", "", ownsNone))
	r.expect(api.Code_ILLEGAL_GENERATION, stage(1, 1))
	r.expect(api.Code_OK, stage(1, 0))
	r.expect(api.Code_OK, stage(2, 0))
}

func TestGuestOwesItsJoinAndItsSync(t *testing.T) {
	r := newRoll(t, api.SettingsLevel, ownsNone, getsNone)
	for i, c := range [][]byte{joinByBeat("x"), topicWith(2), joinWith("a", "", ownsNone), syncWith(2, "")} {
		if r.do(c); r.Sessions("c")[0].Owes != (i < 3) {
			t.Errorf("after command %d: %+v", i, r.Sessions("c")[0])
		}
	}
}

// The last new member restarts as a classic one, while the other has not yet heard of the conversion.
func TestWayBackKeepsEachMembersGeneration(t *testing.T) {
	r := newRoll(t, api.SettingsLevel, ownsNone, getsBoth)
	r.do(joinByBeat("x"), topicWith(2), joinWith("b", "i", ownsNone))
	r.expectOwners("PreparingRebalance a:0+0 b:0+0")
	r.expect(api.Code_OK, commitAs("c", memberA(1), 1))
	if joined := r.do(joinWith("a", "", ownsNone)).Response.GetClassicJoin(); joined.GetGeneration() != 3 || len(joined.Members) != 2 {
		t.Error(joined)
	}
}

// A sync names the protocol that its join was told. INCONSISTENT_PROTOCOL would be fatal to the client.
func TestConversionBetweenJoinAndSync(t *testing.T) {
	join := func(id string, protocols ...string) []byte {
		q := newClassic(id, "", protocols...)
		for _, p := range q.Protocols {
			p.Data = []byte(ownsNone)
		}
		return EncodeClassicJoin(tag, now, q)
	}
	sync := func(protocol string) []byte {
		return EncodeClassicSync(tag, now, &api.ClassicSyncRequest{Group: "c", Member: memberA(2), Protocol: protocol})
	}
	for _, test := range []struct {
		name       string
		joins      [][]byte
		conversion []byte
	}{
		{"to KIP-848, when outvoted", [][]byte{join("b", "p"), join("a", "q", "p")}, joinByBeat("x")},
		{"back", [][]byte{joinByBeat("x"), topicWith(2), join("a", "p", "q")}, leaveOf("c", "x")},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRoll(t, api.SettingsLevel, ownsNone, getsNone)
			told := r.do(test.joins...).Response.GetClassicJoin().GetProtocol()
			r.expect(api.Code_INCONSISTENT_PROTOCOL, sync("q"))
			r.do(test.conversion)
			r.expect(api.Code_REBALANCE_IN_PROGRESS, sync(told))
		})
	}
}

func FuzzConversion(f *testing.F) {
	f.Add(ownsBoth, getsBoth, joinWith("b", "i", ownsNone))
	f.Add(ownsNone, getsNone, EncodeJoin(tag, now, "c", Join{Member: 1, Session: 6000, Rebalance: 6000}))
	f.Fuzz(func(t *testing.T, metadata, assignment string, data []byte) {
		r := newRoll(t, api.SettingsLevel, metadata, assignment)
		r.do(joinByBeat("x"), topicWith(2), data, joinWith("a", "", metadata), syncWith(1, ""))
		r.Describe("c")
		r.do(leaveOf("c", "x"))
	})
}
