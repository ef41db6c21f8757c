package replica

import (
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/limits"
)

// idleHost is a Host that ignores the replica's notifications.
type idleHost struct{ Host }

func (idleHost) Dirty(*Replica)   {}
func (idleHost) Changed(*Replica) {}

type links struct {
	Links
	strained bool
	// anything and slowMessage are the results of Contact.
	anything, slowMessage int
}

func (l links) Strained() bool { return l.strained }

func (l links) Contact(api.GroupID, api.ReplicaID) (int, int) { return l.anything, l.slowMessage }

// longAgo is more ticks than any test lasts.
const longAgo = 1000

// follower returns replica 1 of three, which follows replica 2 in term 1.
func follower(t interface{ Fatal(...any) }) *Replica {
	storage := raft.NewMemoryStorage()
	err := storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: storage, Applied: 1,
		MaxInflightMsgs: 1, CheckQuorum: true, PreVote: true, Logger: logger{},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &Replica{cfg: Config{ID: 1, Host: idleHost{}, Links: links{}, Limits: limits.DefaultNode()}, raft: node, image: &journal.Image{}}
	beat(r)
	return r
}

// pump carries out what raft has ready, and returns the messages that raft sends.
func pump(r *Replica) (sent []*raftpb.Message) {
	for r.raft.HasReady() {
		ready := r.raft.Ready()
		sent = append(sent, ready.Messages...)
		r.raft.Advance(ready)
	}
	r.dirty = false
	r.updateRole()
	return sent
}

func deliverMessage(r *Replica, kind raftpb.MessageType, from, term uint64) []*raftpb.Message {
	r.Step(&raftpb.Message{
		Type: kind.Enum(), From: new(from), To: new(uint64(1)), Term: new(term), Index: new(uint64(9)), LogTerm: new(term),
	})
	return pump(r)
}

func beat(r *Replica) { deliverMessage(r, raftpb.MsgHeartbeat, 2, 1) }

// While heartbeats come in time, a follower keeps its leader: it starts no election, and votes for
// no other replica. When they stop, it gives up the leader.
func TestFollowerMissesItsLeader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := follower(t)
		for range rapid.IntRange(0, 20).Draw(t, "beats") {
			for silent := 0; ; {
				ticks := rapid.IntRange(1, 3).Draw(t, "ticks")
				if silent += ticks; silent >= electionTicks {
					break
				}
				r.Tick(ticks)
				pump(r)
				if sent := deliverMessage(r, raftpb.MsgPreVote, 3, 2); len(sent) > 0 {
					t.Fatalf("%d ticks after a beat another gets a vote: %v", silent, sent)
				}
				if r.role != (Role{raft.StateFollower, 1, 2}) {
					t.Fatalf("%d ticks after a beat: %+v", silent, r.role)
				}
				if rapid.Bool().Draw(t, "beat") {
					break
				}
			}
			beat(r)
		}
		silent := 0
		for r.role.State == raft.StateFollower {
			ticks := rapid.IntRange(1, 3).Draw(t, "ticks of silence")
			silent += ticks
			r.Tick(ticks)
			pump(r)
			if silent > 2*electionTicks+ticks {
				t.Fatalf("%d ticks after the last beat it still follows: %+v", silent, r.role)
			}
		}
		if silent < electionTicks {
			t.Fatalf("%d ticks after a beat: %+v", silent, r.role)
		}
	})
}

// After ForgetLeader, a follower votes for another replica immediately, even if it has just heard
// from its leader.
func TestForgottenLeaderHasNoLease(t *testing.T) {
	for silent := range electionTicks {
		r := follower(t)
		r.Tick(silent)
		r.ForgetLeader()
		pump(r)
		if r.role.Leader != 0 {
			t.Fatalf("%+v", r.role)
		}
		if sent := deliverMessage(r, raftpb.MsgPreVote, 3, 2); len(sent) != 1 || sent[0].GetReject() {
			t.Fatalf("%d ticks after a beat the leader is forgotten, and the answer is %v", silent, sent)
		}
		beat(r)
		if r.role != (Role{raft.StateFollower, 1, 2}) {
			t.Fatalf("%+v", r.role)
		}
	}
}

// Election timeouts depend only on the replica's config, and spread over their whole range.
func TestElectionTimeoutsAreSeeded(t *testing.T) {
	timeout := func(nonce uint64) (ticks int) {
		r := follower(t)
		for r.cfg.Nonce = nonce; r.role.State == raft.StateFollower; ticks++ {
			r.Tick(1)
			pump(r)
		}
		return ticks
	}
	seen := map[int]bool{}
	for nonce := range uint64(200) {
		ticks := timeout(nonce)
		if again := timeout(nonce); again != ticks || ticks < electionTicks || ticks >= 2*electionTicks {
			t.Fatalf("nonce %d: elections after %d and %d ticks", nonce, ticks, again)
		}
		seen[ticks] = true
	}
	if len(seen) != electionTicks {
		t.Errorf("%d different timeouts, want %d", len(seen), electionTicks)
	}
}

func TestElectionTimeoutFollowsSettingAndStrain(t *testing.T) {
	for _, test := range []struct {
		setting, least, most int
		links                links
	}{
		{40, 40, 80, links{}},
		{0, 10, 20, links{}},
		{0, 20, 30, links{strained: true, slowMessage: longAgo}},
		{0, 80, 90, links{strained: true}},
	} {
		r := follower(t)
		r.cfg.ElectionTicks, r.cfg.Links = test.setting, test.links
		if r.Tick(test.least - 1); len(pump(r)) > 0 {
			t.Errorf("%+v: an election begins too early", test)
		}
		if r.Tick(test.most - test.least); len(pump(r)) == 0 {
			t.Errorf("%+v: no election begins", test)
		}
	}
}
