package effects

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

// part is how a command of meta takes part in a rehearsal.
type part struct {
	// times is how often a burst draws the command.
	times int
	// draw returns the command's entries, for the state as it is then.
	draw func(*burst) [][]byte
	// whyNot is the reason if the command is not rehearsed.
	whyNot string
}

// parts must have each name of meta.CommandKinds, or else a test fails.
var parts = map[string]part{
	"create_topic":        {times: 2, draw: (*burst).createTopic},
	"delete_topic":        {times: 1, draw: (*burst).deleteTopic},
	"alter_topic":         {times: 4, draw: (*burst).setFactor},
	"add_partitions":      {times: 2, draw: (*burst).addPartitions},
	"move_replica":        {times: 6, draw: (*burst).moveReplicas},
	"reassign":            {times: 3, draw: (*burst).reassign},
	"replica_changed":     {times: 2, draw: (*burst).report},
	"elect_leader":        {times: 2, draw: (*burst).elect},
	"recover_partition":   {times: 1, draw: (*burst).recoverPartition},
	"end_recovery":        {times: 2, draw: (*burst).endRecovery},
	"grow_groups":         {times: 3, draw: (*burst).grow},
	"join":                {times: 2, draw: (*burst).join},
	"update_node":         {times: 1, draw: (*burst).updateNode},
	"drain_node":          {times: 4, draw: (*burst).drain},
	"demote_node":         {times: 2, draw: (*burst).demote},
	"remove_node":         {times: 2, draw: (*burst).removeNode},
	"raise":               {times: 1, draw: (*burst).raise},
	"alter_settings":      {times: 2, draw: (*burst).allowSpares},
	"alter_group_configs": {times: 2, draw: (*burst).alterGroupConfigs},
	"alter_quotas":        {times: 2, draw: (*burst).alterQuotas},
	"init_producer":       {times: 2, draw: (*burst).initProducer},
	"put_user":            {times: 2, draw: (*burst).putUser},
	"alter_credential":    {times: 1, draw: (*burst).alterCredential},
	"delete_user":         {times: 1, draw: (*burst).deleteUser},
	"create_acls":         {times: 2, draw: (*burst).createAcls},
	"delete_acls":         {times: 1, draw: (*burst).deleteAcls},
}

// commandNames has each name of meta.CommandKinds once.
var commandNames = func() (names []string) {
	for _, kind := range meta.CommandKinds() {
		if !slices.Contains(names, kind.Name) {
			names = append(names, kind.Name)
		}
	}
	return names
}()

// burst draws the commands of one rehearsal. Most are about one topic or one node, so that they affect each other.
type burst struct {
	// state is the copy to which the caller applies each entry before it asks for the next.
	state  *meta.State
	random *prng.Stream
	topic  *api.TopicRef
	node   uint64
	// silent is what the leader says of the nodes throughout the burst.
	silent []api.NodeID
	// token is that of a node that joins, or nil. An empty node attracts all new replicas, so not each burst has one.
	token []byte
}

func newBurst(state *meta.State, random *prng.Stream) *burst {
	b := &burst{state: state, random: random, topic: &api.TopicRef{Name: oneOf(random, state.Topics()...).Name}}
	b.node = b.anyNode()
	if random.Chance(1, 3) {
		b.silent = []api.NodeID{api.NodeID(b.anyNode())}
	}
	if random.Chance(1, 3) {
		b.token = b.bytes(16)
	}
	return b
}

// entries yields the name and the entry of each command, in a random order.
func (b *burst) entries(yield func(name string, data []byte) bool) {
	var deck []string
	for _, name := range commandNames {
		deck = append(deck, slices.Repeat([]string{name}, parts[name].times)...)
	}
	b.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	for _, name := range deck {
		for _, data := range parts[name].draw(b) {
			if !yield(name, data) {
				return
			}
		}
	}
	// These build on each other, so they keep their order.
	for _, body := range slices.Concat(drawSettings(b.topic, b.random), drawSizes(b.state, b.node, b.random)) {
		for _, data := range b.ask(body) {
			if !yield(api.NewRequest(body).Kind(), data) {
				return
			}
		}
	}
}

