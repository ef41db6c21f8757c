package oracle

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// A sole voter may have applied an entry that the oracle has not read yet.
func TestConfOfAGroupWithoutEntries(t *testing.T) {
	g := newGroup(1)
	g.machine.reference, g.machine.firstConf = partitionReference{partition.New(0, 0)}, &raftpb.ConfState{Voters: []uint64{1}}
	if got := g.conf(firstIndex + 1); got != g.machine.firstConf {
		t.Errorf("the configuration is %v, want the first one", got)
	}
}

// The log starts at offset 1, and nearly all that is left of it is dirty. Yet no pass is due while it starts
// inside a large piece.
func TestDirtyRatioCountsAPartlyDeletedPiece(t *testing.T) {
	const size = 100_000
	records, err := batch.Encode(make([]batch.Record, 3), batch.NoProducer, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	var tag partition.Tag
	p := partition.New(api.CompactionLevel, 0)
	p.Apply(partition.EncodeSettings(tag, 0, partition.Settings{
		Version: 1, SegmentBytes: 4096, RetentionTime: partition.NoLimit, RetentionBytes: partition.NoLimit,
		Compaction: partition.Compaction{On: true, MaxLag: 60_000, SegmentTime: 60_000, DirtyRatio: partition.RatioScale / 2},
	}))
	p.Apply(partition.EncodeProduce(tag, 0, 0, records))
	p.Apply(partition.EncodeTrim(tag, 0, 1))
	g := newGroup(1)
	g.machine.reference = partitionReference{p}
	g.locate(partition.EncodeProduce(tag, 0, 0, records), located{count: 3})
	g.kept = retained{batches: []retainedBatch{{end: 3, bytes: size}}, bytes: size}
	for _, pieceBytes := range []int64{1, size} {
		g.clean = cleanLog{point: 2, pieces: []livePiece{{end: 2, bytes: pieceBytes}}}
		if why := New(stoppedWorld{}).overdue(g); (why != "") != (pieceBytes < size) {
			t.Errorf("with a piece of %d bytes, the oracle says %q", pieceBytes, why)
		}
	}
}

// raft counts new voters only once it has applied the change. Until then a majority of the old ones commits.
func TestEntryCommittedWithAChange(t *testing.T) {
	type ids = []uint64
	for _, c := range []struct {
		name                             string
		before, voters, outgoing, synced ids
		distance                         int // of the batch from the change; the leader applies that with two more entries in its log
		durable                          bool
	}{
		{"on the sole old voter", ids{1}, ids{1, 2}, nil, ids{1}, 2, true},
		{"on an old majority", ids{1, 2, 3}, ids{1, 2, 3, 4}, nil, ids{1, 2}, 2, true},
		{"on an outgoing majority", ids{1, 2, 3}, ids{1, 4, 5}, ids{1, 2, 3}, ids{1, 2}, 2, true},
		{"on no disk", ids{1}, ids{1, 2}, nil, nil, 2, false},
		{"on the new voter only", ids{1}, ids{1, 2}, nil, ids{2}, 2, false},
		{"on an old minority", ids{1, 2, 3}, ids{1, 2, 3, 4}, nil, ids{1, 4}, 2, false},
		{"on an outgoing minority", ids{1, 2, 3}, ids{1, 4, 5}, ids{1, 2, 3}, ids{1, 4, 5}, 2, false},
		{"after an applied promotion", ids{1}, ids{1, 2}, nil, ids{1}, 3, false},
		{"with a removal", ids{1, 2, 3}, ids{1, 2}, nil, ids{1, 3}, 2, true},
		{"after an applied removal", ids{1, 2, 3}, ids{1, 2}, nil, ids{1, 3}, 3, false},
	} {
		o, sent := New(stoppedWorld{}), []byte("batch")
		g := o.group(1)
		g.machine.reference, g.machine.firstConf = partitionReference{partition.New(0, 0)}, &raftpb.ConfState{Voters: c.before}
		after := &raftpb.ConfState{Voters: c.voters, VotersOutgoing: c.outgoing}
		for range c.distance + 1 {
			g.entries = append(g.entries, entry{frame: segment.Frame{Term: 1}, conf: after})
		}
		g.at(g.last()).frame.Data = partition.EncodeProduce(partition.Tag{}, 0, 0, sent)
		g.records = []located{{count: 1, index: g.last()}}
		for _, id := range c.synced {
			images := map[api.GroupID]*image{g.id: {replica: api.ReplicaID(id), folder: 1, first: g.last(), terms: []api.Term{1}}}
			o.hosts.order = append(o.hosts.order, &host{durable: view{images: images}})
		}
		written := map[api.GroupID]*image{g.id: {first: firstIndex + 1, terms: []api.Term{1, 1, 1}}}
		g.noteChangeApplied(&host{name: "leader", written: view{images: written}}, firstIndex+1)
		o.acks.checkAck(&ack{from: "leader", group: g.id, batch: sent})
		if v := o.Violation(); (v == nil) != c.durable || v != nil && v.Name != AckNotDurable {
			t.Errorf("an entry %s: the oracle finds %v, want durable = %t", c.name, v, c.durable)
		}
	}
}

// An entry that has waited through an outage for its commit knows nothing of what has expired meanwhile.
func TestOutageRestartsTheTimeToDelete(t *testing.T) {
	k, want := retained{batches: []retainedBatch{{}}}, rule{millis: 1, bytes: unlimited}
	for _, entry := range []struct {
		calm, now env.Time
		overdue   bool
	}{{0, 10, false}, {20, 30, false}, {20, 33, true}} {
		if got := k.tooLate(want, entry.calm*env.Second, entry.now*env.Second); (got != "") != entry.overdue {
			t.Errorf("%+v: %q", entry, got)
		}
	}
}

// Without a majority, entries 5 and 6 wait for their commit. Entry 7 was proposed afterwards, and must delete.
func TestWaitingEntriesNeedNotDelete(t *testing.T) {
	k, want := retained{batches: []retainedBatch{{}}}, rule{millis: 1, bytes: unlimited}
	for _, entry := range []struct {
		now            env.Time
		index, written api.Index
		overdue        bool
	}{{8, 4, 6, false}, {16, 5, 6, false}, {16, 6, 7, false}, {16, 7, 7, true}} {
		late := k.tooLate(want, 0, entry.now*env.Second)
		if overdue := late != "" && !k.hasWaited(entry.index, entry.written); overdue != entry.overdue {
			t.Errorf("%+v: overdue is %t", entry, overdue)
		}
	}
}

// At twice the true rate, 10 s of retention are over after 5 s, less a leap.
func TestRetentionOnAFastClock(t *testing.T) {
	const due = 5*env.Second - leap
	for _, now := range []env.Time{due - env.Millisecond, due} {
		if got := new(retained).tooEarly(retainedBatch{}, rule{10_000, unlimited}, now, 2_000); (got != "") != (now < due) {
			t.Errorf("a deletion after %d ms: %q", millis(now), got)
		}
	}
}

func TestAgeOnAFastClock(t *testing.T) {
	const most = 20_000 + ageSlack
	for _, age := range []api.Milliseconds{most, most + 1} {
		if got := new(retained).tooOld(age, 10*env.Second, 2_000); got != (age > most) {
			t.Errorf("an age of %d ms after 10 s at twice the true rate: too old is %v", age, got)
		}
	}
}

// A change of voters may be committed right behind a command, before the voters have had anything to say.
func TestVotersBetweenTwoHeartbeats(t *testing.T) {
	for _, silence := range []env.Time{env.Millisecond, usualSilence, usualSilence + 1} {
		o, now := New(stoppedWorld{}), stoppedWorld{}.Now()
		g := o.group(1)
		g.homes = map[api.ReplicaID]env.Endpoint{1: "n1", 2: "n2", 3: "n3"}
		o.heard["n1"], o.heard["n2"], o.heard["n3"] = now, now-silence, now-silence
		o.checkMajority(g, firstIndex, []uint64{1, 2, 3}, now)
		if v := o.Violation(); (v != nil) != (silence > usualSilence) || v != nil && v.Name != MajorityLost {
			t.Errorf("after a silence of %d ns, the oracle finds %v", silence, v)
		}
	}
}

// A group that grows from one voter needs that voter until its joint configuration has ended.
func TestOutgoingVoterIsVital(t *testing.T) {
	for _, outgoing := range [][]uint64{nil, {1}, {1, 2, 4}} {
		o := New(stoppedWorld{})
		g := o.group(1)
		g.machine.firstConf = &raftpb.ConfState{Voters: []uint64{1, 2, 3}, VotersOutgoing: outgoing}
		if got := o.hasVitalVoter(g); got != (len(outgoing) == 1) {
			t.Errorf("with the outgoing voters %v, a voter is vital: %v", outgoing, got)
		}
	}
}
