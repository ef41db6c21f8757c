package workloads

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// Config describes a workload. Clients, Ops, Length and Partitions must be above 0.
type Config struct {
	// Clients is the number of clients that act at the same time. The first client mostly produces,
	// and the second mostly reads; both have several operations under way at once (see Window). The
	// last client also creates and deletes its own topics. All other clients mix reads, writes and
	// deletions.
	Clients int `json:"clients" needed:"true"`
	// Ops is the number of operations of each client.
	Ops int `json:"ops"`
	// Length is the time within which all operations begin.
	Length histories.Time `json:"length"`
	// Topic is the topic that all clients share. It exists before the run. Partitions is its number
	// of partitions.
	Topic      string `json:"topic" needed:"true"`
	Partitions int    `json:"partitions" needed:"true"`
	// Cold is how many of these partitions, the last ones, are seldom used. It is below Partitions.
	Cold int `json:"cold,omitempty"`
	// Added is how many more partitions the topic may get during the run.
	Added int `json:"added,omitempty"`
	// Kind is "" for the standard workload, or one of Kinds.
	Kind string `json:"kind,omitempty"`
	// RetentionTime (in milliseconds) and RetentionBytes are the topic's initial retention limits;
	// 0 for no limit.
	RetentionTime  int64 `json:"retention_ms,omitempty"`
	RetentionBytes int64 `json:"retention_bytes,omitempty"`
	// Members is the number of members of a consumer group. They run in addition to the
	// Config.Clients other clients.
	Members int `json:"members,omitempty"`
	// Failing: some members fail while they process records. Then they close their consumer, and
	// start a new one.
	Failing bool `json:"failing,omitempty"`
	// Churning: some members close their consumer at random times, and join again after a pause. Some
	// call Commit instead of CommitOffsets.
	Churning bool `json:"churning,omitempty"`
	// Latest: the consumer group starts at the end of the log.
	Latest bool `json:"latest,omitempty"`
	// Reborn makes the consumer group also read the topics that are repeatedly deleted and created
	// again under the same names (see OwnTopics).
	Reborn bool `json:"reborn,omitempty"`
	// Roaming: one more client writes to a topic of its own. Its records may go to any partition.
	Roaming bool `json:"roaming,omitempty"`
	// Scanners is how many of the clients also read whole topics, with one core.Reader after another.
	Scanners int `json:"scanners,omitempty"`
	// Forging: every second operation of a client that produces has forged records; see Op.Forged.
	Forging bool `json:"forging,omitempty"`
}

// Standard is the workload of a standard simulation run: 60 s of 5 clients on 4 partitions.
var Standard = Config{Clients: 5, Ops: 600, Length: 60_000_000_000, Topic: "log", Partitions: 4}

// Window is how many operations a client may have under way at the same time. The first two
// clients, the main producer and the main reader, pipeline their operations.
func (c Config) Window(client int) int {
	if client < 2 {
		return 8
	}
	return 1
}

// Generate makes the operations of a run, ordered by time. Each operation depends only on the seed,
// its client and its number.
func Generate(seed uint64, c Config) []Op {
	if c.Clients < 1 || c.Ops < 1 || c.Length < 1 || c.Partitions < 1 || c.Topic == "" {
		panic(fmt.Sprintf("workloads: nothing to do in %+v", c))
	}
	g := generator{config: c, seed: prng.Hash(seed, prng.HashString("workload"))}
	ops := make([]Op, 0, c.Clients*c.Ops)
	for client := range c.Clients {
		for n := range c.Ops {
			ops = append(ops, g.op(client, n))
		}
	}
	slices.SortFunc(ops, func(a, b Op) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Client, b.Client), cmp.Compare(a.Number, b.Number))
	})
	return ops
}

type generator struct {
	config Config
	seed   uint64
}

// Values for the "purpose" argument of generator.draw. Each random choice about an operation has
// its own value, so that the choices are independent.
const (
	drawAction uint64 = iota
	drawPartition
	drawHot
	drawBurst
	drawTime
	drawCount
	drawSize
	drawPart
	drawWait
	drawEpisode
	drawSeek
	drawStamp
	drawFar
	drawCold
)

