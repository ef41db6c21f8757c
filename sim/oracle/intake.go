package oracle

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
)

// WrongIntake: a leader has not treated a batch as its topic's configs of timestamps and compression say.
const WrongIntake Name = "wrong-intake"

// The subjects of orders that concern new batches.
const (
	timestampType   = "message.timestamp.type"
	timestampBehind = "message.timestamp.before.max.ms"
	timestampAhead  = "message.timestamp.after.max.ms"
	timestampBoth   = "message.timestamp.difference.max.ms"
	compressionType = "compression.type"
	recordBytes     = "max.decompressed.message.bytes"
)

// largestRecordLimit is the default of recordBytes.
const largestRecordLimit = 2_147_483_639

// words has the values of the subjects that are no numbers. An order has a value's index.
var words = map[string][]string{
	timestampType:   {"CreateTime", "LogAppendTime"},
	compressionType: {"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"},
}

// Positions in the header of a batch, and what a leader may change in its flags.
const (
	atFlags, atMaxTime, afterMaxTime = 22, 35, 43
	codecFlags, appendTimeFlag       = 7, 8
)

// label is the part of a batch's header that no config changes. Batches without a producer may share one.
type label [batch.Overhead]byte

func labelOf(data []byte) (l label) {
	copy(l[:], data)
	l[atFlags] &^= codecFlags | appendTimeFlag
	clear(l[:atFlags])
	clear(l[atMaxTime:afterMaxTime])
	return l
}

// appendTimeOf returns the time that a leader gave a batch, or 0.
func appendTimeOf(data []byte) int64 {
	if len(data) < batch.Overhead || data[atFlags]&appendTimeFlag == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(data[atMaxTime:]))
}

// offer is an attempt to produce a batch.
type offer struct {
	sent env.Time
	to   *host
	life int
	// heard is how far the host had applied meta.
	heard api.Index
	codec byte
	// topicName and topicID are as in the request, which may lack either.
	topicName string
	topicID   api.TopicID
}

func (o offer) isFor(t *Topic) bool { return o.topicName == t.Name || o.topicID == t.ID }

// noteOffer remembers a produce, and what its receiver must know by then.
func (l *logs) noteOffer(to *host, topic *api.TopicRef, data []byte) {
	if len(data) < batch.Overhead {
		return
	}
	if m := l.Meta(); l.convertsFrom == 0 && m != nil && m.Level() >= api.SettingsLevel {
		l.convertsFrom = l.groups[api.MetaGroup].last()
	}
	if l.offers == nil {
		l.offers = make(map[label][]offer)
	}
	key := labelOf(data)
	list := l.offers[key]
	o := offer{l.world.Now(), to, to.life, to.seen[api.MetaGroup].applied, data[atFlags] & codecFlags, topic.GetName(), api.TopicID(topic.GetId())}
	repeats := func(e offer) bool {
		return e.to == to && e.life == o.life && e.codec == o.codec && e.topicName == o.topicName && e.topicID == o.topicID
	}
	if !slices.ContainsFunc(list, repeats) {
		l.offers[key] = append(list, o)
	}
}

// firstSent returns when a client first sent a stored batch, or 0.
func (l *logs) firstSent(data []byte) env.Time {
	sum, _ := checksum(data)
	if offers := l.offers[labelOf(data)]; l.produced[sum] == 0 && len(offers) > 0 {
		return offers[0].sent
	}
	return l.produced[sum]
}

// intake has the configs by which a leader may have judged a batch.
type intake struct {
	*logs
	topic  *Topic
	offers []offer
	heard  api.Index
}

func (l *logs) intakeOf(t *Topic, leader *host, data []byte) intake {
	in := intake{logs: l, topic: t}
	// A node's batch of dead letters may share its label with a client's batch for another topic.
	for _, o := range l.offers[labelOf(data)] {
		if o.isFor(t) {
			in.offers = append(in.offers, o)
		}
	}
	if i := slices.IndexFunc(in.offers, func(o offer) bool { return o.to == leader }); i >= 0 && in.offers[i].life == leader.life {
		in.heard = in.offers[i].heard
	}
	return in
}

func (in intake) values(subject string) []int64 {
	return in.possible(in.topic, subject, func(o *order) bool { return o.settled && o.index <= in.heard })
}

// widest returns the highest bound on timestamps in one direction.
func (in intake) widest(subject string) (most int64) {
	for _, value := range in.values(subject) {
		if value == unlimited {
			value = slices.Max(in.values(timestampBoth))
		}
		most = max(most, value)
	}
	return most
}

// checkIntake checks the timestamps, the codec and the record sizes of the batch in a leader's new entry.
func (l *logs) checkIntake(leader *host, g *group, index api.Index, entry []byte) {
	data, _ := partition.Batch(entry)
	head, _ := command.Read(codec.NewReader(entry))
	t, _ := l.topicOf(g.id)
	in := l.intakeOf(t, leader, data)
	if len(in.offers) == 0 {
		return // no client has sent it with this header
	}
	for _, what := range []string{in.wrongTimes(data, int64(head.Now)), in.wrongCodec(data), in.wrongSize(data)} {
		if what != "" {
			l.fail(WrongIntake, leader.about(g.id).At(index), "%s: entry %d of group %d is a batch for topic %s that %s. The node had applied meta up to %d before the batch was sent",
				leader.name, index, g.id, t.Name, what, in.heard)
		}
	}
}

