package verify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// shortRebalance is the rebalance timeout of a member that is to miss a rebalance.
const shortRebalance = time.Second

// membership is what a commit says about its sender.
type membership struct {
	group, id  string
	generation int32
	// number is the member's in the history, or 0 outside the group.
	number uint64
}

func outsider(group string) membership { return membership{group: group, generation: -1} }

func (m membership) commitCall(t *topic, offset api.Offset) histories.Call {
	offsets := []histories.GroupOffset{{Topic: t.name, Offset: offset}}
	return histories.Call{Op: histories.Commit, Group: m.group, Member: m.number, Offsets: offsets}
}

// succession is a classic group in which the first partition of the queue passes from each member to the next.
// The members read nothing. Each tries to commit after its successor has got the partition.
type succession struct {
	*Run
	// Two members can wait for a rebalance at once, so each has a link of its own.
	links   [2]*link
	members uint64
	// owner has the partition. It is nil at first, and after an error.
	owner *claimant
}

type claimant struct {
	membership
	via *link
}

// A parting is the way in which a member loses its partition.
type parting int

const (
	leaves          parting = iota
	rebalances              // it stays in the group, and commits with its former generation
	missesRebalance         // it does not join again in time
	outlivesSession         // it sends no heartbeat, while the rebalance would wait longer
)

var errNotOwner = errors.New("the newest member has not got the partition")

func (r *Run) outliveMembers() {
	s := &succession{Run: r, links: [...]*link{r.newLink(), r.newLink()}}
	deck := []parting{rebalances, leaves, missesRebalance}
	if r.session < patience {
		deck = append(deck, outlivesSession)
	}
	provoke(r, memberRole, deck, func(how parting, random *rand.Rand) {
		former := s.owner
		if former == nil {
			former, _ = s.admit(nil, leaves) // the next provocation tries again
		}
		if former == nil {
			return
		}
		before := former.membership
		if how == leaves {
			s.leave(former)
		}
		s.owner, _ = s.admit(former, how)
		if s.owner != nil {
			s.commitAs(before, former.via, random)
		}
		s.leave(former)
		r.pause(retryPause)
	})
	if s.owner != nil {
		s.leave(s.owner)
	}
}

// admit lets a new member join, and returns it once it has the partition. former may be nil.
func (s *succession) admit(former *claimant, how parting) (*claimant, error) {
	s.members++
	c := &claimant{outsider(s.name(memberRole)), s.links[0]}
	c.number = s.members
	if former != nil && former.via == c.via {
		c.via = s.links[1]
	}
	rebalance := shortRebalance
	if how == outlivesSession {
		rebalance = 2 * s.session
	}
	joined, stop := context.WithCancel(s.provoking)
	var follower sync.WaitGroup
	if how == rebalances {
		follower.Go(func() { s.follow(joined, former) })
	}
	err := s.insist(func() error { return s.join(s.provoking, c, rebalance) })
	stop()
	follower.Wait()
	note := histories.Note{Op: histories.Lost, Group: c.group, Topic: s.queue.name}
	if former != nil {
		note.Member = former.number
		s.Note(note)
	}
	if err != nil {
		s.leave(c)
		return nil, err
	}
	note.Op, note.Member = histories.Assigned, c.number
	s.Note(note)
	return c, nil
}

// follow sends heartbeats, and takes part in the next rebalance.
func (s *succession) follow(ctx context.Context, c *claimant) {
	q := kmsg.NewPtrHeartbeatRequest()
	q.Group, q.MemberID, q.Generation = c.group, c.id, c.generation
	for ctx.Err() == nil && s.pause(busyPause) {
		_, err := askCoordinator(ctx, c.via, groupNamed(c.group), q,
			func(a *kmsg.HeartbeatResponse) int16 { return a.ErrorCode })
		if errors.Is(err, kerr.RebalanceInProgress) {
			_ = s.join(ctx, c, shortRebalance) // if it fails, the member misses the rebalance
		}
		if err != nil {
			return
		}
	}
}

