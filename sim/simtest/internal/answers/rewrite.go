package answers

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// isWithheld reports whether a Tap keeps the request from the node. A request that only reads need not be
// withheld, and the node's answer then has the partitions to which the error belongs.
func (r Row) isWithheld() bool {
	switch r.Request {
	case kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.FindCoordinator, kmsg.OffsetFetch:
		return r.Error == unknownSession
	}
	return r.Effect == Refused && r.Native == 0
}

// fits reports whether a request meets the row's condition.
func (r Row) fits(request kmsg.Request) bool {
	const earliest = -2
	switch q := request.(type) {
	case *kmsg.ProduceRequest:
		return r.When != AllAcks || q.Acks == -1
	case *kmsg.InitProducerIDRequest:
		return r.When != Transactional || q.TransactionalID != nil
	case *kmsg.FetchRequest:
		if r.When != WithEpoch {
			return r.When != InSession || q.SessionEpoch > 0
		}
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				if p.CurrentLeaderEpoch < 0 {
					return false
				}
			}
		}
		return len(q.Topics) > 0
	case *kmsg.ListOffsetsRequest:
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				if r.When == WithEpoch && p.CurrentLeaderEpoch < 0 || r.When == NotEarliest && p.Timestamp == earliest {
					return false
				}
			}
		}
	}
	return true
}

// codeFor returns the code that a client gets in a version of the request. Kafka gives an older error to
// a client that cannot know the newer one.
func (r Row) codeFor(version int16) int16 {
	const unknownTopicID = 100
	switch {
	case r.Request == kmsg.Fetch && r.Error == storageError && version < 6:
		return notLeader.Code
	case r.Request == kmsg.Fetch && r.Error == unknownTopic && version >= 13:
		return unknownTopicID
	case r.Error == offsetUnavailable && version < 5:
		return noLeader.Code
	case r.Request == kmsg.TxnOffsetCommit && r.Error == loading && version < 2:
		return noCoordinator.Code
	}
	return r.Error.Code
}

// blank returns a response without an error that names the partitions of a withheld request.
func blank(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	switch q := request.(type) {
	case *kmsg.OffsetCommitRequest:
		a := response.(*kmsg.OffsetCommitResponse)
		for _, t := range q.Topics {
			topic := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition})
			}
			a.Topics = append(a.Topics, topic)
		}
	case *kmsg.TxnOffsetCommitRequest:
		a := response.(*kmsg.TxnOffsetCommitResponse)
		for _, t := range q.Topics {
			topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition})
			}
			a.Topics = append(a.Topics, topic)
		}
	case *kmsg.AddPartitionsToTxnRequest:
		a := response.(*kmsg.AddPartitionsToTxnResponse)
		for _, t := range q.Topics {
			topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p})
			}
			a.Topics = append(a.Topics, topic)
		}
	case *kmsg.JoinGroupRequest:
		response.(*kmsg.JoinGroupResponse).MemberID = q.MemberID
	}
	return response
}

// failure turns the successes of a response into an error. It leaves other errors as they are, because they
// may say that the request has had no effect, or that the client has been fenced.
type failure struct {
	code int16
	// changed: the response has had a success.
	changed bool
}

// set gives the error to one part of the response, and reports whether that part was a success.
func (f *failure) set(code *int16) bool {
	if *code != 0 {
		return false
	}
	*code = f.code
	f.changed = true
	return true
}

// fail gives the row's error to a response, and takes its results out. It reports whether it has changed anything.
func (r Row) fail(response kmsg.Response) bool {
	f := &failure{code: r.codeFor(response.GetVersion())}
	f.failTopics(response)
	f.failGroup(response)
	f.failTransaction(response)
	return f.changed
}

func (f *failure) failTopics(response kmsg.Response) {
	switch a := response.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range a.Topics {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; f.set(&p.ErrorCode) && f.code == notLeader.Code {
					p.BaseOffset = -1
				}
			}
		}
	case *kmsg.FetchResponse:
		f.failFetch(a)
	case *kmsg.ListOffsetsResponse:
		for _, t := range a.Topics {
			for i, p := range t.Partitions {
				if f.set(&p.ErrorCode) {
					t.Partitions[i] = kmsg.ListOffsetsResponseTopicPartition{
						Partition: p.Partition, ErrorCode: f.code, Timestamp: -1, Offset: -1, LeaderEpoch: -1,
					}
				}
			}
		}
	case *kmsg.MetadataResponse:
		for _, t := range a.Topics {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; f.set(&p.ErrorCode) {
					p.Leader = -1
				}
			}
		}
	}
}

