package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/listing"
)

// This file charges a request for the memory of its answer, and of all that is built on the way. No handler takes
// part. A request pays for its elements before it starts, and for each answer of the node before its handler sees that.
// While there is no memory, the request stands still.

const (
	// freeCost is what a request may cost without Config.Memory. So heartbeats and small lookups never wait.
	freeCost = 64 << 10
	// maxGatheredCost limits what one request gathers about groups, transactions and producers.
	maxGatheredCost = 192 << 20
	// A lookup of up to maxUsualLookupBytes is taken for that of a producer or a consumer.
	maxUsualLookupBytes = 32 << 10
	// leastBatchBytes is about the size of a partition in a produce, if its batch has one empty record.
	leastBatchBytes = 70
	// maxPaidWait limits the wait for records of a fetch that pays, because others may wait for its memory.
	maxPaidWait = 500 * env.Millisecond
)

var errTooMuch = api.Errorf(api.Code_INVALID_REQUEST,
	"the answer to this request needs more than %d MiB of memory; ask about fewer groups, transactions or partitions at a time", maxGatheredCost>>20)

// Memory lends a connection the memory for the answer to its oldest request.
type Memory interface {
	// Reserve sets the memory of the incomplete answer. It returns false if there is not that much. The caller
	// of the Conn then calls Wake when there may be.
	Reserve(bytes int) bool
	// Complete ends what Reserve has begun. The answer has so many bytes, and is in the next Output.
	Complete(bytes int)
}

// tariff says what a kind of request costs. TestEveryRequestPaysForItsAnswer holds each kind to its tariff.
type tariff struct {
	// perElement is for each element of the request's arrays: a call to the node, and a result with an error message.
	perElement int
	// freeElements is the number of elements up to which a request pays for none.
	freeElements int
	// perResource comes on top for the first maxResources elements of the outer array.
	perResource int
	// exempt: the node's answers cost nothing.
	exempt bool
	// usualBytes is the size up to which a request is no admin request; see IsAdmin.
	usualBytes int
}

var (
	// forRecords: records have budgets of their own, and the frame pays for the partitions of any usual fetch.
	forRecords = tariff{perElement: 1 << 10, freeElements: 20_000, exempt: true, usualBytes: 1 << 20}
	// forProduce is free, too, unless the request names more partitions than it can have batches for.
	forProduce = tariff{perElement: 1 << 10, exempt: true, usualBytes: MaxProduceBytes}
	// forLogin: the answers are short, and strangers must not compete with clients.
	forLogin = tariff{exempt: true, usualBytes: MaxProduceBytes}
	// forRebalance: the request waits for the other members, so it pays only when the coordinator has answered.
	forRebalance = tariff{usualBytes: MaxProduceBytes}
	// forMember: all elements go to the coordinator in one call.
	forMember = tariff{perElement: 256, usualBytes: MaxProduceBytes}
	forLookup = tariff{perElement: 1 << 10, usualBytes: maxUsualLookupBytes}
	forAdmin  = tariff{perElement: 1 << 10}
	// forConfigs: the gateway lists all configs of each resource, perhaps with synonyms and documentation.
	forConfigs = tariff{perElement: 1 << 10, perResource: 16 << 10}
)

// IsAdmin reports whether a frame is of a kind and size that producers and consumers do not send. Such requests may
// queue for the memory of their answers, and their frames must not keep other requests from being read meanwhile.
// prefix and size are those of FrameSize.
func IsAdmin(prefix []byte, size int) bool {
	return size > served[kmsg.Key(order.Uint16(prefix[sizeBytes:]))].usualBytes
}

// bill is what an exchange has to pay.
type bill struct {
	// cost is the sum so far. Memory has paid of it, which is 0 while the request is free.
	cost, paid int
	// gathered is the part of cost that counts against maxGatheredCost.
	gathered int
	// topics has the topics whose metadata is part of cost.
	topics map[uint64]bool
	// parked has the answers that wait for memory and cannot be had again.
	parked []parkedAnswer
}

type parkedAnswer struct {
	done     func(*api.Response)
	response *api.Response
}

