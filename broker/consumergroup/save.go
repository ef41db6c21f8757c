package consumergroup

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
)

const (
	// stateMark is the first byte of a coordinator's saved state. It distinguishes that state from
	// an ordinary partition's, which begins with a small version number.
	stateMark                  = 'G'
	versionWithoutLevel        = 3
	versionWithoutKafka        = 4
	versionWithoutTransactions = 5
	versionWithoutSettings     = 6
	versionWithoutShares       = 7
	stateVersion               = 8
)

// ErrState means that some bytes are not a saved state of this version. The log that holds them is
// damaged.
var ErrState = errors.New("not a state of a group coordinator")

// IsState reports whether a saved state is a coordinator's rather than an ordinary partition's. It
// looks only at the first byte.
func IsState(data []byte) bool { return len(data) > 0 && data[0] == stateMark }

// Save encodes the state. Equal states give equal bytes.
func (s *State) Save() []byte {
	b := []byte{stateMark, versionWithoutLevel}
	if s.level > 0 {
		b[1] = versionWithoutKafka
		b = codec.AppendUvarint(b, uint64(s.level))
	}
	if s.level >= api.KafkaLevel {
		b[1] = versionWithoutTransactions
	}
	b = codec.AppendUvarint(b, s.segmentBytes)
	b = codec.AppendUvarint(b, uint64(s.commands))
	b = codec.AppendUvarint(b, uint64(s.start))
	b = codec.AppendUvarint(b, uint64(s.half))
	b = codec.AppendUvarint(b, uint64(s.tail))
	b = s.clock.Append(b)
	b = codec.AppendUvarint(b, uint64(s.lastMember))
	if s.level > 0 {
		b = codec.AppendUvarint(b, uint64(s.epochs.last))
	}
	b = codec.AppendUvarint(b, uint64(len(s.groups)))
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		b = s.groups[name].append(codec.AppendBytes(b, name))
		if s.level > 0 {
			b = appendBeginning(b, s.groups[name].began, s.groups[name].topics)
		}
		if s.level >= api.KafkaLevel {
			b = s.groups[name].appendKafka(b)
		}
		if s.level >= api.SettingsLevel {
			b = s.groups[name].appendGuests(b)
		}
	}
	if s.level >= api.TransactionLevel {
		b[1] = versionWithoutSettings
		b = s.appendTransactions(b)
	}
	if s.level >= api.SettingsLevel {
		b[1] = versionWithoutShares
		b = s.settings.append(s.appendChanges(b))
	}
	if s.level >= api.ShareLevel {
		b[1] = stateVersion
	}
	return b
}

func (g *group) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(g.generation))
	b = codec.AppendBool(b, g.due)
	b = codec.AppendUvarint(b, uint64(g.emptied))
	b = codec.AppendUvarint(b, uint64(g.catalogue))
	b = appendTopics(b, g.topics)
	targets := g.targetLists()
	b = codec.AppendUvarint(b, uint64(len(g.members)))
	for _, m := range g.sortedMembers() {
		b = appendPartitions(m.append(b), targets[m.id])
	}
	b = codec.AppendUvarint(b, uint64(len(g.owners)))
	for _, p := range slices.SortedFunc(maps.Keys(g.owners), comparePartitions) {
		b = appendPartition(b, p)
		b = codec.AppendUvarint(b, uint64(g.owners[p].member))
		b = codec.AppendUvarint(b, uint64(g.owners[p].since))
		b = codec.AppendUvarint(b, uint64(g.owners[p].kept))
	}
	return appendOffsets(b, g.committed())
}

func (m *member) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(m.id))
	b = codec.AppendBytes(b, m.token)
	b = codec.AppendBytes(b, m.instance)
	b = codec.AppendUvarint(b, uint64(m.session))
	b = codec.AppendUvarint(b, uint64(m.rebalance))
	b = append(b, byte(m.assignor))
	b = appendNames(b, m.topics)
	b = codec.AppendUvarint(b, uint64(m.epoch))
	b = codec.AppendUvarint(b, m.beats)
	return codec.AppendUvarint(b, m.sequence)
}