// ask returns the entry of a request, or none if a leader would not propose it. Some requests come twice with one
// idempotency token, as from a client that has lost the answer.
func (b *burst) ask(body api.RequestBody) [][]byte {
	q, times := api.NewRequest(body), 1
	if b.random.Chance(1, 16) {
		q.IdempotencyToken = b.bytes(16)
		times = 2
	}
	data, refusal := meta.Encode(b.state.Level(), meta.Tag{}, 0, q, b.silent...)
	if refusal != nil {
		return nil
	}
	return slices.Repeat([][]byte{data}, times)
}

func (b *burst) bytes(n int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%016x", b.random.Uint64()), n/16)
}

func (b *burst) coin() bool { return b.random.Chance(1, 2) }

func (b *burst) anyNode() uint64 { return uint64(oneOf(b.random, b.state.Nodes()...).ID) }

func (b *burst) anyNodeOrNone() uint64 { return oneOf(b.random, b.anyNode(), 0) }

func (b *burst) anyNodes() *api.Assignment {
	return &api.Assignment{Nodes: slices.Compact([]uint64{b.anyNode(), b.anyNode(), b.anyNode()})}
}

func (b *burst) partitions() []*meta.Partition { return b.state.TopicByName(b.topic.Name).Partitions }

func (b *burst) anyPartition() *meta.Partition { return oneOf(b.random, b.partitions()...) }

func (b *burst) anyNumber() int32 { return int32(b.anyPartition().Number) }

func (b *burst) createTopic() [][]byte {
	r := &api.CreateTopicRequest{Name: fmt.Sprint("new", b.state.LastTopic()), Partitions: 1}
	if b.random.Chance(1, 4) {
		r.Assignments = []*api.Assignment{b.anyNodes()}
	} else {
		r.ReplicationFactor = 2
		r.Spare = b.random.Chance(3, 4)
	}
	return b.ask(r)
}

// deleteTopic spares the burst's own topic, because the other commands need it.
func (b *burst) deleteTopic() [][]byte {
	name := oneOf(b.random, b.state.Topics()...).Name
	if name == b.topic.Name {
		return nil
	}
	return b.ask(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: name}})
}

func (b *burst) setFactor() [][]byte {
	factor := len(b.state.Nodes()) + oneOf(b.random, -2, -1, -1, 0, 0, 1)
	return b.ask(&api.AlterTopicRequest{Topic: b.topic, Set: []*api.TopicConfig{{Name: factorConfig, Value: fmt.Sprint(factor)}}})
}

func (b *burst) addPartitions() [][]byte {
	r := &api.AddPartitionsRequest{Topic: b.topic, Partitions: int32(len(b.partitions()) + 1)}
	if b.random.Chance(1, 4) {
		r.Assignments = []*api.Assignment{b.anyNodes()}
	}
	return b.ask(r)
}

// moveReplicas moves all replicas off the burst's node, moves one replica, or renews one.
func (b *burst) moveReplicas() (entries [][]byte) {
	other := b.anyNodeOrNone()
	switch b.random.Below(6) {
	case 0:
		p := b.anyPartition()
		lost := oneOf(b.random, p.Replicas...)
		return b.ask(&api.MoveReplicaRequest{
			Topic: b.topic, Partition: int32(p.Number), From: uint64(lost.Node), To: uint64(lost.Node), LostReplica: uint64(lost.ID),
		})
	case 1, 2:
		return b.ask(&api.MoveReplicaRequest{Topic: b.topic, Partition: b.anyNumber(), From: other, To: b.anyNode()})
	}
	for _, p := range b.partitions() {
		entries = append(entries, b.ask(&api.MoveReplicaRequest{Topic: b.topic, Partition: int32(p.Number), From: b.node, To: other})...)
	}
	return entries
}

func (b *burst) reassign() [][]byte {
	return b.ask(&api.ReassignRequest{
		Topic: b.topic, Partition: b.anyNumber(), Target: oneOf(b.random, b.anyNodes(), nil),
		Spare: b.coin(), KeepReplicationFactor: b.random.Chance(1, 4),
	})
}