// draw gives a number from 0 to n-1 that depends only on the seed, the operation and the purpose.
func (g *generator) draw(o *Op, purpose uint64, n int64) int64 {
	return prng.Scale(prng.Hash(g.seed, uint64(o.Client), uint64(o.Number), purpose), n)
}

// weighted is an action. The higher its weight, the more often it is chosen.
type weighted struct {
	action Action
	weight int64
}

// The mix of actions of the main producer, of the main reader, and of all other clients.
var (
	producing = []weighted{{Produce, 90}, {ProduceNone, 4}, {Latest, 4}, {Init, 2}}
	reading   = []weighted{{Poll, 70}, {Reread, 10}, {Tail, 8}, {Beyond, 2}, {Latest, 5}, {Earliest, 5}}
	mixing    = []weighted{
		{Produce, 36}, {ProducePlain, 8}, {ProduceNone, 4}, {Poll, 25}, {Reread, 6}, {Tail, 8},
		{Beyond, 2}, {Latest, 5}, {Earliest, 3}, {Trim, 1}, {Init, 1}, {Renew, 1},
	}
	// private are the actions on a client's own topic, between its creation and its deletion.
	private = []weighted{{Produce, 50}, {ProducePlain, 10}, {Poll, 20}, {Tail, 8}, {Latest, 6}, {Trim, 5}, {TrimAll, 1}}
)

func (g *generator) op(client, n int) Op {
	o := Op{Client: client, Number: n}
	o.At = g.at(&o)
	o.Topic, o.Partition = g.config.Topic, g.partition(&o)
	switch {
	case client == 0:
		o.Action = g.pick(&o, producing)
	case client == 1:
		o.Action = g.pick(&o, reading)
	case client == g.config.Clients-1 && g.isOnOwnTopic(&o):
		g.onOwn(&o)
	default:
		o.Action = g.pick(&o, mixing)
	}
	if g.config.Retains() {
		g.stamp(&o)
	}
	g.fillParameters(&o)
	return o
}

// stamp chooses an operation's time stamp. For a produce it is usually near the time of the
// operation, but one in sixteen is more than a year off. stamp also turns some reads into searches
// by time stamp. Half of these ask for a time after all records, to test that a leader confirms its
// leadership before it answers "not found".
func (g *generator) stamp(o *Op) {
	const (
		epoch   = 1_750_000_000_000
		blurred = 3_000
		far     = 40_000_000_000
		// Time stamps are coarse, so that some are equal.
		coarse = 100
	)
	at := epoch + int64(o.At/1_000_000)
	switch o.Action {
	case Produce, ProducePlain, ProduceNone:
		o.Stamp = (at + g.draw(o, drawStamp, blurred) - blurred/2) / coarse * coarse
		if n := g.draw(o, drawFar, 32); n < 2 {
			o.Stamp += (2*n - 1) * far
		}
	case Reread, Latest, Earliest, Beyond:
		if g.draw(o, drawSeek, 2) == 0 {
			o.Action = AtTime
			o.Stamp = (at + blurred - g.draw(o, drawStamp, 12*blurred)) / coarse * coarse
			if g.draw(o, drawFar, 2) == 0 {
				o.Stamp += 2 * far // later than every record, so that the search finds none
			}
		}
	}
}

// at returns the time at which an operation begins. A client's operations are spread evenly, with
// small random shifts. Sometimes a client has a burst: it begins many operations at the same time.
func (g *generator) at(o *Op) histories.Time {
	const block = 16
	step := g.config.Length / histories.Time(g.config.Ops)
	burst := *o
	burst.Number = o.Number / block * block
	if g.draw(&burst, drawBurst, 12) == 0 {
		return histories.Time(burst.Number) * step
	}
	return histories.Time(o.Number)*step + histories.Time(g.draw(o, drawTime, int64(step)+1))
}