// Restore replaces the state with a saved one. On an error, ErrState or command.ErrNewer, the state
// is unchanged.
func (s *State) Restore(data []byte) error {
	r := codec.NewReader(data)
	level, err := readLevel(r)
	if err != nil {
		return err
	}
	in := New(level, r.Uvarint())
	in.commands, in.start = int64(r.Uvarint()), int64(r.Uvarint())
	in.half, in.tail = int64(r.Uvarint()), int64(r.Uvarint())
	clock, ok := logclock.ReadClock(r)
	in.clock, in.lastMember = clock, MemberID(r.Uvarint())
	if level > 0 {
		in.epochs.last = Epoch(r.Uvarint())
		ok = ok && in.epochs.last >= api.FencingEpochs
	}
	if !ok || in.start < 0 || in.half < in.start || in.commands < in.half || in.tail < 0 || in.tail >= keptBytes/2 {
		return ErrState
	}
	for range r.Count(1) {
		name := r.String()
		g, ok := readGroup(r, in.epochs)
		if level > 0 {
			g.began = readBeginning(r, g.topics)
		}
		if level >= api.KafkaLevel {
			g.readKafka(r)
		}
		if level >= api.SettingsLevel {
			g.readGuests(r)
		}
		ok = ok && r.Err() == nil && validTopics(g.topics)
		if !ok || !validName(name) || len(in.groups) >= MaxGroups || !in.isValid(g) {
			return ErrState
		}
		in.groups[name] = g
		in.track(name)
		in.updateSize(name, true)
	}
	if level >= api.TransactionLevel && !in.readTransactions(r) || level >= api.SettingsLevel && !in.readChanges(r) {
		return ErrState
	}
	if level >= api.SettingsLevel {
		decodeSettings(r)(in, nil)
	}
	// Each state has exactly one encoding, so data that does not re-encode to the same bytes is
	// invalid.
	if r.Close() != nil || !bytes.Equal(in.Save(), data) {
		return ErrState
	}
	*s = *in
	return nil
}

// readLevel reads the header of a saved state, and returns the cluster level recorded in it.
func readLevel(r *codec.Reader) (api.Level, error) {
	switch mark, version := r.Byte(), r.Byte(); {
	case mark != stateMark:
		return 0, ErrState
	case version == versionWithoutLevel:
		return 0, nil
	case version > stateVersion:
		return 0, command.ErrNewer
	case version < versionWithoutKafka:
		return 0, ErrState
	}
	level := api.Level(r.Uvarint())
	if r.Err() != nil || level == 0 {
		return 0, ErrState
	}
	return level, nil
}

func readGroup(r *codec.Reader, e *epochs) (*group, bool) {
	g := newGroup(e)
	g.generation, g.due, g.emptied = Generation(r.Uvarint()), r.Bool(), api.Milliseconds(r.Uvarint())
	g.catalogue, g.topics = api.Index(r.Uvarint()), readTopics(r)
	for range r.Count(11) {
		m, topics := readMember(r)
		if g.tokens[m.token] != nil {
			return g, false
		}
		g.members[m.id] = m
		g.setToken(m, m.token)
		g.setTopics(m, topics)
		for _, p := range readPartitions(r) {
			g.targets[p] = m
		}
	}
	for range r.Count(5) {
		p := readPartition(r)
		id, since, kept := MemberID(r.Uvarint()), Epoch(r.Uvarint()), Epoch(r.Uvarint())
		if g.members[id] == nil {
			return g, false
		}
		g.setOwner(p, g.members[id], since, kept)
	}
	for _, o := range readOffsets(r) {
		g.setOffset(o)
	}
	return g, r.Err() == nil
}

// readMember reads a member, and the topics that it wants.
func readMember(r *codec.Reader) (*member, []string) {
	m := &member{id: MemberID(r.Uvarint()), token: r.String(), instance: r.String(), owned: map[Partition]bool{}}
	m.session, m.rebalance = api.Milliseconds(r.Uvarint()), api.Milliseconds(r.Uvarint())
	m.assignor = Assignor(r.Byte())
	topics := readNames(r)
	m.epoch, m.beats, m.sequence = Epoch(r.Uvarint()), r.Uvarint(), r.Uvarint()
	return m, topics
}

// isValid reports whether a restored group satisfies the limits and invariants that Apply keeps.
func (s *State) isValid(g *group) bool {
	if g.emptied < 0 || g.emptied > s.clock.Elapsed() || len(g.members) > MaxMembers ||
		len(g.offsets) > MaxOffsets || len(g.wants) > MaxTopics || g.kind > shareGroup || g.isShare() && !s.isValidShare(g) ||
		g.kind == classicGroup && !g.isValidClassic() || !g.hasValidGuests() {
		return false
	}
	for _, m := range g.sortedMembers() {
		if m.id == 0 || m.id > s.lastMember || s.epochs.last > 0 && m.epoch > s.epochs.last || !m.isClassic() && !m.isValid() {
			return false
		}
	}
	//detvet:allow maporder whether all are sound does not depend on the order
	for _, o := range g.owners {
		if o.since > o.kept || o.kept > g.members[o.member].epoch {
			return false
		}
	}
	//detvet:allow maporder whether all are sound does not depend on the order
	for _, o := range g.offsets {
		if o.Offset < 0 && s.level < api.KafkaLevel || len(o.Metadata) > MaxMetadata {
			return false
		}
	}
	return true
}

func (m *member) isValid() bool {
	return min(m.session, m.rebalance) >= MinSession && m.session <= MaxSession && m.rebalance <= widest.rebalance &&
		m.assignor < assignors && m.epoch > 0 && m.beats > 0 &&
		len(m.token) <= MaxToken && len(m.instance) <= MaxName && !slices.ContainsFunc(m.topics, wrongName) &&
		slices.IsSorted(m.topics) && len(slices.Compact(slices.Clone(m.topics))) == len(m.topics)
}
