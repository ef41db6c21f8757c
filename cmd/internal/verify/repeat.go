package verify

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const (
	// window is how many batches of a producer a partition must recognize when they come again.
	window = 5
	// lastProduceByName is the last version of Produce that names topics.
	lastProduceByName = 12
)

// repeater is an idempotent producer that sends its batches again, as if their answers had been lost.
type repeater struct {
	*Run
	links [2]*link
	// The zero identity is none. That also passes over Kafka's first producer id, which a history cannot name.
	identity producerID
	streams  map[*partition]*stream

	// These are about the provocation under way.
	random *rand.Rand
	to     *stream
	open   []*repeated
}

// stream is what one producer id has sent to a partition.
type stream struct {
	*partition
	next api.Sequence
	// last has the last batches of earlier provocations, up to one more than the window.
	last []*repeated
}

// repeated is a batch with all its retries, which are one operation.
type repeated struct {
	data     []byte
	complete func(histories.Answer, error)
	// answer is the first acknowledgement, or a later one that contradicts it. err is nil if there is one.
	answer histories.Answer
	err    error
	// first is the offset in the first acknowledgement.
	first api.Offset
}

var errNoOffset = errors.New("the acknowledgement has no offset")

func (r *Run) repeatBatches(rate float64) {
	p := &repeater{Run: r, links: [...]*link{r.newLink(), r.newLink()}}
	deck := []func() error{p.atOnce, p.afterLaterOnes, p.sideBySide, p.afterCut, p.outOfOrder, p.muchLater}
	provoke(r, "repeater", deck, func(provocation func() error, random *rand.Rand) {
		if p.identity.id == 0 {
			p.identity, _ = p.links[0].newIdentity() // the next provocation asks again
			p.streams = map[*partition]*stream{}
		}
		if p.identity.id != 0 {
			p.play(provocation, random, rate)
		}
	})
}

func (p *repeater) play(provocation func() error, random *rand.Rand, rate float64) {
	to := pick(random, p.log.partitions...)
	if p.streams[to] == nil {
		p.streams[to] = &stream{partition: to}
	}
	p.random, p.to, p.open = random, p.streams[to], nil
	begun, first := time.Now(), p.to.next
	if provocation() != nil {
		p.identity = producerID{} // nobody knows which sequence the partition expects
	}
	for _, b := range p.open {
		b.complete(b.answer, b.err)
	}
	p.to.last = append(p.to.last, p.open...)
	p.to.last = p.to.last[max(0, len(p.to.last)-window-1):]
	p.pace(begun, int(p.to.next-first), rate)
}

// atOnce repeats a batch right after its answer.
func (p *repeater) atOnce() error { return p.repeatFirstOf(1) }

// afterLaterOnes repeats all batches that a client can have in flight, or some of them.
func (p *repeater) afterLaterOnes() error {
	return p.repeatFirstOf(pick(p.random, 2, 3, window, window))
}

func (p *repeater) repeatFirstOf(batches int) error {
	for range batches {
		if err := p.store(p.begin(p.nextCall())); err != nil {
			return err
		}
	}
	via := pick(p.random, p.links[:]...)
	for _, b := range p.open[:1+p.random.IntN(batches)] {
		p.again(via, b)
	}
	return nil
}

// sideBySide sends a batch on two connections at once, so that the retry can come while the first is replicated.
func (p *repeater) sideBySide() error {
	b := p.begin(p.nextCall())
	var both sync.WaitGroup
	var answers [2]histories.Answer
	var errs [2]error
	for i, via := range p.links {
		both.Go(func() { answers[i], errs[i] = via.produce(p.to.partition, b.data, nil, lastProduceByName) })
	}
	both.Wait()
	for i := range p.links {
		p.hear(b, answers[i], errs[i])
	}
	if b.err == nil {
		return nil
	}
	return p.store(b)
}

// afterCut closes the connection behind a batch, and sends the batch on another. It is no occasion, because the
// broker may never have read the first copy.
func (p *repeater) afterCut() error {
	b := p.begin(p.nextCall())
	p.links[1].cut(kmsg.Produce, func() { _ = p.send(p.links[1], b) })
	return p.store(b)
}

// outOfOrder lets a batch overtake the one before it, as it does when only the first of two is refused.
func (p *repeater) outOfOrder() error {
	// Kafka takes any sequence from a producer that it does not know yet.
	if err := p.store(p.begin(p.nextCall())); err != nil {
		return err
	}
	call, data := p.nextCall()
	early := p.begin(p.nextCall())
	err := p.send(p.links[1], early)
	if err == nil || errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		p.Occasion(Ordered, "batches sent out of order")
	}
	if err == nil {
		return kerr.OutOfOrderSequenceNumber // the batch before it stays unsent, so that the checker sees the gap
	}
	if err := p.store(p.begin(call, data)); err != nil {
		return err
	}
	return p.store(early)
}

// muchLater repeats the batches of earlier provocations. The leader may have changed since, and the oldest
// batch has left the window: the broker may refuse that one, but must not store it.
func (p *repeater) muchLater() error {
	via := pick(p.random, p.links[:]...)
	for _, b := range p.to.last {
		p.again(via, b)
	}
	return nil
}

// nextCall numbers the next batch of the stream.
func (p *repeater) nextCall() (histories.Call, []byte) {
	call, producer := p.to.call(histories.Produce), p.identity.at(p.to.next, false)
	call.Producer, call.Epoch, call.Sequence = producer.ID, producer.Epoch, producer.Sequence
	records := 1
	if p.config.RecordBytes < 100_000 { // else the batch could exceed the broker's limit
		records += p.random.IntN(3)
	}
	p.to.next += api.Sequence(records)
	data := p.newBatch(p.to.partition, &call, records, producer)
	return call, data
}

func (p *repeater) begin(call histories.Call, data []byte) *repeated {
	b := &repeated{data: data, complete: p.Invoke(call), err: errNoAnswer}
	p.open = append(p.open, b)
	return b
}

// store sends a batch until it is acknowledged.
func (p *repeater) store(b *repeated) error {
	return p.insist(func() error { return p.send(p.links[0], b) })
}

func (p *repeater) again(via *link, b *repeated) { _ = p.send(via, b) } // only the log can show a mistake

func (p *repeater) send(via *link, b *repeated) error {
	answer, err := via.produce(p.to.partition, b.data, nil, lastProduceByName)
	p.hear(b, answer, err)
	return err
}

// hear takes an answer to a batch. Of two offsets it keeps the later one, because a client whose first answer was
// lost would believe that.
func (p *repeater) hear(b *repeated, answer histories.Answer, err error) {
	recognized := errors.Is(err, kerr.DuplicateSequenceNumber) || errors.Is(err, kerr.OutOfOrderSequenceNumber)
	if b.err == nil && (err == nil || recognized) {
		p.Occasion(Unique, "batches sent again")
		p.triedRepeat.Store(true)
	}
	if err == nil && answer.Offset < 0 {
		err = errNoOffset // old brokers answer a retry so
	}
	switch {
	case b.err != nil:
		b.answer, b.err = answer, err
		b.first = answer.Offset
	case err == nil && answer.Offset != b.first:
		b.answer = answer
	}
}
