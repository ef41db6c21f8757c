package client

import "github.com/reprise-mq/reprise/broker/api"

// Code says why an operation failed. Its method Retriable reports whether the request may succeed
// later. Its method Definite reports whether the request was certainly not carried out.
type Code = api.Code

// The codes of errors. The manual says what each means, on the page Errors.
const (
	CodeOK Code = api.Code_OK

	CodeNotLeader                  Code = api.Code_NOT_LEADER
	CodeOverloaded                 Code = api.Code_OVERLOADED
	CodeNotReady                   Code = api.Code_NOT_READY
	CodeShuttingDown               Code = api.Code_SHUTTING_DOWN
	CodeMetaUnavailable            Code = api.Code_META_UNAVAILABLE
	CodeStorageFull                Code = api.Code_STORAGE_FULL
	CodeNotEnoughReplicas          Code = api.Code_NOT_ENOUGH_REPLICAS
	CodeLogDamaged                 Code = api.Code_LOG_DAMAGED
	CodeMoveInProgress             Code = api.Code_MOVE_IN_PROGRESS
	CodeLeadershipLost             Code = api.Code_LEADERSHIP_LOST
	CodeTimedOut                   Code = api.Code_TIMED_OUT
	CodeDisconnected               Code = api.Code_DISCONNECTED
	CodeUnknownTopicOrPartition    Code = api.Code_UNKNOWN_TOPIC_OR_PARTITION
	CodeTopicAlreadyExists         Code = api.Code_TOPIC_ALREADY_EXISTS
	CodeInvalidTopicName           Code = api.Code_INVALID_TOPIC_NAME
	CodeInvalidPartitions          Code = api.Code_INVALID_PARTITIONS
	CodeInvalidReplicationFactor   Code = api.Code_INVALID_REPLICATION_FACTOR
	CodeInvalidConfig              Code = api.Code_INVALID_CONFIG
	CodeInvalidReplicaAssignment   Code = api.Code_INVALID_REPLICA_ASSIGNMENT
	CodeNoReassignmentInProgress   Code = api.Code_NO_REASSIGNMENT_IN_PROGRESS
	CodeInvalidRequest             Code = api.Code_INVALID_REQUEST
	CodeCorruptBatch               Code = api.Code_CORRUPT_BATCH
	CodeBatchTooLarge              Code = api.Code_BATCH_TOO_LARGE
	CodeUnsupportedCompression     Code = api.Code_UNSUPPORTED_COMPRESSION
	CodeInvalidRecord              Code = api.Code_INVALID_RECORD
	CodeInvalidTimestamp           Code = api.Code_INVALID_TIMESTAMP
	CodeOffsetOutOfRange           Code = api.Code_OFFSET_OUT_OF_RANGE
	CodeOutOfOrderSequence         Code = api.Code_OUT_OF_ORDER_SEQUENCE
	CodeUnknownProducer            Code = api.Code_UNKNOWN_PRODUCER
	CodeProducerFenced             Code = api.Code_PRODUCER_FENCED
	CodeUnknownNode                Code = api.Code_UNKNOWN_NODE
	CodeNodeHasReplicas            Code = api.Code_NODE_HAS_REPLICAS
	CodeNodeIsReplica              Code = api.Code_NODE_IS_REPLICA
	CodeWrongCluster               Code = api.Code_WRONG_CLUSTER
	CodeSegmentGone                Code = api.Code_SEGMENT_GONE
	CodeUnknownMember              Code = api.Code_UNKNOWN_MEMBER
	CodeMemberFenced               Code = api.Code_MEMBER_FENCED
	CodeUnknownGroup               Code = api.Code_UNKNOWN_GROUP
	CodeGroupNotEmpty              Code = api.Code_GROUP_NOT_EMPTY
	CodeFencedInstance             Code = api.Code_FENCED_INSTANCE
	CodeGroupsFull                 Code = api.Code_GROUPS_FULL
	CodeIllegalGeneration          Code = api.Code_ILLEGAL_GENERATION
	CodeRebalanceInProgress        Code = api.Code_REBALANCE_IN_PROGRESS
	CodeInconsistentProtocol       Code = api.Code_INCONSISTENT_PROTOCOL
	CodeMemberIDRequired           Code = api.Code_MEMBER_ID_REQUIRED
	CodeInvalidSessionTimeout      Code = api.Code_INVALID_SESSION_TIMEOUT
	CodeUnreleasedInstance         Code = api.Code_UNRELEASED_INSTANCE
	CodePollOverdue                Code = api.Code_POLL_OVERDUE
	CodeInvalidRecordState         Code = api.Code_INVALID_RECORD_STATE
	CodeSASLAuthenticationFailed   Code = api.Code_SASL_AUTHENTICATION_FAILED
	CodeTopicAuthorizationFailed   Code = api.Code_TOPIC_AUTHORIZATION_FAILED
	CodeGroupAuthorizationFailed   Code = api.Code_GROUP_AUTHORIZATION_FAILED
	CodeClusterAuthorizationFailed Code = api.Code_CLUSTER_AUTHORIZATION_FAILED
	CodeUnknownUser                Code = api.Code_UNKNOWN_USER
	CodeUserAlreadyExists          Code = api.Code_USER_ALREADY_EXISTS
	CodeNoLiveMajority             Code = api.Code_NO_LIVE_MAJORITY
	CodeLastNode                   Code = api.Code_LAST_NODE
	CodeStaleCommit                Code = api.Code_STALE_COMMIT
	CodeDuplicateSequence          Code = api.Code_DUPLICATE_SEQUENCE

	CodeTransactionalIDAuthorizationFailed Code = api.Code_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
	CodeUnknownTransactionalID             Code = api.Code_UNKNOWN_TRANSACTIONAL_ID
	CodeInvalidTransactionTimeout          Code = api.Code_INVALID_TRANSACTION_TIMEOUT
	CodeInvalidTransactionState            Code = api.Code_INVALID_TRANSACTION_STATE
	CodeTransactionAborted                 Code = api.Code_TRANSACTION_ABORTED
	CodeCoordinatorUnavailable             Code = api.Code_COORDINATOR_UNAVAILABLE
	CodeTransactionsFull                   Code = api.Code_TRANSACTIONS_FULL
	CodeRestoreConflict                    Code = api.Code_RESTORE_CONFLICT
)
