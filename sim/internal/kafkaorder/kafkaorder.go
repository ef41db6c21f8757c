// Package kafkaorder judges that a node carries out the requests of one Kafka connection in the order in which
// they were sent, and that only produces overlap.
//
// A history cannot show that, because it takes requests that are in flight together for concurrent. Nor does a
// client notice it, because the answers keep their order, and an idempotent producer repairs its own by retries.
// So the judge stands at the node's end of the connection. It sends nothing, and changes no run.
package kafkaorder

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Overtaken: a request of a Kafka connection was carried out before an earlier one.
const Overtaken oracle.Name = "overtaken"

const (
	// sizeBytes is the length of the size with which a frame begins.
	sizeBytes = 4
	// maxWrites limits the batches whose offsets are compared with each other.
	maxWrites = 64
)

// Judge watches one connection, whose client sends only well-formed requests, with ascending correlation ids.
type Judge struct {
	fail func(problem string)
	// unread has the client's bytes that are no whole frame yet.
	unread []byte
	// unanswered has the requests that wait for their answer, oldest first.
	unanswered []request
	// waiting has the batches behind the last one that has reached the node, oldest first.
	waiting []sentBatch
	// latest is the request of that last batch.
	latest request
	// writes has the latest batches that have reached the node since it last had none, oldest first.
	writes []*write
}

type request struct {
	key         kmsg.Key
	correlation int32
}

func (r request) String() string { return fmt.Sprintf("request %d (%s)", r.correlation, r.key.Name()) }

type sentBatch struct {
	request
	partition int32
	data      []byte
}

// write is a batch that has reached the node.
type write struct {
	request
	id        uint64
	topic     string
	partition int32
	// plain: the batch has no producer, so it is no duplicate of an older one.
	plain, transactional bool
	answered             bool
	// stored: the answer has the batch's offset.
	stored bool
	offset int64
}

func (w *write) isOpen() bool { return !w.answered }

// New returns the judge of a new connection.
func New(fail func(problem string)) *Judge { return &Judge{fail: fail} }

// Received takes the client's next bytes, before the gateway does.
func (j *Judge) Received(data []byte) {
	j.unread = append(j.unread, data...)
	for frame, rest := cutFrame(j.unread); frame != nil; frame, rest = cutFrame(rest) {
		j.noteRequest(frame)
		j.unread = rest
	}
}

// Written takes whole answers of the gateway.
func (j *Judge) Written(data []byte) {
	for frame, rest := cutFrame(data); frame != nil; frame, rest = cutFrame(rest) {
		correlation := int32(binary.BigEndian.Uint32(frame))
		j.unanswered = slices.DeleteFunc(j.unanswered, func(r request) bool { return r.correlation == correlation })
	}
}

// Passed takes a request that the gateway makes of the node, or the node's response.
func (j *Judge) Passed(m *api.Message) {
	switch q := m.GetRequest(); {
	case q == nil:
		j.checkOffset(m.GetResponse())
	case q.GetProduce() != nil:
		j.checkBatch(q.GetId(), q.GetProduce())
	case dependsOnProduces(q):
		j.checkAlone(q)
	}
}

// cutFrame returns the first frame without its size, or nil if it is not whole.
func cutFrame(data []byte) (frame, rest []byte) {
	if len(data) < sizeBytes {
		return nil, data
	}
	end := sizeBytes + int(binary.BigEndian.Uint32(data))
	if len(data) < end {
		return nil, data
	}
	return data[sizeBytes:end], data[end:]
}

func (j *Judge) noteRequest(frame []byte) {
	const atVersion, atCorrelation, atClientID = 2, 4, 8
	r := request{kmsg.Key(binary.BigEndian.Uint16(frame)), int32(binary.BigEndian.Uint32(frame[atCorrelation:]))}
	if r.key != kmsg.Produce {
		j.unanswered = append(j.unanswered, r)
		return
	}

	q := kmsg.ProduceRequest{Version: int16(binary.BigEndian.Uint16(frame[atVersion:]))}
	body := frame[atClientID+2+int(binary.BigEndian.Uint16(frame[atClientID:])):]
	if q.IsFlexible() {
		body = body[1:] // the header's number of tags
	}
	if err := q.ReadFrom(body); err != nil {
		panic(fmt.Sprintf("kafkaorder: %v of a simulated client is malformed: %v", r, err))
	}
	if q.Acks != 0 {
		j.unanswered = append(j.unanswered, r)
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			j.waiting = append(j.waiting, sentBatch{r, p.Partition, p.Records})
		}
	}
}

