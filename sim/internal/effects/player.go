package effects

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// player is a Kafka consumer in a migration. It keeps the rules of its protocol, and is as slow as the draws make it.
type player struct {
	*migration
	// instance is empty unless the member is static.
	instance, id string
	classic      bool
	// joined: this client has sent a join. adopted: it has got an assignment by the classic protocol.
	joined, adopted bool
	// generation is the last generation or epoch that the client was told.
	generation int32
	// reads has the partitions that the client was told to read, and has not given up.
	reads []int32
	// step does the next thing, and sets its successor. It stays the same while an answer is not there yet.
	step func()
	// awaited is set while a request waits at the shard, and answer while its answer is on the way.
	awaited answerer
	answer  *api.Response
}

// answerer returns the answer to a member's request, or nil while that has to wait.
type answerer func(s *consumergroup.State, group string, who *api.KafkaMember) *api.Response

// playerTimeoutMs is valid as a session timeout and as a rebalance timeout.
const playerTimeoutMs = 10_000

// start begins a new client.
func (p *player) start(classic bool) {
	p.starts++
	*p = player{migration: p.migration, instance: p.instance, classic: classic}
	if classic {
		p.id, p.step = fmt.Sprint("classic-", p.starts), p.join
	} else {
		p.id, p.step = fmt.Sprint("consumer-", p.starts), p.heartbeat
	}
}

// leave ends the client. A static member keeps its place for the next one.
func (p *player) leave() {
	who := p.who()
	switch {
	case !p.joined, p.classic && p.instance != "":
	case p.classic:
		p.apply(consumergroup.EncodeRemoveMembers(command.Tag{}, 0, &api.RemoveMembersRequest{Group: migratingGroup, Members: []*api.KafkaMember{who}}))
	default:
		who.Generation = consumergroup.LeaveEpoch
		if p.instance != "" {
			who.Generation = consumergroup.AwayEpoch
		}
		p.accepted(p.apply(consumergroup.EncodeConsumerBeat(command.Tag{}, 0, &api.ConsumerBeatRequest{Group: migratingGroup, Member: who})))
	}
}

func (p *player) who() *api.KafkaMember {
	return &api.KafkaMember{Id: p.id, Instance: p.instance, Generation: p.generation}
}

// commit may be refused, because the client's generation may be over.
func (p *player) commit() {
	if len(p.reads) == 0 {
		return
	}
	at := consumergroup.Partition{Topic: migratingTopicID, Number: api.Partition(oneOf(p.random, p.reads...))}
	offsets := []consumergroup.Offset{{Partition: at, Offset: api.Offset(p.random.Below(1000))}}
	p.apply(consumergroup.EncodeKafkaCommit(command.Tag{}, 0, &api.CommitOffsetsRequest{Group: migratingGroup, Kafka: p.who()}, offsets))
}

// accepted reports whether there is no error. Only a classic member may get one, which makes it join again.
func (p *player) accepted(code api.Code) bool {
	switch {
	case code == api.Code_OK:
		return true
	case p.classic && code == api.Code_REBALANCE_IN_PROGRESS:
		p.step = p.join
	case p.classic && code == api.Code_ILLEGAL_GENERATION:
		p.reads = nil
		p.step = p.join
	default:
		p.fail("%s keeps the rules, and is refused with %v", p.id, code)
	}
	return false
}

// await lets a request wait. Its answer arrives with the client's next step, and may be outdated by then.
func (p *player) await(answer answerer, then func(*api.Response)) {
	p.awaited = answer
	p.lookForAnswer()
	p.step = func() {
		r := p.answer
		p.answer = nil
		if r != nil && p.accepted(r.GetError().GetCode()) {
			then(r)
		}
	}
}

// lookForAnswer is called after each command, because a shard's leader answers as soon as it can.
func (p *player) lookForAnswer() {
	if p.awaited == nil {
		return
	}
	p.answer = p.awaited(p.state, migratingGroup, p.who())
	if p.answer != nil {
		p.awaited = nil
	}
}

