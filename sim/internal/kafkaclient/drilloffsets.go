package kafkaclient

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// nowhere is a partition that does not exist.
var nowhere = place{Topic: "nowhere"}

// withoutMembers returns the steps of a consumer that assigns its partitions itself, and of its operator.
func (d *drill) withoutMembers() (steps []func()) {
	outsider := &identity{generation: -1}
	steps = append(steps, d.commit(outsider, none))
	for range d.random.Between(1, 3) {
		steps = append(steps, pick(d.random, [][]func(){
			{d.commitTwice(outsider)}, {d.deleteOffsets(nil)}, d.transaction(),
		})...)
		steps = append(steps, d.checkOffsets)
	}
	return steps
}

// some draws from one to four partitions, of any topics and in any order.
func (d *drill) some() []place {
	all := slices.Clone(d.partitions)
	d.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:d.random.Between(1, int64(min(len(all), 4)))]
}

// drawOffsets draws from few values, so that some commits change only the metadata or the epoch.
func (d *drill) drawOffsets() []position {
	return mapped(d.some(), func(p place) position {
		return position{p, api.Offset(d.random.Below(4)), int32(d.random.Between(-1, 2)), pick(d.random, []string{"", "a", "bb"})}
	})
}

// commit commits some offsets as a member, and expects one of the codes.
func (d *drill) commit(who *identity, want ...code) func() {
	return func() { d.sendCommit(who, want, d.next) }
}

// commitTwice does not wait for the first answer, like commitAsync. The second commit must win.
func (d *drill) commitTwice(who *identity) func() {
	return func() {
		d.sendCommit(who, []code{none}, func() {})
		d.sendCommit(who, []code{none}, d.next)
	}
}

// sendCommit sometimes begins with an invalid offset, which must not affect the others.
func (d *drill) sendCommit(who *identity, want []code, done func()) {
	const maxMetadata = 4096
	list, first := d.drawOffsets(), want
	switch draw := d.random.Below(8); {
	case draw == 0:
		list, first = slices.Insert(list, 0, position{partition: nowhere}), []code{unknownTopicOrPartition}
	case draw == 1 && len(list) > 1:
		list[0].metadata, first = strings.Repeat("m", maxMetadata+1), []code{offsetMetadataTooLarge}
	}
	q := &kmsg.OffsetCommitRequest{Group: d.name, MemberID: who.id, Generation: who.generation, RetentionTimeMillis: -1, Topics: commitTopics(list)}
	once(d, q, func(c *conn, a *kmsg.OffsetCommitResponse) {
		for i, e := range commitCodes(c, list, a) {
			if !d.gets(q, int16(e), first...) {
				return
			}
			if first = want; q.Version < 6 {
				list[i].epoch = -1
			}
			if e == none {
				d.offsets[list[i].partition] = list[i]
			}
		}
		done()
	})
}

// checkOffsets reads the offsets of named partitions or of all, perhaps behind those of another group.
func (d *drill) checkOffsets() {
	asked := append([]place{nowhere}, d.partitions...)[min(1, d.random.Below(4)):]
	q := d.offsetFetch(asked)
	if d.versions[kmsg.OffsetFetch] >= 2 && d.random.Chance(1, 2) {
		asked, q = slices.SortedFunc(maps.Keys(d.offsets), comparePlaces), d.offsetFetch(nil)
	}
	if d.random.Chance(1, 2) {
		q.Groups = slices.Insert(q.Groups, 0, kmsg.OffsetFetchRequestGroup{Group: plan.KafkaGroupName, MemberEpoch: -1})
	}
	d.readOffsets(q, asked, func(got []position, _ code) {
		want := mapped(asked, func(p place) position {
			stored := cmp.Or(d.offsets[p], position{partition: p, offset: histories.NoOffset, epoch: -1})
			if q.Version < 5 {
				stored.epoch = -1
			}
			return stored
		})
		d.compare(q, fmt.Sprint(got), fmt.Sprint(want))
	})
}

