package core_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// sent is one call of Produce, with the results that it got.
type sent struct {
	topic     string
	partition api.Partition
	mode      core.Mode
	anywhere  bool
	values    []uint64
	called    env.Time
	timeout   env.Time
	ended     env.Time
	results   int
	result    core.Result
}

// story is a client in a simulated world with random faults, and everything that the client has
// produced.
type story struct {
	world  *stage
	client *core.Client
	random *prng.Stream
	sent   []*sent
	// asked and answered count the operations other than produce.
	asked, answered int
	value           uint64
	digest          uint64
	// lost has the errors of operations started after fault injection ended. Each fails the test.
	lost []string
	// narrow: all records go to one partition.
	narrow bool
	// found has the places of each value in the topics that were read; see readTopic.
	found map[uint64][]place
}

const (
	nodes      = 5
	topics     = 2
	partitions = 2
	chaos      = 60 * env.Second
)

func newStory(t tester, seed uint64) *story {
	s := &story{world: newStage(t, seed, nodes), found: map[uint64][]place{}, random: prng.New(seed).Split("story")}
	for i := range topics {
		s.world.createTopic(fmt.Sprint("t", i), partitions)
	}
	s.narrow = s.random.Chance(1, 2)
	s.client = s.world.connect(core.Config{
		Bootstrap:  s.world.endpoints()[2+s.random.Below(nodes-2):],
		Codec:      codec(s.random),
		Codecs:     batch.NewCodecs(batch.NewGzip()),
		Linger:     env.Time(s.random.Below(3)) * 5 * env.Millisecond,
		BatchBytes: int(s.random.Between(100, 2000)),
	})
	return s
}

func codec(r *prng.Stream) batch.Codec {
	if r.Chance(1, 2) {
		return batch.NewGzip()
	}
	return batch.Plain{}
}

func (s *story) produce() {
	p := &sent{
		topic: fmt.Sprint("t", s.random.Below(topics)), partition: api.Partition(s.random.Below(partitions)),
		called: s.world.now(), timeout: env.Time(s.random.Between(1, 20)) * env.Second,
	}
	if s.narrow {
		p.topic, p.partition = "t0", 0
	}
	p.anywhere = s.random.Chance(1, 4)
	if s.random.Chance(1, 4) {
		p.mode = core.Mode(1 + s.random.Below(2))
	}
	var records []batch.Record
	for range s.random.Between(1, 4) {
		s.value++
		p.values = append(p.values, s.value)
		records = append(records, batch.Record{Value: binary.LittleEndian.AppendUint64(nil, s.value)})
	}
	s.sent = append(s.sent, p)
	s.client.Produce(p.topic, p.partition, records, core.ProduceOptions{Mode: p.mode, Timeout: p.timeout, Anywhere: p.anywhere}, func(r core.Result) {
		p.results++
		p.ended, p.result = s.world.now(), r
		s.digest = prng.Hash(s.digest, uint64(p.ended), p.values[0], uint64(r.Offset), uint64(r.Err.GetCode()), uint64(r.Attempts))
	})
	if o := s.client.Latest(); s.random.Chance(1, 8) {
		s.world.at(s.world.now()+env.Time(s.random.Below(3000))*env.Millisecond, o.GiveUp)
	}
}

// startOtherOperation starts an operation that does not change a log. It must get a result.
func (s *story) startOtherOperation() {
	s.asked++
	done := func(core.Result) { s.answered++ }
	topic, p := fmt.Sprint("t", s.random.Below(topics+1)), api.Partition(s.random.Below(partitions+1))
	switch s.random.Below(4) {
	case 0:
		s.client.Fetch(topic, p, 0, core.FetchOptions{MaxBytes: 1000}, done)
	case 1:
		s.client.ListOffsets(topic, p, api.OffsetSpec_LATEST, 0, done)
	case 2:
		s.client.InitProducer(0, 0, 0, done)
	case 3:
		s.client.Metadata(&api.MetadataRequest{}, 0, done)
	}
}

// useNewTopic uses a topic that is new to the client.
func (s *story) useNewTopic() {
	s.asked++
	topic := fmt.Sprint("new-", s.asked)
	s.world.createTopic(topic, 1)
	s.client.ListOffsets(topic, 0, api.OffsetSpec_LATEST, 0, func(core.Result) { s.answered++ })
}

