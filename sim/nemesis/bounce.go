package nemesis

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/windows"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// bouncer carries out plan.BounceLeader. It sends a follower raft's MsgTimeoutNow in the name of its leader.
// A real follower gets one without warning, too, if the network has delayed it until the leader gave its
// hand-over up. No other fault ends a term within a millisecond, and leaves the leader's memory as it is.
type bouncer struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	// headers has what each node has last told another about itself. It is nil if the plan has no such fault.
	headers map[[2]env.Endpoint]*api.PeerBatch
	// sending is set while the bouncer's own message goes on the wire.
	sending bool
}

// A former leader has returnTries chances to be up to date, returnPause apart.
const returnTries, returnPause = 100, 2 * env.Millisecond

func (b *bouncer) peerSent(from, to env.Endpoint, in *api.PeerBatch) {
	if b.headers == nil {
		return
	}
	link := [2]env.Endpoint{from, to}
	if b.headers[link] == nil {
		b.headers[link] = &api.PeerBatch{}
	}
	*b.headers[link] = api.PeerBatch{
		ClusterId: in.ClusterId, From: in.From, To: in.To, Level: in.Level, Session: in.Session, Strained: in.Strained,
		LowSpace: in.LowSpace, SpareBytes: in.SpareBytes, Unconfirmed: in.Unconfirmed,
		Down: slices.Clone(in.Down), ExtraAddresses: in.ExtraAddresses,
	}
}

func (b *bouncer) bounce(i *injection) bool {
	leader, heirs := b.candidates(i.group)
	if len(heirs) == 0 {
		return false
	}
	b.run.LogFault(i.fault, string(leader.Host.Name), histories.Point)
	b.handOver(i.group, leader, heirs[draw(b.run, i.fault, drawReplica, int64(len(heirs)))])
	b.run.After(i.fault, 1, 1, func() { b.handBack(i.group, leader, returnTries) })
	return true
}

func (b *bouncer) handBack(group api.GroupID, former *cluster.Node, tries int) {
	if leader, heirs := b.candidates(group); slices.Contains(heirs, former) {
		b.handOver(group, leader, former)
	} else if tries > 1 {
		b.run.BeforeHeal(returnPause, func() { b.handBack(group, former, tries-1) })
	}
}

// candidates returns a group's leader, and the followers to which it might have handed over: those that have
// the longest log, and a disk that works.
func (b *bouncer) candidates(group api.GroupID) (leader *cluster.Node, heirs []*cluster.Node) {
	host, term, _ := b.run.Oracle.Leader(group)
	leader = b.cluster.Named(host)
	if v := (windows.Place{Node: leader, Group: group}).Replica(); v.Role != "leader" || v.Term != term || leader.Host.Paused() {
		return nil, nil
	}
	longest := b.run.Oracle.LastCommitted(group)
	for _, n := range b.cluster.Nodes {
		if v := (windows.Place{Node: n, Group: group}).Replica(); v.Role != "follower" || v.Term != term {
			continue
		}
		end, _ := b.run.Oracle.LogEnds(n.Host.Name, group)
		if end > longest {
			longest, heirs = end, nil
		}
		works := !n.Host.Paused() && !n.Host.Disk.Stalled() && n.Host.Disk.Free() >= plan.ReserveBytes
		if end == longest && works && b.headers[[2]env.Endpoint{host, n.Host.Name}] != nil {
			heirs = append(heirs, n)
		}
	}
	return leader, heirs
}

func (b *bouncer) handOver(group api.GroupID, leader, heir *cluster.Node) {
	from, to := windows.Place{Node: leader, Group: group}.Replica(), windows.Place{Node: heir, Group: group}.Replica()
	batch := proto.CloneOf(b.headers[[2]env.Endpoint{leader.Host.Name, heir.Host.Name}])
	new(peerbatch.Packer).Add(batch, group, &raftpb.Message{
		Type: raftpb.MsgTimeoutNow.Enum(), From: new(uint64(from.Replica)), To: new(uint64(to.Replica)), Term: new(uint64(from.Term)),
	})
	b.sending = true
	leader.Host.Send(heir.Host.Address, &api.Message{Body: &api.Message_Peer{Peer: batch}})
	b.sending = false
}