func (p *player) join() {
	if !p.cooperative {
		p.reads = nil
	}
	wish := kmsg.ConsumerMemberMetadata{
		Version: 2, Topics: []string{migratingTopic}, Generation: p.generation,
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: migratingTopic, Partitions: p.reads}},
	}
	q := &api.ClassicJoinRequest{
		Group: migratingGroup, Member: p.who(), SessionMs: playerTimeoutMs, RebalanceMs: playerTimeoutMs,
		ProtocolType: "consumer", Protocols: []*api.NamedBytes{{Name: "rehearsed", Data: wish.AppendTo(nil)}},
	}
	if !p.joined {
		q.Admission = api.ClassicJoinRequest_NEW
	}
	p.joined = true
	if !p.accepted(p.apply(consumergroup.EncodeClassicJoin(command.Tag{}, 0, q))) {
		return
	}
	p.await((*consumergroup.State).Joined, func(r *api.Response) {
		p.generation = r.GetClassicJoin().GetGeneration()
		p.step = func() { p.sync(r.GetClassicJoin()) }
	})
}

func (p *player) sync(joined *api.ClassicJoinResponse) {
	q := &api.ClassicSyncRequest{Group: migratingGroup, Member: p.who()}
	if joined.GetLeader() == p.id && joined.GetFormerLeader() == "" {
		q.Assignments = dealPartitions(joined.GetMembers())
	}
	if !p.accepted(p.apply(consumergroup.EncodeClassicSync(command.Tag{}, 0, q))) {
		return
	}
	p.await((*consumergroup.State).Synced, func(r *api.Response) {
		var own kmsg.ConsumerMemberAssignment
		_ = own.ReadFrom(r.GetClassicSync().GetAssignment()) // an empty one has no partitions
		var told []int32
		for _, t := range own.Topics {
			told = append(told, t.Partitions...)
		}
		p.grant(p, told)
		p.step = func() { p.adopt(told) }
	})
}

// adopt gives up what a classic member was not assigned. The next join tells the group.
func (p *player) adopt(told []int32) {
	// A static member's new client begins no rebalance by itself, and its predecessor may have owed one.
	mayOwe := p.cooperative && p.instance != "" && !p.adopted
	p.adopted = true
	p.step = p.classicBeat
	if mayOwe || len(told) < len(p.reads) {
		p.step = p.join
	}
	p.reads = told
}

func (p *player) classicBeat() {
	p.accepted(p.state.ClassicBeat(migratingGroup, p.who()).GetError().GetCode())
}

// dealPartitions is a leader's assignment. A partition that another member claims goes to nobody.
func dealPartitions(members []*api.KafkaMemberInfo) (all []*api.NamedBytes) {
	claims := make([][]int32, len(members))
	for i, m := range members {
		var wish kmsg.ConsumerMemberMetadata
		_ = wish.ReadFrom(m.GetMetadata()) // a member whose claims are lost shows as a second reader
		for _, t := range wish.OwnedPartitions {
			claims[i] = append(claims[i], t.Partitions...)
		}
	}
	claimed := slices.Concat(claims...)
	for i, m := range members {
		share := kmsg.ConsumerMemberAssignmentTopic{Topic: migratingTopic}
		for number := range int32(migratingPartitions) {
			free := !slices.Contains(claimed, number) || slices.Contains(claims[i], number)
			if int(number)%len(members) == i && free {
				share.Partitions = append(share.Partitions, number)
			}
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{share}}
		all = append(all, &api.NamedBytes{Name: m.GetMember().GetId(), Data: assignment.AppendTo(nil)})
	}
	return all
}

// heartbeat is the one request of KIP-848.
func (p *player) heartbeat() {
	q := &api.ConsumerBeatRequest{
		Group: migratingGroup, Member: p.who(), RebalanceMs: playerTimeoutMs,
		Names: &api.ConsumerBeatRequest_Names{Topics: []string{migratingTopic}}, Owned: &api.ConsumerBeatRequest_Owned{},
	}
	for _, number := range p.reads {
		q.Owned.Partitions = append(q.Owned.Partitions, &api.GroupPartition{TopicId: uint64(migratingTopicID), Partition: number})
	}
	p.joined = true
	changes, refusal := p.state.BeatChanges(migratingGroup, q)
	code := refusal.GetCode()
	if changes {
		code = cmp.Or(code, p.apply(consumergroup.EncodeConsumerBeat(command.Tag{}, 0, q)))
	}
	if !p.accepted(code) {
		return
	}
	p.await((*consumergroup.State).Beaten, func(r *api.Response) {
		var told []int32
		for _, kept := range r.GetConsumerBeat().GetKeeps() {
			told = append(told, kept.GetPartition())
		}
		p.generation = r.GetConsumerBeat().GetEpoch()
		p.grant(p, told)
		p.step = func() {
			if p.random.Chance(2, 3) { // otherwise the revocation takes until a later heartbeat
				p.reads = told
			}
			p.heartbeat()
		}
	})
}