func (f *failure) failFetch(a *kmsg.FetchResponse) {
	if f.code == unknownSession.Code {
		f.set(&a.ErrorCode)
		return
	}
	for _, t := range a.Topics {
		for i, p := range t.Partitions {
			if !f.set(&p.ErrorCode) {
				continue
			}
			failed := kmsg.NewFetchResponseTopicPartition()
			failed.Partition = p.Partition
			failed.ErrorCode = f.code
			failed.HighWatermark = -1
			failed.RecordBatches = []byte{}
			t.Partitions[i] = failed
		}
	}
}

func (f *failure) failGroup(response kmsg.Response) {
	switch a := response.(type) {
	case *kmsg.FindCoordinatorResponse:
		f.failLookup(a)
	case *kmsg.JoinGroupResponse:
		f.set(&a.ErrorCode)
	case *kmsg.SyncGroupResponse:
		f.set(&a.ErrorCode)
	case *kmsg.HeartbeatResponse:
		f.set(&a.ErrorCode)
	case *kmsg.LeaveGroupResponse:
		f.set(&a.ErrorCode)
	case *kmsg.ShareGroupHeartbeatResponse:
		f.set(&a.ErrorCode)
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if f.set(&a.ErrorCode) {
			*a = kmsg.ConsumerGroupHeartbeatResponse{Version: a.Version, ErrorCode: f.code}
		}
	case *kmsg.OffsetCommitResponse:
		for _, t := range a.Topics {
			for i := range t.Partitions {
				f.set(&t.Partitions[i].ErrorCode)
			}
		}
	case *kmsg.OffsetFetchResponse:
		f.failOffsets(a)
	}
}

func (f *failure) failLookup(a *kmsg.FindCoordinatorResponse) {
	const firstWithList = 4
	if a.Version < firstWithList && f.set(&a.ErrorCode) {
		*a = kmsg.FindCoordinatorResponse{Version: a.Version, ErrorCode: f.code, NodeID: -1, Port: -1}
	}
	for i, c := range a.Coordinators {
		if f.set(&c.ErrorCode) {
			a.Coordinators[i] = kmsg.FindCoordinatorResponseCoordinator{Key: c.Key, ErrorCode: f.code, NodeID: -1, Port: -1}
		}
	}
}

func (f *failure) failOffsets(a *kmsg.OffsetFetchResponse) {
	const firstWithError, firstWithGroups = 2, 8
	switch {
	case a.Version >= firstWithGroups:
		for i := range a.Groups {
			if g := &a.Groups[i]; f.set(&g.ErrorCode) {
				g.Topics = nil
			}
		}
	case a.Version < firstWithError:
		for _, t := range a.Topics {
			for i, p := range t.Partitions {
				if f.set(&p.ErrorCode) {
					t.Partitions[i] = kmsg.OffsetFetchResponseTopicPartition{
						Partition: p.Partition, ErrorCode: f.code, Offset: -1, Metadata: cmp.Or(p.Metadata, new("")),
					}
				}
			}
		}
	case f.set(&a.ErrorCode):
		a.Topics = nil
	}
}

func (f *failure) failTransaction(response kmsg.Response) {
	switch a := response.(type) {
	case *kmsg.InitProducerIDResponse:
		if f.set(&a.ErrorCode) {
			a.ProducerID = -1
			a.ProducerEpoch = -1
		}
	case *kmsg.AddPartitionsToTxnResponse:
		for _, t := range a.Topics {
			for i := range t.Partitions {
				f.set(&t.Partitions[i].ErrorCode)
			}
		}
	case *kmsg.AddOffsetsToTxnResponse:
		f.set(&a.ErrorCode)
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range a.Topics {
			for i := range t.Partitions {
				f.set(&t.Partitions[i].ErrorCode)
			}
		}
	case *kmsg.EndTxnResponse:
		if f.set(&a.ErrorCode) {
			a.ProducerID = -1
			a.ProducerEpoch = -1
		}
	}
}
