package adversary

import (
	_ "embed"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/prototext" //detvet:allow world only its parser is used

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// badRequest is a request that must get an error, and its description.
type badRequest struct {
	*api.Request
	what string
	// ofShard: the request names the topic of consumer groups.
	ofShard bool
}

// SendMalformed sends a node many invalid requests at the same time, and repeats none before it has sent
// all. Each must get an error. If a record gets into the log nevertheless, the checker finds it.
func (a *Adversary) SendMalformed(node env.Endpoint, f *plan.Fault) {
	a.run.LogFault(f, string(node), histories.Point)
	random, target := prng.New(a.run.Plan.Seed).Split(fmt.Sprint("malformed ", f.Number)), f.Target
	if target.Topic == "" || target.Topic == api.GroupsTopic {
		target = plan.Target{Topic: a.run.Plan.Workload.Topic}
	}
	// A cluster without shards would only answer that it is creating them.
	hasShards := a.run.Oracle.Meta().TopicByName(api.GroupsTopic) != nil
	var left []badRequest
	for range f.Strength {
		if len(left) == 0 {
			left = slices.DeleteFunc(slices.Concat(malformed(target), badProduces(random, target)), func(q badRequest) bool { return q.ofShard && !hasShards })
		}
		i := int(random.Below(int64(len(left))))
		a.expectRefusal(node, left[i], true)
		left = slices.Delete(left, i, i+1)
	}
}

// expectRefusal sends a request. It may follow a redirect, because most checks are the leader's.
func (a *Adversary) expectRefusal(node env.Endpoint, q badRequest, follows bool) {
	a.client().ask(node, &api.Request{Body: q.Body, IdempotencyToken: q.IdempotencyToken}, func(answer *api.Response) {
		switch leader := env.Endpoint(answer.GetError().GetLeaderAddress()); {
		case answer != nil && answer.GetError() == nil:
			a.run.FailAbout(BadInputTaken, oracle.About().On(node, rawName),
				"%s gets %s from the client raw and must refuse it, but answers without an error: %v", node, q.what, answer)
		case leader != "" && follows:
			a.run.BeforeHeal(0, func() { a.expectRefusal(leader, q, false) })
		}
	})
}

//go:embed malformed.txt
var malformedText string

// malformed returns the requests of malformed.txt.
func malformed(t plan.Target) (all []badRequest) {
	topic, shard := fmt.Sprintf("topic {name: %q}", t.Topic), fmt.Sprintf("shard {name: %q}", api.GroupsTopic)
	key := fmt.Sprintf("%q", strings.Repeat("k", 32))
	names := strings.NewReplacer(
		"$TOPIC", topic, "$PARTITION", fmt.Sprint(topic, " partition: ", t.Partition),
		"$SHARD", shard, "$GROUP", fmt.Sprintf("%s group: %q", shard, plan.GroupName),
		"$BATCH", fmt.Sprintf("%+q", smallBatch(batch.NoProducer)),
		"$JOIN", `rebalance_ms: 10000 token: "malformed"`, "$RULE", `name: "t" pattern: LITERAL permission: ALLOW`,
		"$KEYS", fmt.Sprintf(`salt: "16 bytes of salt" stored_key: %s server_key: %s`, key, key), "$KEY", key,
		"$LONG", fmt.Sprintf("%q", strings.Repeat("x", 300)),
		"$MAX32", fmt.Sprint(math.MaxInt32), "$MAX64", fmt.Sprint(int64(math.MaxInt64)), "$MIN64", fmt.Sprint(int64(math.MinInt64)),
	)
	for line := range strings.SplitSeq(malformedText, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		for _, what := range alternatives(line) {
			q, text := &api.Request{}, names.Replace(what)
			if err := prototext.Unmarshal([]byte(text), q); err != nil {
				panic(fmt.Sprintf("adversary: %s: %v", what, err))
			}
			all = append(all, badRequest{q, what, strings.Contains(text, api.GroupsTopic)})
		}
	}
	return all
}

// alternatives returns each text that the choices (a|b) in a line allow.
func alternatives(line string) (all []string) {
	before, rest, found := strings.Cut(line, "(")
	if !found {
		return []string{line}
	}
	choices, after, _ := strings.Cut(rest, ")")
	for choice := range strings.SplitSeq(choices, "|") {
		all = append(all, alternatives(before+choice+after)...)
	}
	return all
}

// The positions of fields in a batch.
const (
	atMagic      = 16
	atChecksum   = 17
	atAttributes = 21
	atLastDelta  = 23
	atProducer   = 43
	atCount      = 57
	atRecords    = 61
)

// badProduces returns produces whose batch is invalid, by our rules and by Kafka's.
func badProduces(random *prng.Stream, t plan.Target) (all []badRequest) {
	add := func(what string, data []byte, from *api.Transactor) {
		all = append(all, badRequest{what: what, Request: api.NewRequest(&api.ProduceRequest{
			Topic: &api.TopicRef{Name: t.Topic}, Partition: t.Partition, Batch: data, Transactor: from, KafkaRules: random.Chance(1, 2),
		})})
	}
	good, flipped := smallBatch(batch.NoProducer), smallBatch(batch.NoProducer)
	// The broker overwrites some of the fields before the checksum, so any value is valid there.
	flipped[random.Between(atChecksum, int64(len(good)-1))] ^= 1 << random.Below(8)
	add("a batch with a flipped bit", flipped, nil)
	add("no batch", nil, nil)
	add("a part of a batch", good[:random.Below(int64(len(good)))], nil)
	add("two batches", slices.Concat(good, good), nil)
	add("a batch over the limit", make([]byte, 1<<20+1), nil)
	add("a batch of an old format", patch(good, atMagic, 1), nil)
	add("a batch with an unknown attribute", patch(good, atAttributes, 0x80), nil)
	add("a control batch outside a transaction", patch(good, atAttributes, 0, 0x20), nil)
	add("a batch with a producer id but no epoch", patch(good, atProducer, 0), nil)
	add("a batch with more offsets than records", patch(good, atLastDelta, 0, 0, 0, 2), nil)
	add("a record of a negative length", patch(good, atRecords, 1), nil)
	for codec := range byte(5) {
		add(fmt.Sprint("a plain batch that claims compression ", codec+1), patch(good, atAttributes, 0, codec+1), nil)
	}
	for _, count := range []uint32{0, 1, 3, math.MaxInt32} {
		data := patch(good, atCount, binary.BigEndian.AppendUint32(nil, count)...)
		add(fmt.Sprint("a batch of 2 records that claims ", count), patch(data, atLastDelta, binary.BigEndian.AppendUint32(nil, count-1)...), nil)
	}

	// Producer ids are low numbers, so the victim is often a real producer.
	victim := batch.Producer{ID: api.ProducerID(random.Between(1, 20)), Epoch: math.MaxInt16 - 1, Transactional: true}
	owner := &api.Transactor{TransactionalId: plan.TransactionalID(0, 0), ProducerId: int64(victim.ID), Epoch: int32(victim.Epoch)}
	forged, marker := smallBatch(victim), batch.EncodeMarker(batch.Marker{Producer: victim.ID, Epoch: victim.Epoch, Commit: true}, 0)
	add("a marker", marker, nil)
	add("a marker with a transactional id", marker, owner)
	add("a plain batch with a transactional id", good, owner)
	add("a transactional batch without an id", forged, nil)
	add("a transactional batch of a future epoch", forged, owner)
	add("a transactional batch with an unknown id", forged, &api.Transactor{TransactionalId: "nobody", ProducerId: owner.ProducerId, Epoch: owner.Epoch})
	add("a transactional batch of another epoch than its sender's", forged, &api.Transactor{TransactionalId: owner.TransactionalId, ProducerId: owner.ProducerId})
	return all
}

// smallBatch returns a valid batch of two records, with a value that no client produces.
func smallBatch(p batch.Producer) []byte {
	record := batch.Record{Key: []byte("malformed"), Value: histories.Payload(math.MaxInt32, histories.MinPayload)}
	data, err := batch.Encode([]batch.Record{record, record}, p, batch.Plain{})
	if err != nil {
		panic("adversary: a small batch cannot be encoded: " + err.Error())
	}
	return data
}

// patch returns a copy of a batch with other bytes at a position, and with the right checksum.
func patch(data []byte, at int, with ...byte) []byte {
	data = slices.Clone(data)
	copy(data[at:], with)
	binary.BigEndian.PutUint32(data[atChecksum:], crc32.Checksum(data[atAttributes:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}
