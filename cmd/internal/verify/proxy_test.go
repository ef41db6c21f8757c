package verify

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

// message is a request or a response.
type message interface{ Key() int16 }

// edit changes a request or a response.
type edit func(message)

// proxy makes a correct broker look like a faulty one.
type proxy []edit

func (p proxy) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	return &proxyConn{Conn: conn, edits: p, expected: make(chan kmsg.Response, 1000)}, err
}

type proxyConn struct {
	net.Conn
	edits    proxy
	expected chan kmsg.Response
	unread   bytes.Buffer
}

// Write relies on franz-go writing one whole request at a time.
func (c *proxyConn) Write(frame []byte) (int, error) {
	header := kbin.Reader{Src: slices.Clone(frame[4:])}
	request := kmsg.RequestForKey(header.Int16())
	request.SetVersion(header.Int16())
	correlation := header.Int32()
	if header.NullableString(); request.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	must(request.ReadFrom(header.Src))
	for _, edit := range c.edits {
		edit(request)
	}
	c.expected <- request.ResponseKind()
	_, err := c.Conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, correlation))
	return len(frame), err
}

func (c *proxyConn) Read(to []byte) (int, error) {
	if c.unread.Len() == 0 {
		var size uint32
		if err := binary.Read(c.Conn, binary.BigEndian, &size); err != nil {
			return 0, err
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(c.Conn, frame); err != nil {
			return 0, err
		}
		response, header := <-c.expected, 4
		if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
			header++
		}
		if response.ReadFrom(frame[header:]) == nil { // the refusal of an ApiVersions has another version
			for _, edit := range c.edits {
				edit(response)
			}
			frame = response.AppendTo(frame[:header:header])
		}
		c.unread.Write(kbin.AppendBytes(nil, frame))
	}
	return c.unread.Read(to)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func on[M message](change func(M)) edit {
	return func(m message) {
		if m, ok := m.(M); ok {
			change(m)
		}
	}
}

type fetched = kmsg.FetchResponseTopicPartition

func onFetch(change func(*fetched)) edit {
	return on(func(r *kmsg.FetchResponse) {
		for _, t := range r.Topics {
			for i := range t.Partitions {
				change(&t.Partitions[i])
			}
		}
	})
}

// victim is the offset of the record that onVictim changes.
const victim = 3

// eachRecord returns the whole batches of a fetch as one plain batch for each record.
func eachRecord(data []byte, change func(*kgo.Record)) (all [][]byte) {
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &fetched{RecordBatches: data}, decompressor, nil)
	must(got.Err)
	for _, r := range got.Records {
		change(r)
		one, err := encodeBatch([]*kgo.Record{r}, batch.NoProducer)
		must(err)
		batch.SetBaseOffset(one, api.Offset(r.Offset))
		if hasAppendTime(r) {
			batch.SetAppendTime(one, api.Milliseconds(r.Timestamp.UnixMilli()))
		}
		all = append(all, one)
	}
	return all
}

// onRecord changes each fetched record.
func onRecord(change func(*kgo.Record)) edit {
	return onFetch(func(p *fetched) {
		p.RecordBatches = slices.Concat(eachRecord(p.RecordBatches, change)...)
	})
}

// onVictim gives each fetched record a batch of its own, and replaces the victim's and the next one.
// Readers get the victim only together with that one.
func onVictim(replace func(first, second []byte) [][]byte) edit {
	return onFetch(func(p *fetched) {
		all := eachRecord(p.RecordBatches, func(*kgo.Record) {})
		switch i := slices.IndexFunc(all, func(b []byte) bool { return batch.End(b) == victim+1 }); {
		case i < 0:
		case i+1 == len(all):
			all = all[:i]
		default:
			all = slices.Replace(all, i, i+2, replace(all[i], all[i+1])...)
		}
		p.RecordBatches = slices.Concat(all...)
	})
}