// changeWorld makes one random change to the cluster: it moves a leader, starts or stops a node,
// re-creates a topic, or replaces nodes.
func (s *story) changeWorld() {
	w, r := s.world, s.random
	topic := fmt.Sprint("t", r.Below(topics))
	switch r.Below(6) {
	case 0:
		p := w.route(topic, api.Partition(r.Below(partitions)))
		p.lead(pick(r, append([]api.NodeID{0}, p.replicas...)))
	case 1:
		w.meta = pick(r, w.members())
	case 2, 3:
		w.setUp(pick(r, w.members()), r.Chance(1, 2))
	case 4:
		if r.Chance(1, 4) {
			s.recreate(topic)
		}
	case 5:
		for range r.Between(1, 4) {
			s.replace()
		}
	}
}

func pick(r *prng.Stream, nodes []api.NodeID) api.NodeID { return nodes[r.Below(int64(len(nodes)))] }

// replace replaces a random node by a new one. The last bootstrap node always stays, because
// without any known node the client could not find the cluster.
func (s *story) replace() {
	if id := pick(s.random, s.world.members()); id != nodes && len(s.world.endpoints()) < 10*nodes {
		s.world.replace(id, s.random.Chance(1, 2))
	}
}

func (s *story) heal() {
	s.world.setFaults(faults{}, 0)
	s.world.setAllUp(true)
	for i := range topics {
		for n := range api.Partition(partitions) {
			if p := s.world.route(fmt.Sprint("t", i), n); p.leader == 0 {
				p.lead(p.replicas[0])
			}
		}
	}
}

// run runs the simulation, first with faults and then without, until every operation has ended.
func (s *story) run() {
	r := s.random
	level := []int64{0, 5, 30, 120}[r.Below(4)]
	f := &s.world.faults
	for _, chance := range []*int64{&f.loseRequest, &f.loseAnswer, &f.lateAnswer, &f.twice, &f.cut, &f.refuse, &f.doubt, &f.noHint, &f.behind} {
		if r.Chance(1, 2) {
			*chance = r.Below(level + 1)
		}
	}
	pace := r.Between(20, 200)
	change := []int64{0, 3, 15, 60, 200}[r.Below(5)]
	// quiet is the end of a phase in which the client leaves its usual topics alone, so that their
	// cached metadata goes stale. In that phase it only uses a new topic now and then.
	var quiet env.Time
	for s.world.now() < chaos {
		s.world.run(env.Time(r.Between(1, 2*pace)) * env.Millisecond)
		switch {
		case quiet > s.world.now():
			if r.Chance(1, 10) {
				s.useNewTopic()
			}
		case r.Chance(1, 200):
			quiet = s.world.now() + env.Time(r.Between(1, 20))*env.Second
		default:
			for range r.Between(0, 5) {
				s.produce()
			}
			if r.Chance(1, 5) {
				s.startOtherOperation()
			}
		}
		if r.Chance(change, 1000) {
			s.changeWorld()
		}
		s.client.Flush()
	}
	s.heal()
	s.world.run(60 * env.Second)
	s.goOn()
}

// goOn uses every partition after the faults have ended. The client must find all leaders, however
// old its knowledge is. goOn reads before it writes, so that the client first notices which topics
// were deleted. Otherwise a write to such a topic could end with an unknown outcome.
func (s *story) goOn() {
	done := func(r core.Result) {
		if s.answered++; r.Err != nil {
			s.lost = append(s.lost, r.Err.Error())
		}
	}
	for _, use := range []func(string, api.Partition){
		func(topic string, p api.Partition) { s.client.ListOffsets(topic, p, api.OffsetSpec_LATEST, 0, done) },
		func(topic string, p api.Partition) {
			s.client.Produce(topic, p, []batch.Record{{Value: make([]byte, 8)}}, core.ProduceOptions{Timeout: 20 * env.Second}, done)
		},
	} {
		for i := range topics {
			for p := range api.Partition(partitions) {
				s.asked++
				use(fmt.Sprint("t", i), p)
			}
		}
		s.client.Flush()
		s.world.run(30 * env.Second)
	}
	s.goOnBlindly()
}

// goOnBlindly produces one record a second in mode Unacknowledged. Early ones may go to a former
// leader and be lost, but the last one must reach the log.
func (s *story) goOnBlindly() {
	var last []byte
	for n := range uint64(20) {
		last = binary.BigEndian.AppendUint64(nil, n)
		s.asked++
		s.client.Produce("t0", 0, []batch.Record{{Value: last}}, core.ProduceOptions{Mode: core.Unacknowledged}, func(core.Result) { s.answered++ })
		s.client.Flush()
		s.world.run(env.Second)
	}
	log := s.world.records("t0", 0)
	if got := log[len(log)-1].Value; !bytes.Equal(got, last) {
		s.lost = append(s.lost, fmt.Sprintf("the last of t0 is %x, not %x", got, last))
	}
}

