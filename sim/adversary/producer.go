package adversary

import (
	"bytes"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// rogueProducer is a producer that breaks rules that our client never breaks. It leaves gaps in the
// sequence, repeats batches that were acknowledged long ago, and writes in an old epoch.
type rogueProducer struct {
	adversary *Adversary
	run       *testbed.Run
	fault     *plan.Fault
	left      int64
	topic     *api.TopicRef
	group     api.GroupID

	// identity holds the producer id, the epoch, and the sequence number of the next batch. Its ID
	// is 0 while the producer has no id.
	identity batch.Producer
	// sent are the acknowledged batches of the current epoch.
	sent []sent
	// fenced is the identity that this producer had in its previous epoch. Once the partition has
	// acknowledged a batch of the current epoch, it must refuse the previous epoch.
	fenced batch.Producer
}

// unassignedID is the first of the producer ids that the cluster never assigns in a run.
const unassignedID api.ProducerID = 3 << 39 // a recovered cluster counts on from 1<<40

// remembered is how many of a producer's latest batches a partition must remember, so that it can
// answer a duplicate with the original offset, as in Kafka (KIP-98).
const remembered = 5

type sent struct {
	batch []byte
	base  int64
}

// StartProducer starts a rogue producer. The fault's Strength is the number of steps that the
// producer does. It returns false if the fault's partition does not exist.
func (a *Adversary) StartProducer(f *plan.Fault) bool {
	p := a.run.Partition(f.Target)
	if p == nil || f.Strength == 0 {
		return false
	}
	a.client()
	rogue := &rogueProducer{adversary: a, run: a.run, fault: f, left: f.Strength, topic: &api.TopicRef{Name: f.Target.Topic}, group: p.Group}
	a.run.LogFault(f, p.String(), histories.Point)
	rogue.step()
	return true
}

// step sends one request. The next step follows some time after the answer.
func (p *rogueProducer) step() {
	if p.left--; p.left < 0 || p.run.Healed() || p.run.Over() {
		return
	}
	switch kind := p.draw(drawStep, 10); {
	case p.identity.ID == 0:
		p.init()
	case kind < 2 && (len(p.sent) > 0 || p.fenced.ID == p.identity.ID):
		p.produce(p.identity, "leaves a gap", p.identity.Sequence+api.Sequence(1+p.draw(drawVariant, 1000)))
	case kind == 2 && len(p.sent) > 0:
		p.repeat(len(p.sent) - 1)
	case kind == 3 && len(p.sent) > 0:
		p.repeat(int(p.draw(drawVariant, int64(len(p.sent)))))
	case kind < 6 && p.fenced.ID != 0 && len(p.sent) > 0:
		p.produce(p.fenced, "is of an epoch that was replaced", p.fenced.Sequence)
	case kind == 6 && len(p.sent) > 0:
		p.init()
	case kind == 7:
		unknown := batch.Producer{ID: unassignedID + api.ProducerID(p.adversary.batches)}
		p.produce(unknown, "is the first of its producer and does not begin at 0", api.Sequence(1+p.draw(drawVariant, 1000)))
	default:
		p.produce(p.identity, "", p.identity.Sequence)
	}
}

func (p *rogueProducer) draw(purpose uint64, below int64) int64 {
	return prng.Scale(prng.Hash(p.run.Plan.Seed, prng.HashString("rogue"), uint64(p.fault.Number), uint64(p.left), purpose), below)
}

// stepLater takes the next step after a pause.
func (p *rogueProducer) stepLater() { p.run.After(p.fault, 1, p.fault.Strength, p.step) }

// ask sends a request to the leader of a group, or to the first node if there is no leader.
func (p *rogueProducer) ask(group api.GroupID, q *api.Request, done func(*api.Response)) {
	host, _, ok := p.run.Oracle.Leader(group)
	if !ok {
		host = cluster.NodeName(1)
	}
	p.adversary.client().ask(host, q, func(answer *api.Response) {
		done(answer)
		p.stepLater()
	})
}

// init requests a producer id, or the next epoch of the current producer id.
func (p *rogueProducer) init() {
	was := p.identity
	q := &api.InitProducerRequest{ProducerId: int64(was.ID), Epoch: int32(was.Epoch)}
	process := p.run.Recorder.NewProcess()
	p.run.Recorder.Invoke(p.run.Now(), process, histories.Call{Op: histories.InitProducer, Producer: was.ID, Epoch: was.Epoch})
	p.ask(api.MetaGroup, api.NewRequest(q), func(answer *api.Response) {
		given := answer.GetInitProducer()
		if given == nil {
			p.adversary.recordError(process, answer)
			if !answer.GetError().GetCode().Definite() {
				p.identity = batch.Producer{} // the epoch may have been raised
			}
			return
		}
		p.identity = batch.Producer{ID: api.ProducerID(given.GetProducerId()), Epoch: api.Epoch(given.GetEpoch())}
		p.sent, p.fenced = nil, was
		p.run.Recorder.Ok(p.run.Now(), process, histories.Answer{Producer: p.identity.ID, Epoch: p.identity.Epoch})
	})
}

// produce sends a batch. The argument wrong says why the partition must refuse the batch. It is ""
// for a valid batch.
func (p *rogueProducer) produce(producer batch.Producer, wrong string, sequence api.Sequence) {
	producer.Sequence = sequence
	data, values := p.batch(producer, 1+p.draw(drawValue, 3))
	call := histories.Call{
		Op: histories.Produce, Topic: p.topic.GetName(), Partition: api.Partition(p.fault.Target.Partition), Values: values,
		Producer: producer.ID, Epoch: producer.Epoch, Sequence: sequence,
	}
	process := p.run.Recorder.NewProcess()
	p.run.Recorder.Invoke(p.run.Now(), process, call)
	p.send(data, func(answer *api.Response) {
		code, done := answer.GetError().GetCode(), answer.GetProduce()
		if done != nil && code == api.Code_OK {
			p.run.Recorder.Ok(p.run.Now(), process, histories.Answer{
				Offset: api.Offset(done.GetBaseOffset()), LogStart: api.Offset(done.GetLogStart()),
			})
		} else {
			p.adversary.recordError(process, answer)
		}
		switch {
		case done != nil && code == api.Code_OK && wrong != "":
			p.run.FailAbout(BadInputTaken, p.about(),
				"%s %s (expected: %s), but is appended at offset %d",
				p.describe(producer), wrong, p.expected(producer), done.GetBaseOffset())
		case wrong != "":
		case done != nil && code == api.Code_OK:
			p.sent = append(p.sent, sent{data, done.GetBaseOffset()})
			p.identity.Sequence += api.Sequence(len(values))
		case answer != nil && code.Definite() && !code.Retriable():
			p.run.FailAbout(GoodInputRefused, p.about(),
				"%s has the expected epoch and sequence, but is refused with %v", p.describe(producer), answer.GetError())
		case !code.Definite():
			p.identity = batch.Producer{} // it is unknown whether the batch was appended
		}
	})
}

// about returns the subject of a wrong answer to the producer.
func (p *rogueProducer) about(aspects ...oracle.Aspect) oracle.Subject {
	return p.run.AboutPartition(p.topic.GetName(), api.Partition(p.fault.Target.Partition), aspects...).On(rawName)
}

// describe formats a batch's producer, epoch, sequence number and partition for a failure message.
func (p *rogueProducer) describe(producer batch.Producer) string {
	who := fmt.Sprint("producer ", producer.ID)
	if producer.ID >= unassignedID {
		who = "an unknown producer"
	}
	return fmt.Sprintf("a batch of %s with epoch %d and sequence %d for %s/%d",
		who, producer.Epoch, producer.Sequence, p.topic.GetName(), p.fault.Target.Partition)
}

// expected returns the epoch or sequence number that would have made an invalid batch valid, as
// text for a failure message.
func (p *rogueProducer) expected(producer batch.Producer) string {
	switch {
	case producer.ID != p.identity.ID:
		return "sequence 0"
	case producer.Epoch != p.identity.Epoch:
		return fmt.Sprint("epoch ", p.identity.Epoch)
	}
	return fmt.Sprint("sequence ", p.identity.Sequence)
}

// repeat sends an acknowledged batch again. The answer must have the same offset as the first time.
// If the partition may have forgotten the batch because it is old, an error is right too.
func (p *rogueProducer) repeat(nth int) {
	old := p.sent[nth]
	p.send(bytes.Clone(old.batch), func(answer *api.Response) {
		done, e := answer.GetProduce(), answer.GetError()
		switch {
		case done != nil && e == nil && done.GetBaseOffset() != old.base:
			p.run.FailAbout(BadInputTaken, p.about(oracle.Retries),
				"a batch that was acknowledged at offset %d of %s/%d is sent again and must get the same offset, but gets offset %d",
				old.base, p.topic.GetName(), p.fault.Target.Partition, done.GetBaseOffset())
		case e != nil && !(e.GetCode() == api.Code_DUPLICATE_SEQUENCE && nth < len(p.sent)-remembered) && !e.GetCode().Retriable():
			p.run.FailAbout(GoodInputRefused, p.about(oracle.Retries),
				"a batch that was acknowledged at offset %d of %s/%d is sent again and must get the same offset (later batches: %d), but is refused with %v",
				old.base, p.topic.GetName(), p.fault.Target.Partition, len(p.sent)-1-nth, e)
		}
	})
}

func (p *rogueProducer) send(data []byte, done func(*api.Response)) {
	p.ask(p.group, api.NewRequest(&api.ProduceRequest{
		Topic: p.topic, Partition: p.fault.Target.Partition, Batch: data,
	}), done)
}

// batch makes a batch of count records with values that are unique in the run.
func (p *rogueProducer) batch(producer batch.Producer, count int64) ([]byte, []histories.Value) {
	op := workloads.Op{Client: p.run.Plan.Workload.Clients, Number: p.adversary.batches}
	p.adversary.batches++
	var values []histories.Value
	var records []batch.Record
	for i := range int(count) {
		values = append(values, op.Value(i))
		records = append(records, batch.Record{Value: histories.Payload(op.Value(i), histories.MinPayload), Timestamp: -1}) // no bound applies to -1
		if p.run.Plan.NeedsKeys() {
			records[i].Key = op.Key(i)
		}
	}
	data, err := batch.Encode(records, producer, batch.Plain{})
	if err != nil {
		panic(fmt.Sprintf("adversary: a small batch cannot be encoded: %v", err))
	}
	return data, values
}
