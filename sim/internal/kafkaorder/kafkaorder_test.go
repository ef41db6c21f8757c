package kafkaorder

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// script plays both ends of a connection. A request's correlation id is also the value of its record.
type script struct {
	*Judge
	problem string
}

func batchOf(id int32) []byte {
	data, _ := batch.Encode([]batch.Record{{Value: []byte{byte(id)}}}, batch.NoProducer, batch.Plain{})
	return data
}

// send writes the client's requests, one byte at a time.
func (s *script) send(keys ...kmsg.Key) {
	for i, key := range keys {
		id, q := int32(i+1), key.Request()
		if produce, ok := q.(*kmsg.ProduceRequest); ok {
			produce.Version, produce.Acks = 7+int16(id), -1 // only the first has no tags
			produce.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(id)}}}}
		}
		for _, b := range kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, q, id) {
			s.Received([]byte{b})
		}
	}
}

func (s *script) ask(id int32, body api.RequestBody) {
	q := api.NewRequest(body)
	q.Id = uint64(id)
	s.Passed(&api.Message{Body: &api.Message_Request{Request: q}})
}

func (s *script) pass(ids ...int32) {
	for _, id := range ids {
		s.ask(id, &api.ProduceRequest{Topic: &api.TopicRef{Name: "t"}, Batch: batchOf(id)})
	}
}

func (s *script) store(id int32, offset int64) {
	r := api.NewResponse(&api.ProduceResponse{BaseOffset: offset})
	r.Id = uint64(id)
	s.Passed(&api.Message{Body: &api.Message_Response{Response: r}})
}

func (s *script) answer(id int32) {
	s.Written(binary.BigEndian.AppendUint32([]byte{0, 0, 0, 4}, uint32(id)))
}

func TestOrderOfOneConnection(t *testing.T) {
	for _, c := range []struct {
		what, want string
		play       func(*script)
	}{
		{"the right order, with a batch that the gateway refuses", "", func(s *script) {
			s.send(kmsg.Produce, kmsg.Produce, kmsg.Produce, kmsg.Fetch, kmsg.Produce)
			s.pass(1, 3)
			s.store(3, 11)
			s.store(1, 10)
			s.answer(1)
			s.answer(2)
			s.answer(3)
			s.ask(4, &api.FetchRequest{})
			s.answer(4)
			s.pass(5)
		}},
		{"a batch overtakes another in the gateway", "has not sent it after that", func(s *script) {
			s.send(kmsg.Produce, kmsg.Produce)
			s.pass(2, 1)
		}},
		{"a batch overtakes another in the node", "stores the batch of request 2 (Produce) at offset 10", func(s *script) {
			s.send(kmsg.Produce, kmsg.Produce)
			s.pass(1, 2)
			s.store(2, 10)
			s.store(1, 11)
		}},
		{"a batch overtakes a fetch", "before request 1 (Fetch) is answered", func(s *script) {
			s.send(kmsg.Fetch, kmsg.Produce)
			s.pass(2)
		}},
		{"a fetch overtakes a batch", "before request 1 (Produce) is answered", func(s *script) {
			s.send(kmsg.Produce, kmsg.Fetch)
			s.ask(2, &api.FetchRequest{})
		}},
		{"a fetch follows a batch that is not decided", "before it has decided", func(s *script) {
			s.send(kmsg.Produce, kmsg.Fetch)
			s.pass(1)
			s.answer(1)
			s.ask(2, &api.FetchRequest{})
		}},
	} {
		s := &script{}
		s.Judge = New(func(problem string) { s.problem = problem })
		c.play(s)
		if (c.want == "") != (s.problem == "") || !strings.Contains(s.problem, c.want) {
			t.Errorf("%s: got %q, want %q", c.what, s.problem, c.want)
		}
	}
}