func TestStories(t *testing.T) {
	t.Parallel()
	count := uint64(60)
	if testing.Short() {
		count = 20
	}
	var total tally
	for seed := range count {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newStory(t, seed)
			s.run()
			s.judge(t, &total)
		})
	}
	t.Logf("%+v", total)
	if total.ok < 1000 || total.failed < 100 || total.unknown < 100 || total.retried < 100 {
		t.Errorf("the stories prove little: %+v", total)
	}
}

type tally struct{ ok, failed, unknown, retried int }

// judge checks the result of each Produce against the logs of all topics, deleted ones included.
func (s *story) judge(t tester, total *tally) {
	if s.asked != s.answered || s.client.Pending() != 0 {
		t.Errorf("%d asked, %d answered, %d pending", s.asked, s.answered, s.client.Pending())
	}
	for _, err := range s.lost {
		t.Errorf("in peace: %s", err)
	}
	for i := range topics {
		s.readTopic(fmt.Sprint("t", i))
	}
	found := s.found
	type stream struct {
		topic     api.TopicID
		partition api.Partition
		mode      core.Mode
	}
	last := map[stream]api.Offset{}
	for _, p := range s.sent {
		r := p.result
		if p.results != 1 {
			t.Errorf("produce of %v has %d results", p.values, p.results)
		}
		if late := p.ended - p.called - p.timeout; late > 20*env.Millisecond {
			t.Errorf("produce of %v ended %d ms after its deadline", p.values, late/env.Millisecond)
		}
		if r.Err != nil && r.Definite != r.Err.Code.Definite() {
			t.Errorf("produce of %v: %v, definite %v", p.values, r.Err, r.Definite)
		}
		if r.Attempts > 1 {
			total.retried++
		}
		switch r.Err.GetCode() {
		case api.Code_OUT_OF_ORDER_SEQUENCE, api.Code_UNKNOWN_PRODUCER, api.Code_DUPLICATE_SEQUENCE, api.Code_PRODUCER_FENCED:
			t.Errorf("produce of %v: %v", p.values, r.Err)
		}
		switch {
		case r.Definite && r.Err == nil:
			total.ok++
			key := stream{r.Topic, p.partition, p.mode}
			if before, ok := last[key]; ok && r.Offset <= before && !p.anywhere {
				t.Errorf("produce of %v at %d, after an earlier one at %d", p.values, r.Offset, before)
			}
			if !p.anywhere {
				last[key] = r.Offset
			}
			for i, v := range p.values {
				if at := found[v]; len(at) != 1 || at[0] != (place{r.Topic, r.Partition, r.Offset + api.Offset(i)}) {
					t.Errorf("value %d acknowledged at %v/%d offset %d stands at %v", v, r.Topic, r.Partition, r.Offset+api.Offset(i), at)
				}
			}
		case r.Definite:
			total.failed++
			for _, v := range p.values {
				if len(found[v]) > 0 {
					t.Errorf("value %d failed (%v) and stands at %v", v, r.Err, found[v])
				}
			}
		default:
			total.unknown++
			for _, v := range p.values {
				if len(found[v]) != len(found[p.values[0]]) || len(found[v]) > 1 {
					t.Errorf("value %d of %v in doubt stands at %v", v, p.values, found[v])
				}
			}
		}
	}
}

type place struct {
	topic     api.TopicID
	partition api.Partition
	offset    api.Offset
}

// readTopic adds the records of a topic to s.found.
func (s *story) readTopic(name string) {
	s.world.Run(100 * env.Millisecond) // the node finishes the writes that it has
	for p := range api.Partition(partitions) {
		for offset, record := range s.world.records(name, p) {
			v := binary.LittleEndian.Uint64(record.Value)
			s.found[v] = append(s.found[v], place{s.world.topicID(name), p, api.Offset(offset)})
		}
	}
}

func (s *story) recreate(topic string) {
	s.readTopic(topic)
	s.world.deleteTopic(topic)
	s.world.createTopic(topic, partitions)
}

// The same seed gives the same run.
func TestDeterminism(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(4) {
		a, b := newStory(t, seed), newStory(t, seed)
		a.run()
		b.run()
		if a.digest != b.digest {
			t.Errorf("seed %d: two runs differ", seed)
		}
		seen[a.digest] = true
	}
	if len(seen) != 4 {
		t.Errorf("4 seeds told %d stories", len(seen))
	}
}
