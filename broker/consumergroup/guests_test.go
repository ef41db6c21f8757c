package consumergroup

import (
	"encoding/binary"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// rollingClient speaks either protocol. step does the next thing that its protocol asks for, and is nil
// while a join waits.
type rollingClient struct {
	consumerClient
	step        func(*rapid.T, *rollingClient)
	cooperative bool
	members     []*api.KafkaMemberInfo
}

// rollingModel runs three clients, of which the last is static.
type rollingModel struct {
	consumerModel
	rolling [3]*rollingClient
}

func (m *rollingModel) restartAs(t *rapid.T, i int) {
	if old := m.rolling[i]; old != nil && old.who.Instance == "" {
		m.state.Apply(leaveOf("g", old.who.Id))
	} else if old != nil { // refused if it is classic
		old.who.Generation = AwayEpoch
		m.state.Apply(EncodeConsumerBeat(tag, now, &api.ConsumerBeatRequest{Group: "g", Member: old.who}))
	}
	m.restart(i)
	protocol := rapid.IntRange(0, 2).Draw(t, "protocol")
	m.rolling[i] = &rollingClient{consumerClient: *m.clients[i], step: m.join, cooperative: protocol == 1}
	if protocol == 2 {
		m.rolling[i].step = func(t *rapid.T, c *rollingClient) {
			m.revoke(t, &c.consumerClient)
			m.beat(t, &c.consumerClient)
		}
	}
}

func partitionsOfT(numbers []int32) string {
	b := binary.BigEndian.AppendUint32([]byte(subscribedToT[2:]), uint32(len(numbers)))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return string(b)
}

func (m *rollingModel) join(_ *rapid.T, c *rollingClient) {
	if !c.cooperative {
		c.target = nil
	}
	q := newClassic(c.who.Id, c.who.Instance, "p")
	q.Group, q.Protocols[0].Data = "g", []byte("\x00\x01"+subscribedToT[2:]+noUserData+partitionsOfT(c.target))
	c.reads, c.step = c.target, nil
	m.state.Apply(EncodeClassicJoin(tag, now, q))
}

// succeeded reports whether an answer has come, and is no request to join again.
func (m *rollingModel) succeeded(t *rapid.T, c *rollingClient, r *api.Response) bool {
	if e := r.GetError(); e.GetCode() == api.Code_REBALANCE_IN_PROGRESS {
		c.step = m.join
	} else if e != nil {
		t.Fatalf("%v is expelled: %v", c.who, e)
	}
	return r.GetBody() != nil
}

// sync asks for the assignment. A leader gives nobody what another member claims.
func (m *rollingModel) sync(t *rapid.T, c *rollingClient) {
	q, shares := &api.ClassicSyncRequest{Group: "g", Member: c.who}, make([][]int32, len(c.members))
	for n := 0; n < modelPartitions && len(shares) > 0; n++ {
		claims := func(k *api.KafkaMemberInfo) bool {
			return slices.Contains(readSubscription(k.Metadata).owned["t"], api.Partition(n))
		}
		if by, to := slices.IndexFunc(c.members, claims), n%len(shares); by < 0 || by == to {
			shares[to] = append(shares[to], int32(n))
		}
	}
	for i, k := range c.members {
		q.Assignments = append(q.Assignments, &api.NamedBytes{Name: k.Member.Id, Data: []byte("\x00\x00" + partitionsOfT(shares[i]) + noUserData)})
	}
	m.state.Apply(EncodeClassicSync(tag, now, q))
	if r := m.state.Synced("g", c.who); m.succeeded(t, c, r) {
		c.target, c.step = nil, m.heartbeat
		for _, n := range newConsumerReader(r.GetClassicSync().Assignment).partitions()["t"] {
			c.target = append(c.target, int32(n))
		}
		if c.reads = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.reads, c.target)))); len(c.reads) > len(c.target) {
			c.step = m.join
		}
	}
}

func (m *rollingModel) heartbeat(t *rapid.T, c *rollingClient) {
	m.revoke(t, &c.consumerClient) // only commits
	m.succeeded(t, c, m.state.ClassicBeat("g", c.who))
}

// turn lets a client or the coordinator act.
func (m *rollingModel) turn(t *rapid.T, i int) {
	if i < len(m.rolling) && m.rolling[i].step != nil {
		m.rolling[i].step(t, m.rolling[i])
	} else if g := m.state.groups["g"]; g != nil && g.classic.phase == gathering {
		m.state.Apply(EncodeTimeout(tag, now, "g", Wait{g.generation, true}))
	} else {
		m.assign()
	}
	m.answerJoins(t)
}

func (m *rollingModel) answerJoins(t *rapid.T) {
	for _, c := range m.rolling {
		if r := m.state.Joined("g", c.who); c.step == nil && m.succeeded(t, c, r) {
			c.who.Generation, c.members, c.step = r.GetClassicJoin().Generation, r.GetClassicJoin().Members, m.sync
		}
	}
}

// readPartitions counts the partitions that are read, and checks that each has one reader.
func (m *rollingModel) readPartitions(t *rapid.T) int {
	read := slices.Concat(m.rolling[0].reads, m.rolling[1].reads, m.rolling[2].reads)
	if len(slices.Compact(slices.Sorted(slices.Values(read)))) != len(read) {
		t.Fatalf("two clients read one partition: %v", read)
	}
	return len(read)
}

// Whenever clients change their protocols, a partition has one reader, that reader can commit, nobody is
// expelled, and the group settles without a timeout.
func TestMixedGroupAgainstClients(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &rollingModel{state: New(api.SettingsLevel, 0)}
		for i := range m.rolling {
			m.restartAs(t, i)
		}
		for range 100 {
			if i := rapid.IntRange(0, 3).Draw(t, "who"); i < 3 && rapid.IntRange(0, 7).Draw(t, "what") == 7 {
				m.restartAs(t, i)
				m.answerJoins(t)
			} else {
				m.turn(t, i)
			}
			m.readPartitions(t)
		}
		for n := range 60 {
			m.turn(t, n%4)
			m.readPartitions(t)
		}
		// A classic leader never learns that a static member has restarted instead of giving partitions up.
		if mode := m.state.Mode("g"); mode.State != "Stable" || !mode.Classic && m.readPartitions(t) != modelPartitions {
			t.Fatalf("%d partitions are read in %v", m.readPartitions(t), mode)
		}
	})
}
