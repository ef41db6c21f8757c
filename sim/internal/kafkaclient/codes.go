package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// code is an error code of Kafka's protocol. The list is independent of the gateway's, which is
// under test.
type code int16

const (
	none                      code = 0
	offsetOutOfRange          code = 1
	unknownTopicOrPartition   code = 3
	leaderNotAvailable        code = 5
	notLeaderOrFollower       code = 6
	requestTimedOut           code = 7
	messageTooLarge           code = 10
	offsetMetadataTooLarge    code = 12
	networkException          code = 13 // also stands for a connection that ended before the answer
	coordinatorLoadInProgress code = 14
	coordinatorNotAvailable   code = 15
	notCoordinator            code = 16
	notEnoughReplicas         code = 19
	notEnoughAfterAppend      code = 20
	illegalGeneration         code = 22
	inconsistentGroupProtocol code = 23
	unknownMemberID           code = 25
	rebalanceInProgress       code = 27
	invalidTimestamp          code = 32
	invalidReplicationFactor  code = 38
	notController             code = 41
	invalidRequest            code = 42
	policyViolation           code = 44
	outOfOrderSequence        code = 45
	invalidProducerEpoch      code = 47
	invalidTxnState           code = 48
	invalidProducerIDMapping  code = 49
	concurrentTransactions    code = 51
	operationNotAttempted     code = 55
	kafkaStorageError         code = 56
	unknownProducerID         code = 59
	nonEmptyGroup             code = 68
	groupIDNotFound           code = 69
	fetchSessionIDNotFound    code = 70
	fencedLeaderEpoch         code = 74
	unknownLeaderEpoch        code = 75
	offsetNotAvailable        code = 78
	memberIDRequired          code = 79
	preferredNotAvailable     code = 80
	groupMaxSizeReached       code = 81
	fencedInstanceID          code = 82
	electionNotNeeded         code = 84
	groupSubscribedToTopic    code = 86
	invalidRecord             code = 87
	unstableOffsetCommit      code = 88
	producerFenced            code = 90
	transactionalIDNotFound   code = 105
	fencedMemberEpoch         code = 110
	unreleasedInstanceID      code = 111
	staleMemberEpoch          code = 113
	transactionAbortable      code = 120
	invalidRecordState        code = 121
)

// The errors after which real clients try a request again. Any other error reaches the application,
// unless the client has a rule for it.
var (
	leaderErrors = []code{
		networkException, unknownTopicOrPartition, leaderNotAvailable, notLeaderOrFollower, requestTimedOut,
		notEnoughReplicas, notEnoughAfterAppend, kafkaStorageError, fencedLeaderEpoch, unknownLeaderEpoch, offsetNotAvailable,
	}
	coordinatorErrors = []code{networkException, coordinatorLoadInProgress, coordinatorNotAvailable, notCoordinator}
)

// The errors that a member has to reckon with.
var (
	memberErrors = []code{unknownMemberID, illegalGeneration, fencedInstanceID, fencedMemberEpoch}
	commitErrors = slices.Concat(coordinatorErrors, memberErrors, []code{rebalanceInProgress, staleMemberEpoch, requestTimedOut, unknownTopicOrPartition})
)

// transactionErrors say that a transaction is over, or that it can only be aborted.
var transactionErrors = []code{invalidProducerEpoch, invalidTxnState, invalidProducerIDMapping, producerFenced, transactionAbortable}

// furtherErrors are those that a request of a transaction may get besides.
var furtherErrors = map[kmsg.Key][]code{kmsg.AddPartitionsToTxn: {unknownTopicOrPartition}, kmsg.TxnOffsetCommit: commitErrors}

// recorded returns the code that the history has for an error. NOT_LEADER_OR_FOLLOWER and its like need
// not mean that nothing was written.
func (c code) recorded() api.Code {
	switch c {
	case offsetOutOfRange:
		return api.Code_OFFSET_OUT_OF_RANGE
	case messageTooLarge:
		return api.Code_BATCH_TOO_LARGE
	case invalidTimestamp, invalidRecord, policyViolation:
		return api.Code_INVALID_REQUEST
	case illegalGeneration, staleMemberEpoch, rebalanceInProgress:
		return api.Code_MEMBER_FENCED
	case unknownMemberID:
		return api.Code_UNKNOWN_MEMBER
	case fencedInstanceID:
		return api.Code_FENCED_INSTANCE
	case invalidProducerEpoch, producerFenced:
		return api.Code_PRODUCER_FENCED
	case invalidTxnState, transactionAbortable:
		return api.Code_INVALID_TRANSACTION_STATE
	case invalidProducerIDMapping:
		return api.Code_UNKNOWN_TRANSACTIONAL_ID
	case networkException:
		return api.Code_DISCONNECTED
	case notLeaderOrFollower, notCoordinator:
		return api.Code_LEADERSHIP_LOST
	}
	return api.Code_TIMED_OUT
}

// expect notes an error, and fails the run unless it is among those allowed.
func (p *process) expect(key kmsg.Key, c code, allowed []code) {
	p.lastError = fmt.Sprintf("error code %d for %s", c, key.Name())
	if !slices.Contains(allowed, c) && !p.Run.Plan.Unrestricted {
		p.fail(WrongAnswer, oracle.About(oracle.Clients), "%s v%d is answered with error code %d, for which the client has given no cause; it would retry after %v",
			key.Name(), p.versions[key], c, allowed)
	}
}
