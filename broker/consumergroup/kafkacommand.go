package consumergroup

import (
	"bytes"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// The commands of this file need api.KafkaLevel.

// EncodeClassicJoin makes the command for Kafka's JoinGroup.
func EncodeClassicJoin(tag command.Tag, now api.Milliseconds, q *api.ClassicJoinRequest) []byte {
	b := appendSender(head(kindClassicJoin, tag, now, q.GetGroup()), q.GetMember())
	b = appendClient(append(b, byte(q.GetAdmission())), q.GetClient())
	b = appendInt32(appendInt32(b, q.GetSessionMs()), q.GetRebalanceMs())
	return appendList(codec.AppendBytes(b, q.GetProtocolType()), q.GetProtocols(), appendNamedBytes)
}

// EncodeClassicSync makes the command for Kafka's SyncGroup.
func EncodeClassicSync(tag command.Tag, now api.Milliseconds, q *api.ClassicSyncRequest) []byte {
	b := appendSender(head(kindClassicSync, tag, now, q.GetGroup()), q.GetMember())
	b = codec.AppendBytes(codec.AppendBytes(b, q.GetProtocolType()), q.GetProtocol())
	return appendList(b, q.GetAssignments(), appendNamedBytes)
}

// EncodeTimeout makes the command that ends a wait of a classic group; see State.Waiting.
func EncodeTimeout(tag command.Tag, now api.Milliseconds, group string, w Wait) []byte {
	return codec.AppendBool(codec.AppendUvarint(head(kindTimeout, tag, now, group), uint64(w.Generation)), w.Joins)
}

// EncodeRemoveMembers makes the command for Kafka's LeaveGroup.
func EncodeRemoveMembers(tag command.Tag, now api.Milliseconds, q *api.RemoveMembersRequest) []byte {
	return appendList(head(kindRemoveMembers, tag, now, q.GetGroup()), q.GetMembers(), appendSender)
}

// EncodeKafkaCommit makes the command for Kafka's OffsetCommit. The offsets replace those of q.
func EncodeKafkaCommit(tag command.Tag, now api.Milliseconds, q *api.CommitOffsetsRequest, offsets []Offset) []byte {
	b := appendSender(head(kindKafkaCommit, tag, now, q.GetGroup()), q.GetKafka())
	return appendLeaderEpochs(appendOffsets(b, offsets), offsets)
}

// EncodeDeleteOffsets makes the command for Kafka's OffsetDelete.
func EncodeDeleteOffsets(tag command.Tag, now api.Milliseconds, q *api.DeleteOffsetsRequest) []byte {
	return appendList(head(kindDeleteOffsets, tag, now, q.GetGroup()), q.GetPartitions(), appendNamedPartition)
}

// EncodeConsumerBeat makes the command for a heartbeat of KIP-848; see State.BeatChanges.
func EncodeConsumerBeat(tag command.Tag, now api.Milliseconds, q *api.ConsumerBeatRequest) []byte {
	kind := byte(kindConsumerBeat)
	if q.GetShare() {
		kind = kindShareBeat
	}
	return encodeBeat(kind, tag, now, q)
}

func encodeBeat(kind byte, tag command.Tag, now api.Milliseconds, q *api.ConsumerBeatRequest) []byte {
	b := appendSender(head(kind, tag, now, q.GetGroup()), q.GetMember())
	b = appendInt32(appendClient(b, q.GetClient()), q.GetRebalanceMs())
	if b = codec.AppendBool(b, q.Assignor != nil); q.Assignor != nil {
		b = appendInt32(b, int32(q.GetAssignor()))
	}
	if b = codec.AppendBool(b, q.Names != nil); q.Names != nil {
		b = appendNames(b, q.Names.GetTopics())
	}
	if b = codec.AppendBool(b, q.Pattern != nil); q.Pattern != nil {
		b = appendNames(codec.AppendBytes(b, q.Pattern.GetText()), q.Pattern.GetTopics())
	}
	if b = codec.AppendBool(b, q.Owned != nil); q.Owned != nil {
		b = appendList(b, q.Owned.GetPartitions(), appendNamedPartition)
	}
	return b
}

func readConsumerBeat(r *codec.Reader) *api.ConsumerBeatRequest {
	q := &api.ConsumerBeatRequest{Member: readSender(r), Client: readClient(r), RebalanceMs: readInt32(r)}
	if r.Bool() {
		q.Assignor = new(api.Assignor(readInt32(r)))
	}
	if r.Bool() {
		q.Names = &api.ConsumerBeatRequest_Names{Topics: readNames(r)}
	}
	if r.Bool() {
		q.Pattern = &api.ConsumerBeatRequest_Pattern{Text: r.String(), Topics: readNames(r)}
	}
	if r.Bool() {
		q.Owned = &api.ConsumerBeatRequest_Owned{Partitions: readList(r, readNamedPartition)}
	}
	return q
}

// decodeKafka reads the fields of a command of this file, and returns the function that applies it.
// It returns nil for any other kind.
func decodeKafka(r *codec.Reader, kind byte, group string) func(*State, *Outcome) {
	switch kind {
	case kindClassicJoin:
		q := &api.ClassicJoinRequest{
			Member: readSender(r), Admission: api.ClassicJoinRequest_Admission(r.Byte()), Client: readClient(r),
			SessionMs: readInt32(r), RebalanceMs: readInt32(r), ProtocolType: r.String(), Protocols: readList(r, readNamedBytes),
		}
		return func(s *State, out *Outcome) { s.classicJoin(group, q, out) }
	case kindClassicSync:
		q := &api.ClassicSyncRequest{Member: readSender(r), ProtocolType: r.String(), Protocol: r.String(), Assignments: readList(r, readNamedBytes)}
		return func(s *State, out *Outcome) { s.classicSync(group, q, out) }
	case kindTimeout:
		w := Wait{Generation(r.Uvarint()), r.Bool()}
		return func(s *State, out *Outcome) { s.timeout(group, w, out) }
	case kindRemoveMembers:
		members := readList(r, readSender)
		return func(s *State, out *Outcome) { s.removeMembers(group, members, out) }
	case kindKafkaCommit:
		who, offsets := readSender(r), readLeaderEpochs(r, readOffsets(r))
		return func(s *State, out *Outcome) { s.kafkaCommit(group, who, offsets, out) }
	case kindDeleteOffsets:
		partitions := readList(r, readNamedPartition)
		return func(s *State, out *Outcome) { s.deleteOffsets(group, partitions, out) }
	case kindConsumerBeat:
		q := readConsumerBeat(r)
		return func(s *State, out *Outcome) { s.consumerBeat(group, q, out) }
	}
	return nil
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, one := range list {
		b = appendOne(b, one)
	}
	return b
}

// readList reads a list whose elements have at least two bytes each.
func readList[T any](r *codec.Reader, readOne func(*codec.Reader) T) []T {
	var list []T
	for range r.Count(2) {
		list = append(list, readOne(r))
	}
	return list
}

func appendInt32(b []byte, n int32) []byte { return codec.AppendUvarint(b, uint64(uint32(n))) }

func readInt32(r *codec.Reader) int32 { return int32(r.Uvarint()) }

func appendSender(b []byte, who *api.KafkaMember) []byte {
	return appendInt32(codec.AppendBytes(codec.AppendBytes(b, who.GetId()), who.GetInstance()), who.GetGeneration())
}

func readSender(r *codec.Reader) *api.KafkaMember {
	return &api.KafkaMember{Id: r.String(), Instance: r.String(), Generation: readInt32(r)}
}

func appendClient(b []byte, c *api.KafkaClient) []byte {
	return codec.AppendBytes(codec.AppendBytes(codec.AppendBytes(b, c.GetId()), c.GetHost()), c.GetRack())
}

func readClient(r *codec.Reader) *api.KafkaClient {
	return &api.KafkaClient{Id: r.String(), Host: r.String(), Rack: r.String()}
}

func appendNamedBytes(b []byte, n *api.NamedBytes) []byte {
	return codec.AppendBytes(codec.AppendBytes(b, n.GetName()), n.GetData())
}

// readNamedBytes copies the data, because the state outlives the buffer of the entry.
func readNamedBytes(r *codec.Reader) *api.NamedBytes {
	return &api.NamedBytes{Name: r.String(), Data: bytes.Clone(r.Bytes())}
}

func appendNamedPartition(b []byte, p *api.GroupPartition) []byte {
	return codec.AppendBytes(appendPartition(b, partitionOf(p)), p.GetTopic())
}

func readNamedPartition(r *codec.Reader) *api.GroupPartition {
	return &api.GroupPartition{TopicId: r.Uvarint(), Partition: readInt32(r), Topic: r.String()}
}

func appendLeaderEpochs(b []byte, offsets []Offset) []byte {
	for _, o := range offsets {
		b = codec.AppendUvarint(b, uint64(o.LeaderEpoch))
	}
	return b
}

// readLeaderEpochs reads a leader epoch into each of the offsets, and returns them.
func readLeaderEpochs(r *codec.Reader, offsets []Offset) []Offset {
	for i := range offsets {
		offsets[i].LeaderEpoch = LeaderEpoch(r.Uvarint())
	}
	return offsets
}
