package adversary

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// SendMalformed sends a node many invalid requests at the same time. Each must get an error. If a
// record gets into the log nevertheless, the checker finds it.
func (a *Adversary) SendMalformed(node env.Endpoint, f *plan.Fault) {
	client, topic := a.client(), f.Target.Topic
	if topic == "" {
		topic = a.run.Plan.Workload.Topic
	}
	a.run.LogFault(f, string(node), histories.Point)
	for i := range f.Strength {
		draw := func(purpose uint64, below int64) int64 {
			return prng.Scale(prng.Hash(a.run.Plan.Seed, prng.HashString("malformed"), uint64(f.Number), uint64(i), purpose), below)
		}
		q, what := makeBad(draw, &api.TopicRef{Name: topic}, f.Target.Partition)
		client.ask(node, q, func(answer *api.Response) {
			if answer != nil && answer.GetError() == nil {
				a.run.FailAbout(BadInputTaken, oracle.About().On(node, rawName),
					"%s gets %s from the client raw and must refuse it, but answers without an error: %v", node, what, answer)
			}
		})
	}
}

// makeBad draws an invalid request, and describes what is wrong with it.
func makeBad(draw func(purpose uint64, below int64) int64, topic *api.TopicRef, partition int32) (q *api.Request, what string) {
	all := []func() (*api.Request, string){
		func() (*api.Request, string) { return badProduce(draw, topic, partition) },
		func() (*api.Request, string) { return badFetch(draw, topic, partition) },
		func() (*api.Request, string) { return badCreate(draw) },
		func() (*api.Request, string) { return badChange(draw, topic, partition) },
		func() (*api.Request, string) { return badGroup(draw) },
		func() (*api.Request, string) { return badAccess(draw) },
		func() (*api.Request, string) { return badConfig(draw, topic) },
	}
	return all[draw(drawStep, int64(len(all)))]()
}

// pick chooses one of several values at random.
func pick[T any](draw func(uint64, int64) int64, purpose uint64, from ...T) T {
	return from[draw(purpose, int64(len(from)))]
}

func badProduce(draw func(uint64, int64) int64, topic *api.TopicRef, partition int32) (*api.Request, string) {
	value := histories.Payload(histories.Value(draw(drawValue, math.MaxInt32)), histories.MinPayload)
	good := smallBatch(value, batch.NoProducer)
	q := &api.ProduceRequest{Topic: topic, Partition: partition, Batch: good}
	if draw(drawDetail, 3) == 0 {
		return api.NewRequest(q), forgeTransaction(draw, q, value)
	}
	what := pick(draw, drawVariant, "half a batch", "two batches", "no batch", "a changed batch", "a batch with a wrong count",
		"a batch over the limit", "a batch with unknown acks", "a batch for an absurd partition", "a batch for an unknown topic")
	switch what {
	case "half a batch":
		q.Batch = good[:draw(drawValue, int64(len(good)))]
	case "two batches":
		q.Batch = append(bytes.Clone(good), good...)
	case "no batch":
		q.Batch = nil
	case "a changed batch":
		// Leave the fields before the checksum alone. The broker overwrites some of them, so it
		// would accept a batch in which they are changed.
		const checked = 17
		q.Batch[checked+draw(drawValue, int64(len(good)-checked))] ^= 1 << draw(drawVariant, 8)
	case "a batch with a wrong count":
		q.Batch = setRecordCount(good, uint32(pick(draw, drawValue, 0, 1, 3, math.MaxInt32)))
	case "a batch over the limit":
		q.Batch = make([]byte, 1<<20+1)
	case "a batch with unknown acks":
		q.Acks = pick[api.Acks](draw, drawValue, -1, 2, math.MaxInt32)
	case "a batch for an absurd partition":
		q.Partition = pick[int32](draw, drawValue, -1, math.MinInt32, math.MaxInt32)
	default:
		q.Topic = &api.TopicRef{Name: pick(draw, drawValue, "", "nowhere", "../../x", topic.GetName()+"/")}
	}
	return api.NewRequest(q), what
}

// forgeTransaction makes q a write into a transaction that is not the sender's, and describes it.
// Producer ids are low numbers, so it often names a real producer.
func forgeTransaction(draw func(uint64, int64) int64, q *api.ProduceRequest, value []byte) string {
	victim := batch.Producer{ID: api.ProducerID(1 + draw(drawValue, 20)), Epoch: math.MaxInt16 - 1, Transactional: true}
	q.Batch = smallBatch(value, victim)
	q.Transactor = &api.Transactor{TransactionalId: plan.TransactionalID(0, 0), ProducerId: int64(victim.ID), Epoch: int32(victim.Epoch)}
	marker := batch.EncodeMarker(batch.Marker{Producer: victim.ID, Epoch: victim.Epoch, Commit: true}, 0)
	what := pick(draw, drawVariant, "a marker", "a marker with a transactional id", "a transactional batch without an id",
		"a transactional batch with an unknown id", "a transactional batch of another epoch than its sender's", "a transactional batch of a future epoch")
	switch what {
	case "a marker":
		q.Batch, q.Transactor = marker, nil
	case "a marker with a transactional id":
		q.Batch = marker
	case "a transactional batch without an id":
		q.Transactor = nil
	case "a transactional batch with an unknown id":
		q.Transactor.TransactionalId = "nobody"
	case "a transactional batch of another epoch than its sender's":
		q.Transactor.Epoch = 0
	}
	return what
}

