// Package answers lists the errors and delays with which Apache Kafka can answer each request, and gives them
// on a client's connection. It never decides when a fault strikes.
//
// The table has only answers that fit any state of the cluster. UNKNOWN_MEMBER_ID, for example, is true only of
// a member that its group has removed, so the faults that really remove a member give that error.
package answers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// Row is one way in which Kafka can answer a request.
type Row struct {
	Request kmsg.Key
	Effect  Effect
	// Error is the zero value if the answer is Delayed or Lost.
	Error Error
	// Native, unless it is OK, is the error with which a node refuses the request itself. The node's gateway
	// translates it into Error, and keeps its sessions in step. A Tap gives all other answers.
	Native api.Code
	// When is the condition under which Kafka gives the answer.
	When Condition
}

// Effect says what becomes of a request and its answer.
type Effect int

const (
	// Refused: the request has no effect, and gets an error.
	Refused Effect = iota + 1
	// Failed: the request takes effect, and still gets an error.
	Failed
	// Delayed: the request takes effect, and its answer comes late.
	Delayed
	// Lost: the request takes effect, and the connection breaks before the answer.
	Lost
)

// Error is an error of Kafka's protocol.
type Error struct {
	Name string
	Code int16
	// Lasts: its cause can last for a minute.
	Lasts bool
}

var (
	corruptMessage    = Error{"CORRUPT_MESSAGE", 2, false}
	unknownTopic      = Error{"UNKNOWN_TOPIC_OR_PARTITION", 3, false}
	noLeader          = Error{"LEADER_NOT_AVAILABLE", 5, false}
	notLeader         = Error{"NOT_LEADER_OR_FOLLOWER", 6, true}
	timedOut          = Error{"REQUEST_TIMED_OUT", 7, true}
	loading           = Error{"COORDINATOR_LOAD_IN_PROGRESS", 14, true}
	noCoordinator     = Error{"COORDINATOR_NOT_AVAILABLE", 15, true}
	notCoordinator    = Error{"NOT_COORDINATOR", 16, false}
	fewReplicas       = Error{"NOT_ENOUGH_REPLICAS", 19, true}
	fewReplicasAfter  = Error{"NOT_ENOUGH_REPLICAS_AFTER_APPEND", 20, false}
	rebalancing       = Error{"REBALANCE_IN_PROGRESS", 27, false}
	topicDenied       = Error{"TOPIC_AUTHORIZATION_FAILED", 29, true}
	concurrent        = Error{"CONCURRENT_TRANSACTIONS", 51, false}
	storageError      = Error{"KAFKA_STORAGE_ERROR", 56, true}
	unknownSession    = Error{"FETCH_SESSION_ID_NOT_FOUND", 70, false}
	unknownEpoch      = Error{"UNKNOWN_LEADER_EPOCH", 75, false}
	offsetUnavailable = Error{"OFFSET_NOT_AVAILABLE", 78, false}
)

// Condition is a property of a request. Its text is that of the manual.
type Condition string

// The conditions of rows.
const (
	Always        Condition = ""
	AllAcks       Condition = "with acks=all"
	InSession     Condition = "in a fetch session"
	WithEpoch     Condition = "with a leader epoch"
	NotEarliest   Condition = "unless for the earliest offset"
	Transactional Condition = "with a transactional id"
)

