package consumergroup

import (
	"bytes"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// appendKafka encodes the fields that a saved group has from api.KafkaLevel on.
func (g *group) appendKafka(b []byte) []byte {
	b = append(appendLeaderEpochs(b, g.committed()), byte(g.kind))
	if g.kind == classicGroup {
		b = g.classic.append(b)
	}
	for _, m := range g.sortedMembers() {
		if b = codec.AppendBool(b, m.kafka != nil); m.kafka != nil {
			b = m.kafka.append(b, g.kind)
		}
	}
	return b
}

func (g *group) readKafka(r *codec.Reader) {
	g.setOffsets(readLeaderEpochs(r, g.committed()))
	if g.kind = groupKind(r.Byte()); g.kind == classicGroup {
		g.classic = readClassic(r)
	}
	for _, m := range g.sortedMembers() {
		if r.Bool() {
			m.kafka = readKafkaMember(r, g.kind)
		}
	}
}

func (c *classicState) append(b []byte) []byte {
	b = codec.AppendBytes(append(b, byte(c.phase)), c.protocolType)
	b = codec.AppendUvarint(codec.AppendBytes(b, c.protocol), uint64(c.leader))
	return appendList(b, slices.Sorted(maps.Keys(c.reserved)), func(b []byte, id string) []byte {
		return codec.AppendUvarint(codec.AppendBytes(b, id), uint64(c.reserved[id]))
	})
}

func readClassic(r *codec.Reader) classicState {
	c := classicState{phase(r.Byte()), r.String(), r.String(), MemberID(r.Uvarint()), make(map[string]api.Milliseconds)}
	for range r.Count(2) {
		id := r.String()
		c.reserved[id] = api.Milliseconds(r.Uvarint())
	}
	return c
}

func (k *kafkaMember) append(b []byte, kind groupKind) []byte {
	b = appendClient(b, k.client)
	if kind == classicGroup {
		b = appendList(b, k.protocols, appendNamedBytes)
		return codec.AppendBool(codec.AppendBytes(b, k.assignment), k.ready)
	}
	b = codec.AppendBytes(appendNames(appendNames(b, k.named), k.matched), k.pattern)
	return codec.AppendBool(codec.AppendUvarint(b, uint64(k.acked)), k.away)
}

func readKafkaMember(r *codec.Reader, kind groupKind) *kafkaMember {
	k := &kafkaMember{client: readClient(r)}
	if kind == classicGroup {
		k.classicMember = classicMember{readList(r, readNamedBytes), bytes.Clone(r.Bytes()), r.Bool()}
	} else {
		k.consumerMember = consumerMember{readNames(r), readNames(r), r.String(), Epoch(r.Uvarint()), r.Bool()}
		k.measure()
	}
	return k
}

// isValidClassic reports whether a restored classic group satisfies the invariants that Apply keeps.
func (g *group) isValidClassic() bool {
	c, members := &g.classic, g.sortedMembers()
	for _, m := range members {
		if m.kafka == nil || !validProtocols(m.kafka.protocols) || m.token == "" || len(m.token) > MaxMemberID ||
			m.session < MinClassicSession || m.session > MaxSession || m.rebalance <= 0 {
			return false
		}
	}
	switch {
	case c.phase > stable || len(c.reserved) > MaxMembers || g.due || len(g.wants)+len(g.topics)+len(g.targets)+len(g.owners) > 0:
		return false
	case len(members) == 0:
		return c.phase == empty
	}
	return c.phase != empty && (c.isJoining() || g.members[c.leader] != nil) && len(g.commonProtocols(members[0].kafka.protocols, nil)) > 0
}