// smallBatch returns a batch that has a value twice.
func smallBatch(value []byte, p batch.Producer) []byte {
	data, err := batch.Encode([]batch.Record{{Value: value}, {Value: value}}, p, batch.Plain{})
	if err != nil {
		panic("adversary: a small batch cannot be encoded: " + err.Error())
	}
	return data
}

// setRecordCount changes the number of records in a batch's header, and corrects the checksum.
func setRecordCount(data []byte, count uint32) []byte {
	const crcAt, deltaAt, countAt = 17, 23, 57
	data = bytes.Clone(data)
	binary.BigEndian.PutUint32(data[deltaAt:], count-1)
	binary.BigEndian.PutUint32(data[countAt:], count)
	binary.BigEndian.PutUint32(data[crcAt:], crc32.Checksum(data[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}

func badFetch(draw func(uint64, int64) int64, topic *api.TopicRef, partition int32) (*api.Request, string) {
	q := &api.FetchRequest{Topic: topic, Partition: partition}
	what := pick(draw, drawVariant, "a negative offset", "an absurd offset", "a negative size", "a negative wait", "an absurd partition", "nothing")
	switch what {
	case "a negative offset":
		q.Offset = pick[int64](draw, drawValue, -1, -2, math.MinInt64)
	case "an absurd offset":
		q.Offset = pick[int64](draw, drawValue, 1<<40, math.MaxInt64)
	case "a negative size":
		q.MaxBytes, q.MinBytes = pick[int32](draw, drawValue, -1, math.MinInt32), -1
	case "a negative wait":
		q.MaxWaitMs = pick[int32](draw, drawValue, -1, math.MinInt32)
	case "an absurd partition":
		q.Partition = pick[int32](draw, drawValue, -1, math.MinInt32, math.MaxInt32)
	default:
		return &api.Request{}, "a request without a body"
	}
	return api.NewRequest(q), "a fetch with " + what
}

func badCreate(draw func(uint64, int64) int64) (*api.Request, string) {
	q := &api.CreateTopicRequest{Name: "bad", Partitions: 1}
	what := pick(draw, drawVariant, "a bad name", "an absurd number of partitions", "an absurd number of replicas")
	switch what {
	case "a bad name":
		q.Name = pick(draw, drawValue, "", ".", "..", "../../x", "a/b", "a b", "ä", strings.Repeat("x", 250))
	case "an absurd number of partitions":
		q.Partitions = pick[int32](draw, drawValue, 0, -1, math.MinInt32, math.MaxInt32)
	default:
		q.ReplicationFactor = pick[int32](draw, drawValue, -1, 100, math.MaxInt32)
	}
	return api.NewRequest(q), "create topic with " + what
}

func badChange(draw func(uint64, int64) int64, topic *api.TopicRef, partition int32) (*api.Request, string) {
	absurd := uint64(pick[int64](draw, drawValue, 99, math.MaxInt64))
	what := pick(draw, drawVariant, "delete records below -1", "delete records above the end", "move to an unknown node",
		"remove an unknown node", "elect an unknown node", "the next epoch of an unknown producer", "list an unknown end")
	q := &api.Request{}
	switch what {
	case "delete records below -1", "delete records above the end":
		before := pick[int64](draw, drawValue, -2, math.MinInt64)
		if what != "delete records below -1" {
			before = pick[int64](draw, drawValue, 1<<40, math.MaxInt64)
		}
		q.Body = &api.Request_DeleteRecords{DeleteRecords: &api.DeleteRecordsRequest{Topic: topic, Partition: partition, Before: before}}
	case "move to an unknown node":
		q.Body = &api.Request_MoveReplica{MoveReplica: &api.MoveReplicaRequest{Topic: topic, Partition: partition, From: 1, To: absurd}}
	case "remove an unknown node":
		q.Body = &api.Request_RemoveNode{RemoveNode: &api.RemoveNodeRequest{Node: absurd}}
	case "elect an unknown node":
		q.Body = &api.Request_ElectLeader{ElectLeader: &api.ElectLeaderRequest{Topic: topic, Partition: partition, Node: absurd}}
	case "the next epoch of an unknown producer":
		q.Body = &api.Request_InitProducer{InitProducer: &api.InitProducerRequest{
			ProducerId: pick[int64](draw, drawValue, int64(unassignedID), -5, math.MaxInt64), Epoch: int32(draw(drawVariant, 3)) - 1,
		}}
	default:
		q.Body = &api.Request_ListOffsets{ListOffsets: &api.ListOffsetsRequest{Topic: topic, Partition: partition, Spec: api.OffsetSpec(7)}}
	}
	return q, what
}
