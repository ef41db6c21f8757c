package effects

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// The group of a rehearsal, and its one topic.
const (
	migratingGroup                  = "migrating"
	migratingTopic                  = "rehearsed"
	migratingTopicID    api.TopicID = 1
	migratingPartitions             = 6
)

// The bounds of a rehearsal.
const (
	migratingMembers = 3
	// migrations is the number of new groups, and migrationSteps that of the drawn steps of each.
	migrations, migrationSteps = 3, 150
	// settlingRounds is how often each member may have to take a step until the group is at rest.
	settlingRounds = 60
)

// RehearseMigration lets the members of new groups restart again and again, each time with a drawn protocol. They
// take their steps in a drawn order, so conversions meet rebalances in every phase. In a run, a rebalance is over
// before the next member restarts.
//
// The rules of a shard judge each command. Besides, the members say what they read. None is ever
// removed, and no two may read the same partition. In the end each partition must have a reader.
func RehearseMigration(level api.Level, random *prng.Stream) error {
	if level < api.SettingsLevel {
		return nil
	}
	for range migrations {
		m := newMigration(level, random)
		m.play()
		m.settle()
		if m.err != nil {
			return fmt.Errorf("in the rehearsal of a group whose members change their protocol, %w", m.err)
		}
	}
	return nil
}

// migration is a shard with one group, and the clients of that group.
type migration struct {
	verdict
	random *prng.Stream
	state  *consumergroup.State
	rules  *Shard
	// cooperative: classic members keep reading while they join.
	cooperative bool
	players     []*player
	// starts counts the clients so far.
	starts int
}

// credulous is the Witness of a shard that has no cluster around it.
type credulous struct{}

func (credulous) TopicGone(api.TopicID)          {}
func (credulous) Completed(transaction.Status)   {}
func (credulous) Interrupted(transaction.Status) {}
func (credulous) Truncated(api.GroupID)          {}

func newMigration(level api.Level, random *prng.Stream) *migration {
	m := &migration{random: random, state: consumergroup.New(level, 0), rules: NewShard(credulous{}), cooperative: random.Chance(3, 4)}
	for kind := range m.rules.rehearsed {
		m.rules.rehearsed[kind] = true // the run's own groups rehearse the expiry
	}
	for i := range migratingMembers {
		p := &player{migration: m, instance: oneOf(random, "", "", fmt.Sprint("instance-", i))}
		p.start(true)
		m.players = append(m.players, p)
	}
	return m
}

func (m *migration) play() {
	for range migrationSteps {
		p := oneOf(m.random, m.players...)
		switch draw := m.random.Below(16); {
		case m.err != nil:
			return
		case draw == 0:
			p.leave()
			p.start(m.random.Chance(1, 2))
		case draw <= 3:
			m.lead()
		case draw == 4:
			p.commit()
		default:
			p.step()
		}
	}
}

func (m *migration) settle() {
	var read []int32
	for range settlingRounds {
		m.lead()
		read = nil
		for _, p := range m.players {
			p.step()
			read = append(read, p.reads...)
		}
		if m.err != nil || len(read) == migratingPartitions && !m.state.Rebalancing(migratingGroup) {
			return
		}
	}
	m.fail("the rebalance does not end, and the members read only the partitions %v", read)
}

// lead does the work of the shard's leader. It ends no wait for a member, but only the shorter one with which a
// new group begins.
func (m *migration) lead() {
	if wait, limit := m.state.Waiting(migratingGroup); limit > 0 && limit < playerTimeoutMs {
		m.apply(consumergroup.EncodeTimeout(command.Tag{}, 0, migratingGroup, wait))
	}
	if m.state.Due(migratingGroup) {
		topics := []consumergroup.Topic{{Name: migratingTopic, ID: migratingTopicID, Partitions: migratingPartitions}}
		m.apply(consumergroup.EncodeTopics(command.Tag{}, 0, migratingGroup, consumergroup.Catalogue{Topics: topics}))
	}
}

// apply judges a command, and returns its code. The group goes on in a restored copy of its state, so that it
// also loses what a saved state lacks.
func (m *migration) apply(data []byte) api.Code {
	before := m.state
	m.state = consumergroup.New(0, 0)
	unrestored := m.state.Restore(before.Save())
	out := m.state.Apply(data)
	m.err = cmp.Or(m.err, unrestored, m.rules.Check(before, m.state, data, &out))
	for _, p := range m.players {
		p.lookForAnswer()
	}
	return out.Code
}

// grant adds to what a member reads.
func (m *migration) grant(to *player, partitions []int32) {
	for _, number := range without(partitions, to.reads...) {
		for _, other := range m.players {
			if slices.Contains(other.reads, number) {
				m.fail("%s is told to read partition %d, which %s still reads", to.id, number, other.id)
			}
		}
		to.reads = append(to.reads, number)
	}
}
