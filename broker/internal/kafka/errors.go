package kafka

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Kafka's error codes.
const (
	codeUnknownServerError                 int16 = -1
	codeNone                               int16 = 0
	codeOffsetOutOfRange                   int16 = 1
	codeCorruptMessage                     int16 = 2
	codeUnknownTopicOrPartition            int16 = 3
	codeLeaderNotAvailable                 int16 = 5
	codeNotLeaderOrFollower                int16 = 6
	codeRequestTimedOut                    int16 = 7
	codeReplicaNotAvailable                int16 = 9
	codeMessageTooLarge                    int16 = 10
	codeOffsetMetadataTooLarge             int16 = 12
	codeCoordinatorLoadInProgress          int16 = 14
	codeCoordinatorNotAvailable            int16 = 15
	codeNotCoordinator                     int16 = 16
	codeInvalidTopic                       int16 = 17
	codeNotEnoughReplicas                  int16 = 19
	codeInvalidRequiredAcks                int16 = 21
	codeIllegalGeneration                  int16 = 22
	codeInconsistentGroupProtocol          int16 = 23
	codeInvalidGroupID                     int16 = 24
	codeUnknownMemberID                    int16 = 25
	codeInvalidSessionTimeout              int16 = 26
	codeRebalanceInProgress                int16 = 27
	codeInvalidCommitOffsetSize            int16 = 28
	codeTopicAuthorizationFailed           int16 = 29
	codeGroupAuthorizationFailed           int16 = 30
	codeClusterAuthorizationFailed         int16 = 31
	codeInvalidTimestamp                   int16 = 32
	codeUnsupportedSASLMechanism           int16 = 33
	codeIllegalSASLState                   int16 = 34
	codeUnsupportedVersion                 int16 = 35
	codeTopicAlreadyExists                 int16 = 36
	codeInvalidPartitions                  int16 = 37
	codeInvalidReplicationFactor           int16 = 38
	codeInvalidReplicaAssignment           int16 = 39
	codeInvalidConfig                      int16 = 40
	codeNotController                      int16 = 41
	codeInvalidRequest                     int16 = 42
	codePolicyViolation                    int16 = 44
	codeOutOfOrderSequenceNumber           int16 = 45
	codeInvalidProducerEpoch               int16 = 47
	codeInvalidTxnState                    int16 = 48
	codeInvalidProducerIDMapping           int16 = 49
	codeInvalidTransactionTimeout          int16 = 50
	codeTransactionalIDAuthorizationFailed int16 = 53
	codeSecurityDisabled                   int16 = 54
	codeOperationNotAttempted              int16 = 55
	codeStorageError                       int16 = 56
	codeLogDirNotFound                     int16 = 57
	codeSASLAuthenticationFailed           int16 = 58
	codeUnknownProducerID                  int16 = 59
	codeReassignmentInProgress             int16 = 60
	codeDelegationTokenAuthDisabled        int16 = 61
	codeDelegationTokenRequestNotAllowed   int16 = 64
	codeNonEmptyGroup                      int16 = 68
	codeGroupIDNotFound                    int16 = 69
	codeFetchSessionIDNotFound             int16 = 70
	codeInvalidFetchSessionEpoch           int16 = 71
	codeFencedLeaderEpoch                  int16 = 74
	codeUnknownLeaderEpoch                 int16 = 75
	codeUnsupportedCompressionType         int16 = 76
	codeMemberIDRequired                   int16 = 79
	codePreferredLeaderNotAvailable        int16 = 80
	codeGroupMaxSizeReached                int16 = 81
	codeFencedInstanceID                   int16 = 82
	codeEligibleLeadersNotAvailable        int16 = 83
	codeElectionNotNeeded                  int16 = 84
	codeNoReassignmentInProgress           int16 = 85
	codeGroupSubscribedToTopic             int16 = 86
	codeInvalidRecord                      int16 = 87
	codeUnstableOffsetCommit               int16 = 88
	codeProducerFenced                     int16 = 90
	codeResourceNotFound                   int16 = 91
	codeDuplicateResource                  int16 = 92
	codeUnacceptableCredential             int16 = 93
	codeUnknownTopicID                     int16 = 100
	codeTransactionalIDNotFound            int16 = 105
	codeFetchSessionTopicIDError           int16 = 106
	codeFencedMemberEpoch                  int16 = 110
	codeUnreleasedInstanceID               int16 = 111
	codeUnsupportedAssignor                int16 = 112
	codeStaleMemberEpoch                   int16 = 113
	codeMismatchedEndpointType             int16 = 114
	codeUnsupportedEndpointType            int16 = 115
	codeTransactionAbortable               int16 = 120
	codeInvalidRecordState                 int16 = 121
	codeShareSessionNotFound               int16 = 122
	codeInvalidShareSessionEpoch           int16 = 123
	codeInvalidRegularExpression           int16 = 128
	codeRebootstrapRequired                int16 = 129
	codeShareSessionLimitReached           int16 = 133
)