// partition sends half of the operations to one hot partition, which the seed selects, and the rest
// to a random partition. That may be one that the topic only gets later in the run. A cold
// partition passes most of its operations on to a warm one.
func (g *generator) partition(o *Op) api.Partition {
	n := int64(g.config.Partitions)
	warm := max(n-int64(g.config.Cold), 1)
	if g.draw(o, drawHot, 2) == 0 {
		return api.Partition(prng.Scale(prng.Hash(g.seed, drawHot), warm))
	}
	p := g.draw(o, drawPartition, n+int64(g.config.Added))
	if p >= warm && p < n && g.draw(o, drawCold, 12) > 0 {
		p %= warm
	}
	return api.Partition(p)
}

func (g *generator) pick(o *Op, from []weighted) Action {
	var sum int64
	for _, w := range from {
		sum += w.weight
	}
	left := g.draw(o, drawAction, sum)
	for _, w := range from {
		if left -= w.weight; left < 0 {
			return w.action
		}
	}
	panic("workloads: weights do not add up")
}

// episode is the length of the blocks into which the last client's operations are divided. Within
// one episode, this client uses either only its own topic or only the shared one.
const episode = 24

// isOnOwnTopic reports whether an operation is on the client's own topic. A coin toss decides this
// once for each episode, a block of consecutive operations.
func (g *generator) isOnOwnTopic(o *Op) bool {
	first := *o
	first.Number = o.Number / episode * episode
	return g.draw(&first, drawEpisode, 2) == 0
}

// onOwn chooses an operation on the client's own topic. In each episode, a block of consecutive
// operations, the first operation creates the topic, and the last one deletes it. Episodes
// alternate between two names, so that the names of deleted topics are reused.
func (g *generator) onOwn(o *Op) {
	names := g.config.OwnTopics()
	o.Own = true
	o.Topic = names[o.Number/episode%len(names)]
	o.Partition = api.Partition(g.draw(o, drawPartition, OwnPartitions))
	switch o.Number % episode {
	case 0:
		o.Action = Create
	case episode - 1:
		o.Action = Delete
	default:
		o.Action = g.pick(o, private)
	}
}

// OwnPartitions is the number of partitions of each of the OwnTopics.
const OwnPartitions = 2

// OwnTopics are the names of the topics that the last client creates and deletes.
func (c Config) OwnTopics() []string {
	return []string{fmt.Sprintf("own-%d-0", c.Clients-1), fmt.Sprintf("own-%d-1", c.Clients-1)}
}

// fillParameters fills in the parameters of the action.
func (g *generator) fillParameters(o *Op) {
	switch o.Action {
	case Produce, ProducePlain, ProduceNone:
		o.Count = 1
		if g.draw(o, drawCount, 2) == 0 {
			o.Count = int(1 + g.draw(o, drawPart, 8))
		}
		o.Size = g.size(o)
		if g.config.Forging && o.Number%2 == 0 {
			o.Count, o.Size, o.Forged = 1, forgedSize, true
		}
	case Poll, Tail:
		if g.draw(o, drawWait, 4) == 0 {
			o.Wait = int32(g.draw(o, drawCount, 500))
		}
	case Reread:
		o.Part = g.draw(o, drawPart, 1000)
	case Trim:
		o.Part = g.draw(o, drawPart, 300)
	case Beyond:
		o.Count = int(1 + g.draw(o, drawCount, 1000))
	case Create:
		o.Count = OwnPartitions
	}
	if o.Action == Create || o.Action == Delete {
		o.Partition = 0
	}
	if o.Action == Init || o.Action == Renew {
		o.Topic, o.Partition = "", 0
	}
}

// size draws the size of a value: mostly up to about 200 bytes, and sometimes up to about 4000.
func (g *generator) size(o *Op) int {
	most := int64(200)
	if g.draw(o, drawSize, 20) == 0 {
		most = 4000
	}
	return histories.MinPayload + int(g.draw(o, drawWait, most))
}