// firstCost returns what a decoded request costs before it has asked the node.
func (x *exchange) firstCost(s *scanner, frameBytes int) int {
	t := served[x.key].tariff
	switch {
	case x.conn.cfg.Memory == nil, t.perElement == 0, s.elements < t.freeElements:
		return 0
	case x.conn.cfg.LoginRequired:
		return 0 // the request is refused, and a stranger must not take a turn for that
	case x.key == kmsg.Produce:
		// A topic with one partition has two elements.
		return t.perElement * max(0, s.elements-2*frameBytes/leastBatchBytes)
	}
	// The answer may repeat all names of the request.
	return t.perElement*s.elements + t.perResource*min(s.outer, maxResources) + listing.Copies*frameBytes
}

// patience returns how long a fetch may wait for records.
func (x *exchange) patience(maxWaitMillis int32) env.Time {
	wait := env.Time(maxWaitMillis) * env.Millisecond
	if x.bill.paid > 0 {
		return min(wait, maxPaidWait)
	}
	return wait
}

func (b *bill) isOpen() bool { return b.cost > max(b.paid, freeCost) }

// AwaitsMemory reports whether the oldest request stands still until Wake finds memory for it.
func (c *Conn) AwaitsMemory() bool {
	return c.out.Err == nil && len(c.exchanges) > 0 && c.exchanges[0].bill.isOpen()
}

// pay reserves the cost of an exchange, and reports whether the exchange may go on.
func (x *exchange) pay() bool {
	c := x.conn
	if !x.bill.isOpen() {
		return true
	}
	// Earlier answers have to leave first. Otherwise a client that does not read them could keep this request,
	// and the memory that others wait for, from ever moving on.
	if x != c.exchanges[0] || len(c.out.Writes) > 0 || !c.cfg.Memory.Reserve(x.bill.cost) {
		return false
	}
	x.bill.paid = x.bill.cost
	return true
}

// accept passes an answer of the node to its handler, if there is memory for it.
func (x *exchange) accept(answered call, r *api.Response) {
	if x.conn.cfg.Memory == nil || served[x.key].exempt {
		answered.done(r)
		return
	}
	if !answered.charged {
		r = x.charge(r)
	}
	switch {
	case len(x.bill.parked) == 0 && x.pay():
		answered.done(r)
	case listing.IsRepeatable(r):
		// The node has yet to answer up to maxCalls others, so their answers cannot all be kept.
		answered.request, answered.charged = proto.CloneOf(answered.request), true
		x.conn.unsent = append(x.conn.unsent, answered)
	default:
		x.bill.parked = append(x.bill.parked, parkedAnswer{answered.done, r})
	}
}

// charge adds an answer of the node to the bill. It returns the answer, or an error if the request has gathered too much.
func (x *exchange) charge(r *api.Response) *api.Response {
	b := &x.bill
	switch {
	case r.GetMetadata() != nil:
		x.chargeTopics(r.GetMetadata().GetTopics())
	case r.GetBody() == nil, r.GetAuthorize() != nil, r.GetListOffsets() != nil:
		// These are short, and part of the price of an element.
	default:
		cost := listing.Cost(r)
		if listing.IsRepeatable(r) && b.gathered+cost > maxGatheredCost {
			return &api.Response{Error: errTooMuch}
		}
		b.gathered += cost
		b.cost += cost
	}
	return r
}

// chargeTopics counts a topic once, because a request that waits for leaders looks it up again and again.
func (x *exchange) chargeTopics(topics []*api.TopicInfo) {
	b := &x.bill
	if b.topics == nil && len(topics) > 0 {
		b.topics = make(map[uint64]bool)
	}
	for _, t := range topics {
		if b.topics[t.Id] {
			continue
		}
		b.topics[t.Id] = true
		b.cost += listing.TopicCost(t)
		if !x.countsPartitions {
			b.cost += listing.PartitionsCost(t)
		}
	}
}

// resume lets the oldest request go on with its parked answers, if it has memory by now.
func (c *Conn) resume() {
	if c.started == 0 || !c.exchanges[0].pay() {
		return
	}
	for b := &c.exchanges[0].bill; len(b.parked) > 0; {
		next := shift(&b.parked)
		next.done(next.response)
	}
}