// checkBatch judges a batch that reaches the node. It may skip others, because the gateway refuses some itself.
func (j *Judge) checkBatch(id uint64, q *api.ProduceRequest) {
	at := slices.IndexFunc(j.waiting, func(b sentBatch) bool { return b.partition == q.Partition && bytes.Equal(b.data, q.Batch) })
	if at < 0 {
		j.fail(fmt.Sprintf("a batch for %s/%d reaches the node after one of %v, but the client has not sent it after that",
			q.GetTopic().GetName(), q.Partition, j.latest))
		return
	}
	j.latest = j.waiting[at].request
	j.waiting = j.waiting[at+1:]
	for _, r := range j.unanswered {
		if r.key != kmsg.Produce && r.correlation < j.latest.correlation {
			j.fail(fmt.Sprintf("%v reaches the node before %v is answered", j.latest, r))
		}
	}

	info, _ := batch.Parse(q.Batch) // the node stores no batch that is malformed
	w := &write{request: j.latest, id: id, topic: q.GetTopic().GetName(), partition: q.Partition, plain: info.Producer == 0, transactional: info.Transactional}
	j.writes = append(j.writes, w)
}

// checkOffset judges the node's response to a batch, because a node has waits of its own.
func (j *Judge) checkOffset(r *api.Response) {
	at := slices.IndexFunc(j.writes, func(w *write) bool { return w.id == r.GetId() })
	if at < 0 {
		return
	}
	w := j.writes[at]
	w.answered = true
	w.stored = r.GetProduce() != nil
	w.offset = r.GetProduce().GetBaseOffset()
	for _, earlier := range j.writes[:at] {
		j.compare(earlier, w)
	}
	for _, later := range j.writes[at+1:] {
		j.compare(w, later)
	}
	if !slices.ContainsFunc(j.writes, (*write).isOpen) {
		j.writes = nil
	}
	j.writes = j.writes[max(len(j.writes)-maxWrites, 0):]
}

// compare leaves a transaction's batch out, which waits for its coordinator while other producers go on.
func (j *Judge) compare(first, second *write) {
	samePartition := first.topic == second.topic && first.partition == second.partition
	ordered := samePartition && second.plain && !first.transactional
	if ordered && first.stored && second.stored && second.offset <= first.offset {
		j.fail(fmt.Sprintf("%s/%d stores the batch of %v at offset %d, and that of the earlier %v at offset %d",
			first.topic, first.partition, second.request, second.offset, first.request, first.offset))
	}
}

// dependsOnProduces reports whether a request reads or changes what produces do. The gateway makes none of these
// for a produce, for which it may look up topics, leaders and the log start.
func dependsOnProduces(q *api.Request) bool {
	switch body := q.GetBody().(type) {
	case *api.Request_Fetch, *api.Request_DeleteRecords, *api.Request_CommitOffsets, *api.Request_EndTransaction:
		return true
	case *api.Request_ListOffsets:
		return body.ListOffsets.GetSpec() != api.OffsetSpec_EARLIEST
	}
	return false
}

// checkAlone checks that no produce is under way. One without acks is seen only while it is at the node.
func (j *Judge) checkAlone(q *api.Request) {
	switch {
	case len(j.unanswered) > 0 && j.unanswered[0].key == kmsg.Produce:
		j.fail(fmt.Sprintf("the node is asked for %s before %v is answered", q.Kind(), j.unanswered[0]))
	case slices.ContainsFunc(j.writes, (*write).isOpen):
		j.fail(fmt.Sprintf("the node is asked for %s before it has decided on all batches up to %v", q.Kind(), j.latest))
	}
}