// report is a group's report that it has the wanted voters. Some reports answer an earlier revision.
func (b *burst) report() [][]byte {
	p := b.anyPartition()
	r := &api.ReplicaChangedRequest{Group: uint64(p.Group), Revision: p.Revision() - oneOf[uint64](b.random, 0, 0, 1)}
	for _, id := range p.Wanted() {
		r.Voters = append(r.Voters, uint64(id))
	}
	return b.ask(r)
}

func (b *burst) elect() [][]byte {
	return b.ask(&api.ElectLeaderRequest{Topic: b.topic, Partition: b.anyNumber(), Node: b.anyNodeOrNone(), Spread: b.random.Chance(1, 4)})
}

// recoverPartition keeps one of a partition's replicas, or none.
func (b *burst) recoverPartition() [][]byte {
	p := b.anyPartition()
	kept := oneOf(b.random, p.Replicas...)
	plan := &api.RecoveryPlan{
		Node: uint64(kept.Node), Replica: oneOf(b.random, uint64(kept.ID), 0), Term: uint64(p.Recovery.Term + meta.TermJump), Revision: p.Revision(),
	}
	return b.ask(&api.RecoverPartitionRequest{Topic: b.topic, Partition: int32(p.Number), Plan: plan})
}

// endRecovery may name the term of an earlier recovery.
func (b *burst) endRecovery() (entries [][]byte) {
	for _, p := range b.partitions() {
		if p.Recovery.Pending {
			term := uint64(p.Recovery.Term) - oneOf[uint64](b.random, 0, 1)
			entries = append(entries, b.ask(&api.EndRecoveryRequest{Group: uint64(p.Group), Term: term})...)
		}
	}
	return entries
}

func (b *burst) grow() [][]byte { return [][]byte{meta.EncodeGrowGroups(meta.Tag{}, 0, b.silent)} }

func (b *burst) anyRack() string {
	return oneOf(b.random, oneOf(b.random, b.state.Nodes()...).Rack, "new", "")
}

func (b *burst) join() [][]byte {
	if b.token == nil {
		return nil
	}
	address := oneOf(b.random, string(b.bytes(16))+":1", b.state.Node(api.NodeID(b.anyNode())).Address)
	return b.ask(&api.JoinRequest{Token: b.token, Address: address, Level: uint64(b.state.Level()), Rack: b.anyRack()})
}

// updateNode moves the node that has joined, because only its token is known. The updates come in any order.
func (b *burst) updateNode() (entries [][]byte) {
	n := b.state.NodeByToken(b.token)
	if n == nil {
		return nil
	}
	for i := range 2 {
		entries = append(entries, b.ask(&api.UpdateNodeRequest{
			NodeId: uint64(n.ID), Token: b.token, Address: fmt.Sprint("moved:", i+1), Revision: uint64(b.random.Between(1, 3)), Rack: b.anyRack(),
		})...)
	}
	return entries
}

// drain may let the node that has joined replace another, or the other way round.
func (b *burst) drain() [][]byte {
	if joined := b.state.NodeByToken(b.token); joined != nil && b.coin() {
		pair := [2]uint64{b.anyNode(), uint64(joined.ID)}
		old := oneOf(b.random, 0, 0, 1)
		return b.ask(&api.DrainNodeRequest{Node: pair[old], ReplacedBy: pair[1-old]})
	}
	return b.ask(&api.DrainNodeRequest{Node: b.node, Undo: b.random.Chance(1, 4)})
}

func (b *burst) demote() [][]byte {
	return b.ask(&api.DemoteNodeRequest{Node: oneOf(b.random, b.node, b.anyNode()), Undo: b.random.Chance(1, 3)})
}

func (b *burst) removeNode() [][]byte { return b.ask(&api.RemoveNodeRequest{Node: b.node}) }

// raise may name a level that is not above the cluster's, as a late command does.
func (b *burst) raise() [][]byte {
	level := api.Level(b.random.Between(1, int64(api.HighestLevel)))
	return [][]byte{b.state.EncodeRaise(meta.Tag{}, 0, level)}
}