// join takes a member through one rebalance. It returns nil if the member has got the partition.
func (s *succession) join(ctx context.Context, c *claimant, rebalance time.Duration) error {
	wish := kmsg.ConsumerMemberMetadata{Topics: []string{s.queue.name}}
	wish.UserData = binary.BigEndian.AppendUint64(nil, c.number)
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.MemberID, q.ProtocolType = c.group, c.id, "consumer"
	q.SessionTimeoutMillis = int32(s.session.Milliseconds())
	q.RebalanceTimeoutMillis = int32(rebalance.Milliseconds())
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: wish.AppendTo(nil)}}
	code := func(a *kmsg.JoinGroupResponse) int16 { return a.ErrorCode }
	joined, err := askCoordinator(ctx, c.via, groupNamed(c.group), q, code)
	if errors.Is(err, kerr.MemberIDRequired) {
		c.id, q.MemberID = joined.MemberID, joined.MemberID
		joined, err = askCoordinator(ctx, c.via, groupNamed(c.group), q, code)
	}
	if err != nil {
		return err
	}
	c.id, c.generation = joined.MemberID, joined.Generation
	return s.sync(ctx, c, joined)
}

func (s *succession) sync(ctx context.Context, c *claimant, joined *kmsg.JoinGroupResponse) error {
	q := kmsg.NewPtrSyncGroupRequest()
	q.Group, q.MemberID, q.Generation = c.group, c.id, c.generation
	q.ProtocolType, q.Protocol = new("consumer"), joined.Protocol
	q.GroupAssignment = s.assign(joined.Members)
	synced, err := askCoordinator(ctx, c.via, groupNamed(c.group), q,
		func(a *kmsg.SyncGroupResponse) int16 { return a.ErrorCode })
	if err != nil {
		return err
	}
	var got kmsg.ConsumerMemberAssignment
	if got.ReadFrom(synced.MemberAssignment) != nil || len(got.Topics) == 0 {
		return errNotOwner
	}
	return nil
}

// assign gives the partition to the newest member. Only the group's leader is told the members.
func (s *succession) assign(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	numberOf := func(m kmsg.JoinGroupResponseMember) []byte {
		var wish kmsg.ConsumerMemberMetadata
		_ = wish.ReadFrom(m.ProtocolMetadata) // a member without a number counts as the oldest
		return wish.UserData
	}
	slices.SortFunc(members, func(a, b kmsg.JoinGroupResponseMember) int {
		return cmp.Or(bytes.Compare(numberOf(b), numberOf(a)), cmp.Compare(a.MemberID, b.MemberID))
	})
	for i, m := range members {
		var gets kmsg.ConsumerMemberAssignment
		if i == 0 {
			gets.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: s.queue.name, Partitions: []int32{0}}}
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: gets.AppendTo(nil)})
	}
	return all
}

// leave tries once. A member that stays is removed by the next rebalance, or at the end of its session.
func (s *succession) leave(c *claimant) {
	if c.id == "" {
		return
	}
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group, q.MemberID, q.Members = c.group, c.id, []kmsg.LeaveGroupRequestMember{{MemberID: c.id}}
	_, _ = askCoordinator(s.alive, c.via, groupNamed(c.group), q,
		func(a *kmsg.LeaveGroupResponse) int16 { return a.ErrorCode })
	c.id = ""
}

// commitAs commits for a former member, first plainly and then in a transaction.
func (s *succession) commitAs(former membership, via *link, random *rand.Rand) {
	const what = "commits of former members"
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Group, q.MemberID, q.Generation = former.group, former.id, former.generation
	q.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: s.queue.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()},
	}}
	s.dare(step{former.commitCall(s.queue, 0), func() (histories.Answer, error) {
		return histories.Answer{}, s.insist(func() error {
			return errorOnly(askCoordinator(s.alive, via, groupNamed(former.group), capped{q, 9},
				func(a *kmsg.OffsetCommitResponse) int16 {
					if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
						return kerr.UnknownServerError.Code
					}
					return a.Topics[0].Partitions[0].ErrorCode
				}))
		})
	}}, Fenced, what)()
	if !s.protocol.namesMembers {
		return
	}
	version2 := random.IntN(3) > 0 && s.protocol.version2
	w, err := s.newWriter(via, memberRole, version2, transactionTimeout)
	if err == nil && w.addGroup(former.group) == nil { // else a fence could be meant for the writer
		s.dare(w.stage(former, 0), Fenced, what)()
		// A new epoch is the safe way to abort after a request that may have had no answer.
		_, _ = s.newWriter(via, memberRole, version2, transactionTimeout)
	}
}
