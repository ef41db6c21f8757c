package plan

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// DeadLetters is the dead-letter topic of a share group (KIP-1191). With the zero value, the group has none.
// In a cluster that begins with an older release, the running group gets the topic at cluster level 12.
type DeadLetters struct {
	Partitions int `json:"partitions,omitempty"`
	// Copy: letters have the keys and values of their records.
	Copy bool `json:"copy,omitempty"`
	// MaxBytes is the topic's max.message.bytes, or 0 for the default.
	MaxBytes int64 `json:"max_bytes,omitempty"`
	// Until Opens, the topic is as Closed says. Without Closed, it takes letters from the start.
	Closed Closure      `json:"closed,omitempty"`
	Opens  Milliseconds `json:"opens_ms,omitempty"`
	// Unattended: the members stay away while letters wait, so no request reminds a new leader of these.
	Unattended bool `json:"unattended,omitempty"`
}

// Closure is a reason why a dead-letter topic takes no letters yet.
type Closure string

const (
	// Missing: the operator has yet to create the topic.
	Missing Closure = "missing"
	// Disabled: the topic lacks errors.deadletterqueue.group.enable.
	Disabled Closure = "disabled"
	// Automatic: the topic is missing, and the operator only allows the nodes to create it. It then has the
	// cluster's defaults, whatever Partitions and MaxBytes say.
	Automatic Closure = "automatic"
)

// Used reports whether the group has a dead-letter topic.
func (d *DeadLetters) Used() bool { return d.Partitions > 0 }

// DeadLetterTopic returns the name of a share group's dead-letter topic. A recovered cluster gets new ones.
func (p *Plan) DeadLetterTopic(group string) string {
	return p.DeadLetterPrefix() + group + "." + p.Workload.Topic
}

// DeadLetterPrefix returns the cluster's errors.deadletterqueue.topic.name.prefix.
func (p *Plan) DeadLetterPrefix() string {
	if p.Kafka.OtherPrefix {
		return "dead."
	}
	return "dlq."
}

// DeadLetterTopics returns the dead-letter topics of all share groups.
func (p *Plan) DeadLetterTopics() (names []string) {
	for i, g := range p.Kafka.Shares {
		if g.DeadLetters.Used() {
			names = append(names, p.DeadLetterTopic(ShareGroupName(i)))
		}
	}
	return names
}

func hasDeadLetters(p *Plan) bool { return p.DeadLetterTopics() != nil }

const (
	maxLetterPartitions = 8
	// leastLetterBytes leaves room for a letter's headers.
	leastLetterBytes = 512
	// letterFlight is about how many microseconds letters need to reach their topic's leader.
	letterFlight = 255
	// letterPatience is a little more than the milliseconds for which a node waits for that leader's answer.
	letterPatience = 2_200
)

// LetterSent is the event that a node traces when it produces dead letters.
const LetterSent = "dead letter sent"

func (d *DeadLetters) check() error {
	switch {
	case *d == DeadLetters{}:
	case d.Partitions < 1 || d.Partitions > maxLetterPartitions:
		return errors.New("its dead-letter topic has 1 to 8 partitions")
	case d.MaxBytes != 0 && (d.MaxBytes < leastLetterBytes || d.MaxBytes > kibi*kibi):
		return errors.New("its dead-letter topic takes batches of 512 bytes to 1 MiB")
	case !slices.Contains([]Closure{"", Missing, Disabled, Automatic}, d.Closed):
		return errors.New("its dead-letter topic is closed as missing, disabled or automatic")
	case d.Opens < 0 || d.Opens > 0 && d.Closed == "":
		return errors.New("only a closed dead-letter topic opens, and not before the run begins")
	}
	return nil
}