func (b *burst) allowSpares() [][]byte {
	return b.ask(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: string(meta.SpareReplica), Value: fmt.Sprint(b.coin())}}})
}

func (b *burst) alterGroupConfigs() [][]byte {
	configs := []*api.TopicConfig{
		{Name: "share.delivery.count.limit", Value: fmt.Sprint(b.random.Between(2, 10))},
		{Name: "share.isolation.level", Value: "read_committed"},
		{Name: "share.auto.offset.reset", Value: "earliest"},
	}
	b.random.Shuffle(len(configs), func(i, j int) { configs[i], configs[j] = configs[j], configs[i] })
	return b.ask(&api.AlterGroupConfigsRequest{
		Group: oneOf(b.random, "a", "a", "b"), Set: configs[1:b.random.Between(1, 3)], Unset: []string{configs[0].Name},
	})
}

func (b *burst) alterQuotas() [][]byte {
	rate := oneOf[int64](b.random, 0, 1<<20, 2<<20)
	q := &api.Quota{User: b.anyUser(), ClientId: oneOf(b.random, "", "", "app")}
	if b.coin() {
		q.ProducerByteRate = &rate
	} else {
		q.ConsumerByteRate = &rate
	}
	return b.ask(&api.AlterQuotasRequest{Quotas: []*api.Quota{q}})
}

// initProducer asks twice for the same, as two instances of one producer would.
func (b *burst) initProducer() [][]byte {
	r := &api.InitProducerRequest{ProducerId: b.random.Below(3)}
	return append(b.ask(r), b.ask(r)...)
}

func (b *burst) anyUser() string { return oneOf(b.random, "ann", "ann", "ann", "bob") }

func (b *burst) credential(m access.Mechanism) *api.ScramCredential {
	return &api.ScramCredential{Salt: b.bytes(16), Iterations: access.MinIterations, StoredKey: b.bytes(m.KeyBytes()), ServerKey: b.bytes(m.KeyBytes())}
}

func (b *burst) putUser() [][]byte {
	r := &api.PutUserRequest{Name: b.anyUser(), Credential: b.credential(access.ScramSHA256), Decoy: b.bytes(access.KeyBytes)}
	r.Create = !slices.ContainsFunc(b.state.Access().Users, func(u access.User) bool { return u.Name == r.Name })
	if b.coin() {
		r.CredentialSha512 = b.credential(access.ScramSHA512)
	}
	return b.ask(r)
}

func (b *burst) alterCredential() [][]byte {
	m := oneOf(b.random, access.ScramSHA256, access.ScramSHA512)
	credential := b.credential(m)
	credential.Salt = b.bytes(32) // as long as those of Kafka's tools
	return b.ask(&api.AlterCredentialRequest{
		Name: b.anyUser(), Mechanism: string(m), Credential: oneOf(b.random, credential, nil), Decoy: b.bytes(access.KeyBytes),
	})
}

func (b *burst) deleteUser() [][]byte { return b.ask(&api.DeleteUserRequest{Name: b.anyUser()}) }

func (b *burst) anyAcl() *api.Acl {
	rule := access.Rule{
		Principal: access.UserPrefix + b.anyUser(), Operation: oneOf(b.random, api.Acl_READ, api.Acl_WRITE), Resource: api.Acl_TOPIC,
		Name: "orders", Pattern: oneOf(b.random, api.Acl_LITERAL, api.Acl_PREFIXED), Permission: oneOf(b.random, api.Acl_ALLOW, api.Acl_DENY),
	}
	return rule.Acl()
}

func (b *burst) createAcls() [][]byte {
	return b.ask(&api.CreateAclsRequest{Acls: []*api.Acl{b.anyAcl(), b.anyAcl(), b.anyAcl()}})
}

func (b *burst) deleteAcls() [][]byte {
	wide := &api.Acl{Operation: oneOf(b.random, api.Acl_READ, api.Acl_WRITE), Permission: oneOf(b.random, api.Acl_ALLOW, api.Acl_DENY)}
	return b.ask(&api.DeleteAclsRequest{Filters: []*api.Acl{b.anyAcl(), wide}})
}
