package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// shareSession is a consumer of one partition at one broker. It has its own connection and member id, so the
// end of another session cannot release its records. It sends single requests, because a client library
// hides lost answers.
type shareSession struct {
	run    *Run
	share  *share
	client *kgo.Client
	hangUp func()
	broker int32
	// member is its number in the history, and id its name on the wire.
	member uint64
	id     string
	epoch  int32
	// renews: the broker's version of the protocol can renew locks.
	renews bool
	// gaps are the offsets of the last fetch that were acquired, but have no record.
	gaps []ackBatch
}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func (r *Run) openSession(s *share) *shareSession {
	c := &shareSession{run: r, share: s, broker: s.leader.Load(), member: r.sessions.Add(1), id: newMemberID()}
	c.client, c.hangUp = r.connect()
	return c
}

// newMemberID returns a UUID in Kafka's spelling.
func newMemberID() string { return base64.RawURLEncoding.EncodeToString([]byte(rand.Text()[:16])) }

// operate records a request. It first has the broker confirm its leader epoch, because locks end with that.
func (c *shareSession) operate(call histories.Call, send func() ([]histories.Record, error)) ([]histories.Record, error) {
	call.Group, call.Member = c.run.shareGroup, c.member
	complete, epoch := c.run.Invoke(call), c.share.epoch.Load()
	if _, err := c.run.askEndIn(c.run.alive, c.share.partition, c.broker, epoch); err != nil {
		complete(histories.Answer{}, errNotSent)
		return nil, fmt.Errorf("confirm the leader: %w", err)
	}
	records, err := send()
	complete(histories.Answer{Records: records, Term: max(epoch+1, 0)}, err) // epochs count from 0
	return records, err
}

func (c *shareSession) acquire() ([]histories.Record, error) {
	call := c.share.call(histories.Acquire)
	call.Isolation = api.Isolation_READ_COMMITTED
	return c.operate(call, func() ([]histories.Record, error) { return c.fetch(c.run.alive) })
}

func (c *shareSession) fetch(ctx context.Context) ([]histories.Record, error) {
	const mostRecords, waitMillis, firstWithRenew = 500, 50, 2
	q := &kmsg.ShareFetchRequest{
		GroupID: &c.run.shareGroup, MemberID: &c.id, ShareSessionEpoch: c.epoch,
		MaxWaitMillis: waitMillis, MinBytes: 1, MaxBytes: fetchBytes, MaxRecords: mostRecords, BatchSize: mostRecords,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: *c.share.id.Load(), Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: c.share.number}}}},
	}
	c.epoch, c.gaps = c.epoch+1, nil
	response, err := q.RequestWith(ctx, c.client.Broker(int(c.broker)))
	if err != nil {
		return nil, err
	}
	c.share.noteLock(time.Duration(response.AcquisitionLockTimeoutMillis) * time.Millisecond)
	if response.ErrorCode != 0 || len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return nil, kerr.ErrorForCode(response.ErrorCode) // a partition without news is left out
	}
	c.renews = response.Version >= firstWithRenew
	got := &response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return nil, err
	}
	return c.acquired(got), nil
}

// acquired returns those records of an answer that are locked for the session, and notes the gaps between them.
func (c *shareSession) acquired(got *kmsg.ShareFetchResponseTopicPartition) (records []histories.Record) {
	all := c.share.decode(kmsg.FetchResponseTopicPartition{RecordBatches: got.Records}, new(api.Offset)).Records
	for _, locked := range got.AcquiredRecords {
		next := locked.FirstOffset
		for _, r := range all {
			if offset := int64(r.Offset); r.Corrupt || locked.FirstOffset <= offset && offset <= locked.LastOffset {
				c.noteGap(next, offset-1)
				r.Deliveries = locked.DeliveryCount
				records, next = append(records, r), offset+1
				if r.Deliveries == c.run.deliveryLimit {
					c.share.finish(r.Offset)
				}
			}
		}
		c.noteGap(next, locked.LastOffset)
	}
	return records
}

func (c *shareSession) noteGap(first, last int64) {
	if first <= last {
		c.gaps = append(c.gaps, ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{0}})
	}
}

func (c *shareSession) acknowledge(records []histories.Record, decide func(histories.Record) histories.Ack) error {
	call, batches := c.share.call(histories.Acknowledge), c.gaps
	q := &kmsg.ShareAcknowledgeRequest{GroupID: &c.run.shareGroup, MemberID: &c.id, ShareSessionEpoch: c.epoch}
	for _, r := range records {
		ack := decide(r)
		call.Offsets, q.IsRenewAck = append(call.Offsets, histories.GroupOffset{Offset: r.Offset, Ack: ack}), q.IsRenewAck || ack == histories.Renew
		batches = append(batches, ackBatch{FirstOffset: int64(r.Offset), LastOffset: int64(r.Offset), AcknowledgeTypes: []int8{int8(ack)}})
	}
	if len(batches) == 0 {
		return nil
	}
	slices.SortFunc(batches, func(a, b ackBatch) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	q.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: *c.share.id.Load(), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: c.share.number, AcknowledgementBatches: batches}},
	}}
	_, err := c.operate(call, func() ([]histories.Record, error) {
		for _, o := range call.Offsets {
			if o.Ack == histories.Accept || o.Ack == histories.Reject {
				c.share.finish(o.Offset)
			}
		}
		return nil, c.send(q)
	})
	return err
}

func (c *shareSession) send(q *kmsg.ShareAcknowledgeRequest) error {
	c.epoch, c.gaps = c.epoch+1, nil
	response, err := q.RequestWith(c.run.alive, c.client.Broker(int(c.broker)))
	if err != nil {
		return err
	}
	if response.ErrorCode != 0 || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return cmp.Or(kerr.ErrorForCode(response.ErrorCode), errNoAnswer)
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}