func batchAt(offset api.Offset, value []byte) []byte {
	data, err := batch.Encode([]batch.Record{{Value: value}}, batch.NoProducer, batch.Plain{})
	must(err)
	return movedTo(offset, data)
}

func movedTo(offset api.Offset, data []byte) []byte {
	batch.SetBaseOffset(data, offset)
	return data
}

// flipped changes a byte of a batch's last record, and leaves the CRC as it is.
func flipped(data []byte) []byte {
	data[len(data)-2] ^= 1
	return data
}

var (
	drop    = onVictim(func(_, b []byte) [][]byte { return [][]byte{b} })
	repeat  = onVictim(func(a, b []byte) [][]byte { return [][]byte{a, a, b} })
	reverse = onVictim(func(a, b []byte) [][]byte { return [][]byte{b, a} })
	swap    = onVictim(func(a, b []byte) [][]byte {
		return [][]byte{movedTo(victim, b), movedTo(victim+1, a)}
	})
	damage  = onVictim(func(a, b []byte) [][]byte { return [][]byte{flipped(a), b} })
	rewrite = onVictim(func(_, b []byte) [][]byte {
		return [][]byte{batchAt(victim, flipped(histories.Payload(1, Defaults().RecordBytes))), b}
	})

	garble         = onFetch(func(p *fetched) { p.RecordBatches = flipped(batchAt(0, []byte("noise"))) })
	oldWatermark   = onFetch(func(p *fetched) { p.HighWatermark = max(p.HighWatermark-1, 0) })
	showAborted    = onFetch(func(p *fetched) { p.AbortedTransactions = nil })
	forgetProducer = on(func(q *kmsg.ProduceRequest) { batch.ClearProducer(q.Topics[0].Partitions[0].Records) })
)

// repeatTransactional sends each batch of a transaction twice.
var repeatTransactional = onFetch(func(p *fetched) {
	var all []byte
	for first, rest, err := batch.Next(p.RecordBatches); err == nil; first, rest, err = batch.Next(rest) {
		if all = append(all, first...); batch.TransactorOf(first) != 0 {
			all = append(all, first...)
		}
	}
	p.RecordBatches = all
})

type shareFetched = kmsg.ShareFetchResponseTopicPartition

func onDelivery(change func(*shareFetched)) edit {
	return on(func(r *kmsg.ShareFetchResponse) {
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions[0].AcquiredRecords) > 0 {
			change(&r.Topics[0].Partitions[0])
		}
	})
}

var (
	miscount = onDelivery(func(p *shareFetched) { p.AcquiredRecords[0].DeliveryCount += 100 })
	// skipJob turns the first batch of the log into a gap.
	skipJob = onDelivery(func(p *shareFetched) {
		if base, _ := batch.Position(p.Records); base == 0 {
			_, p.Records, _ = batch.Next(p.Records)
		}
	})
)

// redeliver repeats the latest delivery once, in the place of an empty answer.
func redeliver() edit {
	var latest atomic.Pointer[kmsg.ShareFetchResponse]
	return on(func(r *kmsg.ShareFetchResponse) {
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions[0].AcquiredRecords) > 0 {
			latest.Store(r)
		} else if old := latest.Swap(nil); old != nil {
			r.Topics = old.Topics
		}
	})
}

func endAt(offset int64) edit {
	return on(func(r *kmsg.ListOffsetsResponse) { r.Topics[0].Partitions[0].Offset = offset })
}

// refuseAppended answers the first append with NOT_LEADER.
func refuseAppended() edit {
	var once sync.Once
	return on(func(r *kmsg.ProduceResponse) {
		if p := &r.Topics[0].Partitions[0]; p.ErrorCode == 0 {
			once.Do(func() { p.ErrorCode = kerr.NotLeaderForPartition.Code })
		}
	})
}

func hide(key kmsg.Key) edit {
	return on(func(r *kmsg.ApiVersionsResponse) {
		r.ApiKeys = slices.DeleteFunc(r.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
	})
}