// errorRows has the rows with an error. Each request can also be Delayed and Lost.
var errorRows = []Row{
	{kmsg.Produce, Refused, topicDenied, api.Code_TOPIC_AUTHORIZATION_FAILED, Always},
	{kmsg.Produce, Refused, notLeader, api.Code_NOT_LEADER, Always},
	{kmsg.Produce, Refused, fewReplicas, api.Code_OVERLOADED, AllAcks},
	{kmsg.Produce, Refused, storageError, api.Code_STORAGE_FULL, Always},
	{kmsg.Produce, Refused, unknownTopic, api.Code_UNKNOWN_TOPIC_OR_PARTITION, Always},
	{kmsg.Produce, Refused, corruptMessage, api.Code_CORRUPT_BATCH, Always},
	// The leader has appended the batch, and something happens while it waits for its followers.
	{kmsg.Produce, Failed, timedOut, 0, AllAcks},
	{kmsg.Produce, Failed, fewReplicasAfter, 0, AllAcks},
	{kmsg.Produce, Failed, notLeader, 0, AllAcks},

	{kmsg.Fetch, Refused, notLeader, 0, Always},
	{kmsg.Fetch, Refused, storageError, 0, Always},
	{kmsg.Fetch, Refused, unknownTopic, 0, Always},
	{kmsg.Fetch, Refused, unknownEpoch, 0, WithEpoch},
	{kmsg.Fetch, Refused, unknownSession, 0, InSession},

	{kmsg.ListOffsets, Refused, notLeader, 0, Always},
	{kmsg.ListOffsets, Refused, storageError, 0, Always},
	{kmsg.ListOffsets, Refused, unknownTopic, 0, Always},
	{kmsg.ListOffsets, Refused, unknownEpoch, 0, WithEpoch},
	{kmsg.ListOffsets, Refused, offsetUnavailable, 0, NotEarliest},

	{kmsg.Metadata, Refused, noLeader, 0, Always},
	{kmsg.FindCoordinator, Refused, noCoordinator, 0, Always},

	{kmsg.JoinGroup, Refused, noCoordinator, 0, Always},
	{kmsg.JoinGroup, Refused, notCoordinator, 0, Always},
	{kmsg.JoinGroup, Refused, loading, 0, Always},
	// A coordinator that is loading answers a SyncGroup with REBALANCE_IN_PROGRESS, and a Heartbeat with success.
	{kmsg.SyncGroup, Refused, noCoordinator, 0, Always},
	{kmsg.SyncGroup, Refused, notCoordinator, 0, Always},
	{kmsg.SyncGroup, Refused, rebalancing, 0, Always},
	{kmsg.Heartbeat, Refused, noCoordinator, 0, Always},
	{kmsg.Heartbeat, Refused, notCoordinator, 0, Always},
	{kmsg.LeaveGroup, Refused, noCoordinator, 0, Always},
	{kmsg.LeaveGroup, Refused, notCoordinator, 0, Always},
	{kmsg.LeaveGroup, Refused, loading, 0, Always},

	// A coordinator whose write times out, or that is deposed meanwhile, cannot tell whether the write survives.
	{kmsg.ConsumerGroupHeartbeat, Refused, noCoordinator, 0, Always},
	{kmsg.ConsumerGroupHeartbeat, Refused, notCoordinator, 0, Always},
	{kmsg.ConsumerGroupHeartbeat, Refused, loading, 0, Always},
	{kmsg.ConsumerGroupHeartbeat, Failed, noCoordinator, 0, Always},
	{kmsg.OffsetCommit, Refused, noCoordinator, api.Code_OVERLOADED, Always},
	{kmsg.OffsetCommit, Refused, notCoordinator, 0, Always},
	{kmsg.OffsetCommit, Refused, loading, 0, Always},
	{kmsg.OffsetCommit, Failed, noCoordinator, 0, Always},
	{kmsg.OffsetCommit, Failed, notCoordinator, 0, Always},
	{kmsg.OffsetCommit, Failed, timedOut, 0, Always},
	{kmsg.OffsetFetch, Refused, noCoordinator, 0, Always},
	{kmsg.OffsetFetch, Refused, notCoordinator, 0, Always},
	{kmsg.OffsetFetch, Refused, loading, 0, Always},

	// A broker that has no block of producer ids left says so with COORDINATOR_LOAD_IN_PROGRESS.
	{kmsg.InitProducerID, Refused, loading, 0, Always},
	{kmsg.InitProducerID, Refused, noCoordinator, 0, Transactional},
	{kmsg.InitProducerID, Refused, notCoordinator, 0, Transactional},
	{kmsg.InitProducerID, Refused, concurrent, 0, Transactional},
	{kmsg.InitProducerID, Failed, noCoordinator, 0, Transactional},
	{kmsg.AddPartitionsToTxn, Refused, noCoordinator, 0, Always},
	{kmsg.AddPartitionsToTxn, Refused, notCoordinator, 0, Always},
	{kmsg.AddPartitionsToTxn, Refused, loading, 0, Always},
	{kmsg.AddPartitionsToTxn, Refused, concurrent, 0, Always},
	{kmsg.AddPartitionsToTxn, Failed, noCoordinator, 0, Always},
	{kmsg.AddOffsetsToTxn, Refused, noCoordinator, 0, Always},
	{kmsg.AddOffsetsToTxn, Refused, notCoordinator, 0, Always},
	{kmsg.AddOffsetsToTxn, Refused, loading, 0, Always},
	{kmsg.AddOffsetsToTxn, Refused, concurrent, 0, Always},
	{kmsg.AddOffsetsToTxn, Failed, noCoordinator, 0, Always},
	{kmsg.TxnOffsetCommit, Refused, noCoordinator, api.Code_OVERLOADED, Always},
	{kmsg.TxnOffsetCommit, Refused, notCoordinator, 0, Always},
	{kmsg.TxnOffsetCommit, Refused, loading, 0, Always},
	{kmsg.TxnOffsetCommit, Failed, noCoordinator, 0, Always},
	{kmsg.EndTxn, Refused, noCoordinator, api.Code_OVERLOADED, Always},
	{kmsg.EndTxn, Refused, notCoordinator, 0, Always},
	{kmsg.EndTxn, Refused, loading, 0, Always},
	{kmsg.EndTxn, Refused, concurrent, 0, Always},
	{kmsg.EndTxn, Failed, noCoordinator, 0, Always},
	{kmsg.EndTxn, Failed, notCoordinator, 0, Always},

	{kmsg.ShareGroupHeartbeat, Refused, noCoordinator, 0, Always},
	{kmsg.ShareGroupHeartbeat, Refused, notCoordinator, 0, Always},
	{kmsg.ShareGroupHeartbeat, Refused, loading, 0, Always},
	{kmsg.ShareFetch, Refused, notLeader, api.Code_NOT_LEADER, Always},
	{kmsg.ShareAcknowledge, Refused, timedOut, api.Code_OVERLOADED, Always},
	{kmsg.ShareAcknowledge, Refused, notLeader, api.Code_NOT_LEADER, Always},
}

// Requests returns the requests of the table, in its order.
func Requests() (keys []kmsg.Key) {
	for _, r := range errorRows {
		keys = append(keys, r.Request)
	}
	return slices.Compact(keys)
}

// Of returns the rows of a request.
func Of(request kmsg.Key) (rows []Row) {
	for _, r := range errorRows {
		if r.Request == request {
			rows = append(rows, r)
		}
	}
	return append(rows, Row{Request: request, Effect: Delayed}, Row{Request: request, Effect: Lost})
}

// Name returns the name that Kafka's documentation has for a request.
func Name(request kmsg.Key) string {
	if request == kmsg.InitProducerID {
		return "InitProducerId"
	}
	return request.Name()
}

// Denial returns the one refusal that clients do not retry: that of a produce while an ACL is missing.
func Denial() Row { return errorRows[0] }