// deleteOffsets expects that the offsets of the subscribed topics stay.
func (d *drill) deleteOffsets(subscribed []string) func() {
	return func() {
		asked := d.some()
		q := &kmsg.OffsetDeleteRequest{Group: d.name}
		q.Topics = nest(asked, func(name string, list []kmsg.OffsetDeleteRequestTopicPartition) kmsg.OffsetDeleteRequestTopic {
			return kmsg.OffsetDeleteRequestTopic{Topic: name, Partitions: list}
		}, func(_ int, number int32) kmsg.OffsetDeleteRequestTopicPartition {
			return kmsg.OffsetDeleteRequestTopicPartition{Partition: number}
		})
		once(d, q, func(c *conn, a *kmsg.OffsetDeleteResponse) {
			if !d.gets(q, a.ErrorCode, none) {
				return
			}
			entries := match(c, asked, a.Topics,
				func(t kmsg.OffsetDeleteResponseTopic) (string, []kmsg.OffsetDeleteResponseTopicPartition) {
					return t.Topic, t.Partitions
				},
				func(p kmsg.OffsetDeleteResponseTopicPartition) int32 { return p.Partition })
			for i, p := range asked {
				if slices.Contains(subscribed, p.Topic) {
					d.gets(q, entries[i].ErrorCode, groupSubscribedToTopic)
				} else if d.gets(q, entries[i].ErrorCode, none) {
					delete(d.offsets, p)
				}
			}
			d.next()
		})
	}
}

// transaction returns the steps that stage offsets of several topics twice, and then commit or abort.
// The transactional id is the group's name, so both have the same coordinator.
func (d *drill) transaction() []func() {
	if d.Run.Plan.Config.Older {
		return nil
	}
	var staged []position
	var producer *kmsg.InitProducerIDResponse
	begin := func() {
		q := &kmsg.InitProducerIDRequest{TransactionalID: &d.name, TransactionTimeoutMillis: int32(patience / env.Millisecond), ProducerID: -1, ProducerEpoch: -1}
		d.setDeadline()
		d.transacts = true
		once(d, q, func(_ *conn, a *kmsg.InitProducerIDResponse) { producer = a; d.expects(q, a.ErrorCode, none) })
	}
	stage := func() {
		list := d.drawOffsets()
		staged = append(staged, list...)
		q := &kmsg.TxnOffsetCommitRequest{
			TransactionalID: d.name, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Group: d.name, Generation: -1, Topics: stageTopics(list),
		}
		once(d, q, func(c *conn, a *kmsg.TxnOffsetCommitResponse) {
			d.expects(q, int16(cmp.Or(stageCodes(c, list, a)...)), none)
		})
	}
	describe := func() {
		q := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{d.name}}
		once(d, q, func(c *conn, a *kmsg.DescribeTransactionsResponse) {
			if t := only(c, a.TransactionStates); d.gets(q, t.ErrorCode, none) {
				d.compare(q, words(t.State, t.ProducerID, t.ProducerEpoch, t.TimeoutMillis), words("Ongoing", producer.ProducerID, producer.ProducerEpoch, int32(patience/env.Millisecond)))
			}
		})
	}
	end := func() {
		q := &kmsg.EndTxnRequest{TransactionalID: d.name, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Commit: d.random.Chance(2, 3)}
		for i := 0; q.Commit && i < len(staged); i++ {
			d.offsets[staged[i].partition] = staged[i]
		}
		once(d, q, func(_ *conn, a *kmsg.EndTxnResponse) {
			d.expects(q, a.ErrorCode, none)
			d.deadline, d.transacts = 0, false
		})
	}
	return []func(){begin, stage, stage, pick(d.random, []func(){describe, d.checkOffsets}), func() { d.checkStability(staged) }, end}
}

// checkStability expects that exactly the staged partitions are withheld from a reader of stable offsets.
func (d *drill) checkStability(staged []position) {
	asked := d.some()[:1]
	q := d.offsetFetch(asked)
	q.RequireStable = true
	d.readOffsets(q, asked, func(_ []position, e code) {
		want := none
		if q.Version >= 7 && slices.Contains(mapped(staged, position.where), asked[0]) {
			want = unstableOffsetCommit
		}
		d.expects(q, int16(e), want)
	})
}