func (in intake) wrongTimes(data []byte, now int64) (what string) {
	stamp, kind := appendTimeOf(data), int64(data[atFlags]&appendTimeFlag/appendTimeFlag)
	behind, ahead := in.widest(timestampBehind), in.widest(timestampAhead)
	switch {
	case !slices.Contains(in.values(timestampType), kind):
		return fmt.Sprintf("has the type %s, against %s", words[timestampType][kind], timestampType)
	case kind == 1 && stamp != now:
		return fmt.Sprintf("has the append time %d, but the leader's clock showed %d", stamp, now)
	case kind == 1 || min(behind, ahead) == unlimited:
		return ""
	case batch.TransactorOf(data) != 0:
		return "" // it may have waited for its coordinator since it was checked
	}
	_ = batch.Visit(data, in.Codecs, func(_ api.Offset, r batch.Record) { // the checker reports a batch that cannot be read
		if at := int64(r.Timestamp); at != -1 && (now-at > behind || at-now > ahead) {
			what = fmt.Sprintf("has a timestamp %+d ms from the leader's clock, where the bounds are %s behind and %s ahead", at-now, valuesText(behind), valuesText(ahead))
		}
	})
	return what
}

func (in intake) wrongCodec(data []byte) string {
	stored, asked := data[atFlags]&codecFlags, in.values(compressionType)
	asSent := slices.ContainsFunc(in.offers, func(o offer) bool { return o.codec == stored })
	mayKeep := asked[0] == 0 || in.convertsFrom == 0 || in.heard < in.convertsFrom
	if slices.Contains(asked, int64(stored)+1) || asSent && mayKeep {
		return ""
	}
	return fmt.Sprintf("has the compression %v, but %s is %s", batch.Compression(stored), compressionType, words[compressionType][asked[0]])
}

func (in intake) wrongSize(data []byte) string {
	most := slices.Max(in.values(recordBytes))
	if most == largestRecordLimit || slices.ContainsFunc(in.offers, func(o offer) bool { return o.codec == 0 }) {
		return ""
	}
	if size := in.largestRecord(data); size > most {
		return fmt.Sprintf("came compressed with a record of %d bytes, but %s is %d", size, recordBytes, most)
	}
	return ""
}

// largestRecord returns the highest of the lengths with which a batch's records begin.
func (in intake) largestRecord(data []byte) (most int64) {
	for rest := plainRecords(data, in.Codecs); ; {
		size, n := binary.Varint(rest)
		if size <= 0 || size > int64(len(rest)-n) {
			return most
		}
		most, rest = max(most, size), rest[n+int(size):]
	}
}

// isIntakeRefusal reports whether an error blames a bound on timestamps or on the size of a record.
func isIntakeRefusal(e *api.Error) bool {
	return e.GetCode() == api.Code_INVALID_TIMESTAMP || e.GetCode() == api.Code_INVALID_RECORD && strings.Contains(e.Message, recordBytes)
}

// mayRefuse reports whether the topic may have a bound that explains such a refusal.
func (in intake) mayRefuse(call produceCall, code api.Code) bool {
	if code == api.Code_INVALID_RECORD {
		return call.Batch[atFlags]&codecFlags != 0 && in.largestRecord(call.Batch) > in.values(recordBytes)[0]
	}
	bounded := call.KafkaRules || min(in.values(timestampBehind)[0], in.values(timestampAhead)[0], in.values(timestampBoth)[0]) != unlimited
	return bounded && in.values(timestampType)[0] == 0
}

// checkIntakeRefusal checks that the topic has a bound, and that the batch was not stored before.
func (l *logs) checkIntakeRefusal(from *host, call produceCall, code api.Code) {
	p := l.partition(call.GetTopic(), call.GetPartition())
	info, err := batch.Parse(call.Batch)
	if p == nil || err != nil {
		return
	}
	g, sent := l.group(p.Group), labelOf(call.Batch)
	in := l.intakeOf(l.topic(p.Topic.ID), from, call.Batch)
	if !in.mayRefuse(call, code) {
		l.fail(WrongIntake, from.about(g.id), "%s refuses a batch (%s) with %v, but no bound of topic %s explains that", from.name, batchName(call.Batch), code, in.topic.Name)
	}
	i := slices.IndexFunc(g.records, func(r located) bool { return r.index <= call.committed && labelOf(r.batch) == sent })
	if i >= 0 && !info.Transactional && g.machine.partition().Knows(info.Producer) {
		l.fail(WrongIntake, from.about(g.id, Retries), "%s refuses a batch (%s) with %v, but it is stored at offset %d of group %d", from.name, batchName(call.Batch), code, g.records[i].base, g.id)
	}
}

// isConverted reports whether a stored batch is the sent one, with an append time or in another codec.
func isConverted(stored, sent []byte, codecs batch.Codecs) bool {
	if min(len(stored), len(sent)) < batch.Overhead || labelOf(stored) != labelOf(sent) || stored[atFlags] == sent[atFlags] {
		return false
	}
	records := plainRecords(stored, codecs)
	return records != nil && bytes.Equal(records, plainRecords(sent, codecs))
}

// plainRecords returns the decompressed records of a batch, or nil.
func plainRecords(data []byte, codecs batch.Codecs) []byte {
	if c := codecs.Get(batch.CompressionOf(data)); c != nil {
		if plain, err := c.Decompress(data[batch.Overhead:], 1<<30); err == nil {
			return plain
		}
	}
	return nil
}