// codes has the errors that mean the same in every request.
var codes = map[api.Code]int16{
	api.Code_OK:                           codeNone,
	api.Code_NOT_ENOUGH_REPLICAS:          codeNotEnoughReplicas,
	api.Code_STORAGE_FULL:                 codeStorageError,
	api.Code_LOG_DAMAGED:                  codeStorageError,
	api.Code_MOVE_IN_PROGRESS:             codeReassignmentInProgress,
	api.Code_UNKNOWN_TOPIC_OR_PARTITION:   codeUnknownTopicOrPartition,
	api.Code_TOPIC_ALREADY_EXISTS:         codeTopicAlreadyExists,
	api.Code_INVALID_TOPIC_NAME:           codeInvalidTopic,
	api.Code_INVALID_PARTITIONS:           codeInvalidPartitions,
	api.Code_INVALID_REPLICATION_FACTOR:   codeInvalidReplicationFactor,
	api.Code_INVALID_REPLICA_ASSIGNMENT:   codeInvalidReplicaAssignment,
	api.Code_NO_LIVE_MAJORITY:             codeInvalidReplicaAssignment,
	api.Code_NO_REASSIGNMENT_IN_PROGRESS:  codeNoReassignmentInProgress,
	api.Code_INVALID_CONFIG:               codeInvalidConfig,
	api.Code_INVALID_REQUEST:              codeInvalidRequest,
	api.Code_INVALID_RECORD:               codeInvalidRecord,
	api.Code_INVALID_RECORD_STATE:         codeInvalidRecordState,
	api.Code_INVALID_TIMESTAMP:            codeInvalidTimestamp,
	api.Code_CORRUPT_BATCH:                codeCorruptMessage,
	api.Code_BATCH_TOO_LARGE:              codeMessageTooLarge,
	api.Code_UNSUPPORTED_COMPRESSION:      codeUnsupportedCompressionType,
	api.Code_OFFSET_OUT_OF_RANGE:          codeOffsetOutOfRange,
	api.Code_OUT_OF_ORDER_SEQUENCE:        codeOutOfOrderSequenceNumber,
	api.Code_DUPLICATE_SEQUENCE:           codeOutOfOrderSequenceNumber,
	api.Code_UNKNOWN_PRODUCER:             codeUnknownProducerID,
	api.Code_PRODUCER_FENCED:              codeInvalidProducerEpoch,
	api.Code_UNKNOWN_MEMBER:               codeUnknownMemberID,
	api.Code_UNKNOWN_GROUP:                codeGroupIDNotFound,
	api.Code_GROUP_NOT_EMPTY:              codeNonEmptyGroup,
	api.Code_FENCED_INSTANCE:              codeFencedInstanceID,
	api.Code_GROUPS_FULL:                  codeGroupMaxSizeReached,
	api.Code_MEMBER_FENCED:                codeStaleMemberEpoch,
	api.Code_ILLEGAL_GENERATION:           codeIllegalGeneration,
	api.Code_REBALANCE_IN_PROGRESS:        codeRebalanceInProgress,
	api.Code_INCONSISTENT_PROTOCOL:        codeInconsistentGroupProtocol,
	api.Code_MEMBER_ID_REQUIRED:           codeMemberIDRequired,
	api.Code_INVALID_SESSION_TIMEOUT:      codeInvalidSessionTimeout,
	api.Code_UNRELEASED_INSTANCE:          codeUnreleasedInstanceID,
	api.Code_SASL_AUTHENTICATION_FAILED:   codeSASLAuthenticationFailed,
	api.Code_TOPIC_AUTHORIZATION_FAILED:   codeTopicAuthorizationFailed,
	api.Code_GROUP_AUTHORIZATION_FAILED:   codeGroupAuthorizationFailed,
	api.Code_CLUSTER_AUTHORIZATION_FAILED: codeClusterAuthorizationFailed,
	api.Code_UNKNOWN_USER:                 codeResourceNotFound,

	api.Code_TRANSACTIONAL_ID_AUTHORIZATION_FAILED: codeTransactionalIDAuthorizationFailed,
	api.Code_UNKNOWN_TRANSACTIONAL_ID:              codeInvalidProducerIDMapping,
	api.Code_INVALID_TRANSACTION_TIMEOUT:           codeInvalidTransactionTimeout,
	api.Code_INVALID_TRANSACTION_STATE:             codeInvalidTxnState,
	api.Code_TRANSACTION_ABORTED:                   codeInvalidProducerEpoch,
	api.Code_TRANSACTIONS_FULL:                     codePolicyViolation,
	api.Code_RESTORE_CONFLICT:                      codeInvalidRequest,
}

// errorCode translates an error of the node, which may be nil.
func errorCode(e *api.Error) int16 { return errorCodeOr(e, codeRequestTimedOut) }

// errorCodeOr is errorCode with the code for transient errors, such as a change of leaders. Clients
// retry only the codes that they expect of a request, so it depends on the request.
func errorCodeOr(e *api.Error, transient int16) int16 {
	if e == errCutOff {
		return codeNotController
	}
	if code, ok := codes[e.GetCode()]; ok {
		return code
	}
	if e.GetCode().Retriable() {
		return transient
	}
	return codeUnknownServerError
}

// maxMessageBytes limits the message of an error, which may quote the request.
const maxMessageBytes = 2048

// errorMessage returns the message of an error, or nil if there is no error.
func errorMessage(e *api.Error) *string {
	if e == nil {
		return nil
	}
	kept := strings.Clone(e.Message[:min(len(e.Message), maxMessageBytes)]) // a substring would keep the whole text alive
	return new(strings.ToValidUTF8(kept, ""))
}
