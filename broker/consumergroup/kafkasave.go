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
	if g.isShare() {
		b = g.appendShares(b)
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
	if g.isShare() {
		g.readShares(r)
	}
}

func (c *classicState) append(b []byte) []byte {
	b = codec.AppendBytes(append(b, byte(c.phase)), c.protocolType)
	b = codec.AppendUvarint(codec.AppendBytes(b, c.protocol), uint64(c.leader))
	return c.appendReserved(b)
}

func (c *classicState) appendReserved(b []byte) []byte {
	return appendList(b, slices.Sorted(maps.Keys(c.reserved)), func(b []byte, id string) []byte {
		return codec.AppendUvarint(codec.AppendBytes(b, id), uint64(c.reserved[id]))
	})
}

func readClassic(r *codec.Reader) classicState {
	return classicState{phase: phase(r.Byte()), protocolType: r.String(), protocol: r.String(), leader: MemberID(r.Uvarint()), reserved: readReserved(r)}
}

func readReserved(r *codec.Reader) map[string]api.Milliseconds {
	reserved := make(map[string]api.Milliseconds)
	for range r.Count(2) {
		id := r.String()
		reserved[id] = api.Milliseconds(r.Uvarint())
	}
	return reserved
}

func (k *kafkaMember) append(b []byte, kind groupKind) []byte {
	b = appendClient(b, k.client)
	if kind == classicGroup {
		return k.classicMember.append(b)
	}
	b = codec.AppendBytes(appendNames(appendNames(b, k.named), k.matched), k.pattern)
	return codec.AppendBool(codec.AppendUvarint(b, uint64(k.acked)), k.away)
}

func readKafkaMember(r *codec.Reader, kind groupKind) *kafkaMember {
	k := &kafkaMember{client: readClient(r)}
	if kind == classicGroup {
		k.classicMember = readClassicMember(r)
	} else {
		k.consumerMember = consumerMember{readNames(r), readNames(r), r.String(), Epoch(r.Uvarint()), r.Bool()}
		k.measure()
	}
	return k
}

func (m *classicMember) append(b []byte) []byte {
	return codec.AppendBool(codec.AppendBytes(appendList(b, m.protocols, appendNamedBytes), m.assignment), m.ready)
}

func readClassicMember(r *codec.Reader) classicMember {
	return classicMember{protocols: readList(r, readNamedBytes), assignment: bytes.Clone(r.Bytes()), ready: r.Bool()}
}

// appendGuests encodes the fields that a saved group has from api.SettingsLevel on.
func (g *group) appendGuests(b []byte) []byte {
	if g.kind == classicGroup {
		b = codec.AppendBool(b, g.classic.custom)
	} else {
		b = g.classic.appendReserved(b)
	}
	for _, m := range g.sortedMembers() {
		if b = codec.AppendBool(b, g.isGuest(m)); g.isGuest(m) {
			b = codec.AppendBool(m.kafka.classicMember.append(b), m.kafka.unsynced)
			b = codec.AppendUvarint(appendInt32(b, m.kafka.formerGeneration), uint64(m.kafka.formerEpoch))
		}
		if m.isClassic() {
			b = codec.AppendUvarint(b, uint64(m.kafka.behind))
		}
	}
	return b
}

func (g *group) readGuests(r *codec.Reader) {
	if g.kind == classicGroup {
		g.classic.custom = r.Bool()
	} else {
		g.classic.reserved = readReserved(r)
	}
	for _, m := range g.sortedMembers() {
		if r.Bool() && m.kafka != nil {
			m.kafka.classicMember = readClassicMember(r)
			m.kafka.guestMember = guestMember{r.Bool(), readInt32(r), Epoch(r.Uvarint())}
		}
		if m.isClassic() {
			m.kafka.behind = Generation(r.Uvarint())
		}
	}
}

// hasValidGuests reports whether the guests of a restored group could form a classic group.
func (g *group) hasValidGuests() bool {
	guests := g.guests()
	invalid := func(m *member) bool {
		return !m.isValidClassic() || !slices.Equal(m.topics, m.kafka.subscription().topics)
	}
	return len(g.classic.reserved) <= MaxMembers && !slices.ContainsFunc(guests, invalid) &&
		(len(guests) == 0 || len(g.commonProtocols(guests[0].kafka.protocols, nil)) > 0)
}

func (m *member) isValidClassic() bool {
	return m.kafka != nil && validProtocols(m.kafka.protocols) && m.token != "" && len(m.token) <= MaxMemberID &&
		m.session >= widest.shortestClassic && m.session <= widest.longestClassic && m.rebalance > 0
}

// isValidClassic reports whether a restored classic group satisfies the invariants that Apply keeps.
func (g *group) isValidClassic() bool {
	c, members := &g.classic, g.sortedMembers()
	for _, m := range members {
		if !m.isValidClassic() {
			return false
		}
	}
	switch {
	case c.phase > stable || g.due || len(g.wants)+len(g.topics)+len(g.targets)+len(g.owners) > 0:
		return false
	case len(members) == 0:
		return c.phase == empty
	}
	return c.phase != empty && (c.isJoining() || g.members[c.leader] != nil) && len(g.commonProtocols(members[0].kafka.protocols, nil)) > 0
}