// drawDeadLetters gives two thirds of the share groups a dead-letter topic.
func (g *generator) drawDeadLetters() {
	p, s := g.plan, g.seed.Split("dead letters")
	for i := range p.Kafka.Shares {
		group := &p.Kafka.Shares[i]
		if s.Chance(2, 3) {
			group.DeadLetters = g.drawLetterTopic(s)
			group.Poison = max(group.Poison, oneOf[int64](s, 0, 2, 5))
		}
	}
	if !hasDeadLetters(p) {
		return
	}
	p.Kafka.OtherPrefix = s.Chance(1, 4)
	if p.Config.Older && s.Chance(2, 3) { // so that the group is at work when the level rises
		g.startWithPreviousRelease()
	}
	if !g.admitsShareFaults() {
		return
	}
	// A letter's way has three steps, and each of them ends with the next node's sync.
	for range s.Below(5) {
		f := g.sudden(s, []Kind{Crash, Crash, CrashAll, Kill})
		f.Moment = Tracing
		f.Event = oneOf(s, "dead letter waits", LetterSent, "dead letter written")
		f.At = between(s, denseStart, int64(p.Safety))
		f.Length = min(f.Length, 500)
		g.schedule(f)
	}
}

func (g *generator) drawLetterTopic(s *prng.Stream) DeadLetters {
	p := g.plan
	d := DeadLetters{
		Partitions: oneOf(s, 1, 1, 2, 3),
		Copy:       s.Chance(2, 3),
		MaxBytes:   oneOf(s, 0, g.letterBytes(logBetween(s, leastLetterBytes, 8*kibi))),
		Closed:     oneOf(s, "", "", "", Missing, Disabled, Automatic),
		Unattended: s.Chance(1, 3),
	}
	// Other defaults could give the topic too few replicas for the plan's faults, or make it refuse letters.
	if d.Closed == Automatic && (p.ChangesSetting("") || p.Habits.Console) {
		d.Closed = Missing
	}
	if d.Closed != "" {
		d.Opens = between(s, 0, int64(p.Safety))
	}
	return d
}

// letterBytes raises a topic's max.message.bytes for the judge of a recovery, which writes to each topic.
func (g *generator) letterBytes(drawn int64) int64 {
	if g.hasFault(LostMajority) {
		return max(drawn, 2*kibi)
	}
	return drawn
}

// thickenLetters lets most groups with a dead-letter topic owe more letters than a batch holds. An unattended
// group is left alone, because its members would hardly ever be there.
func (g *generator) thickenLetters() {
	p, s := g.plan, g.seed.Split("many letters")
	for i := range p.Kafka.Shares {
		group := &p.Kafka.Shares[i]
		d := &group.DeadLetters
		if !d.Used() || d.Unattended || !s.Chance(3, 4) {
			continue
		}
		group.Rejects = oneOf[int64](s, 20, 50, 90)
		d.MaxBytes = g.letterBytes(logBetween(s, leastLetterBytes, 2*kibi-1))
		d.Opens /= 2 // so that letters flow while faults strike
		if !g.isStagedWithoutShares() {
			g.interceptLetters(s, p.DeadLetterTopic(ShareGroupName(i)))
		}
	}
}

// interceptLetters hits the leader of a dead-letter partition just when letters are on their way to it. Their sender
// then does not learn whether they are written.
func (g *generator) interceptLetters(s *prng.Stream, topic string) {
	p := g.plan
	var kinds []Kind
	if p.Families.Process {
		kinds = append(kinds, Crash, Pause)
	}
	if p.Families.Network && p.Nodes > 1 {
		kinds = append(kinds, Isolate, Isolate, Isolate)
	}
	if kinds == nil {
		return
	}
	for range s.Between(2, 3) {
		f := g.sudden(s, kinds)
		f.Target = Target{Topic: topic, Role: Leader} // partition 0 always gets letters
		f.Moment, f.Event = Tracing, LetterSent
		f.At = between(s, 0, int64(p.Safety/2))
		f.Delay = logarithmic(s, letterFlight)
		f.Length = between(s, letterPatience, letterPatience+1_000)
		g.schedule(f)
	}
}
