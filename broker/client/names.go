package client

import (
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// Aliases for the parameter and result types of the client's methods, so that a program needs to
// import only this package.
type (
	// Offset is the place of a record in its partition.
	Offset = api.Offset
	// Partition is the number of a partition in its topic, from 0.
	Partition = api.Partition
	// TopicID distinguishes a topic from an earlier one of the same name.
	TopicID = api.TopicID
	// Milliseconds is a time stamp; its method Time returns a time.Time.
	Milliseconds = api.Milliseconds

	// TopicPartition is a partition of a topic.
	TopicPartition = core.TopicPartition
	// AssignedPartition is a partition that was assigned to a member of a consumer group.
	AssignedPartition = core.AssignedPartition
	// DisplacedPartition is a partition in which a consumer group could not resume at its offset,
	// for example because the records there were deleted.
	DisplacedPartition = core.DisplacedPartition
	// CommitPosition is an offset to commit.
	CommitPosition = core.CommitPosition

	// Credentials secure the connections of a client.
	Credentials = rpc.Credentials
	// TLS names the files from which Credentials are made.
	TLS = rpc.TLS
	// Login returns the user and the password for a new connection.
	Login = rpc.Login
	// TokenSource returns an OAuth access token, for Credentials.Token.
	TokenSource = rpc.TokenSource
)

// Stamp returns the time stamp of a moment, for Record.Timestamp.
func Stamp(t time.Time) Milliseconds { return Milliseconds(t.UnixMilli()) }

// Compression of batches.
type Compression = batch.Compression

// Values of Compression.
const (
	CompressionNone   = batch.None
	CompressionGzip   = batch.Gzip
	CompressionSnappy = batch.Snappy
	CompressionLZ4    = batch.LZ4
	CompressionZstd   = batch.Zstd
)

// OffsetSpec says which offset ListOffsets returns.
type OffsetSpec = api.OffsetSpec

// Values of OffsetSpec. To get the offset at a certain time, call OffsetSince.
const (
	OffsetEnd   = api.OffsetSpec_LATEST
	OffsetStart = api.OffsetSpec_EARLIEST
)

// Assignor distributes the partitions over the members of a group.
type Assignor = api.Assignor

// Values of Assignor.
const (
	AssignorSticky     = api.Assignor_STICKY
	AssignorRange      = api.Assignor_RANGE
	AssignorRoundRobin = api.Assignor_ROUND_ROBIN
)

// ResetPolicy says where a group starts in a partition without a committed offset.
type ResetPolicy = core.ResetPolicy

// Values of ResetPolicy.
const (
	ResetEarliest = core.ResetEarliest
	ResetLatest   = core.ResetLatest
	ResetFail     = core.ResetFail
)

// Answers about the cluster, its topics and its groups.
type (
	// MetadataResponse lists nodes and topics.
	MetadataResponse = api.MetadataResponse
	// NodeAddress is where a node is reached.
	NodeAddress = api.NodeAddress
	// NodeInfo describes a node.
	NodeInfo = api.NodeInfo
	// GroupConfigs has the configs that a group sets.
	GroupConfigs = api.GroupConfigs
	// Setting is a setting of the cluster, with its value.
	Setting = api.Setting
	// TopicInfo describes a topic.
	TopicInfo = api.TopicInfo
	// TopicConfig is a setting of a topic.
	TopicConfig = api.TopicConfig
	// PartitionInfo describes a partition.
	PartitionInfo = api.PartitionInfo
	// ReplicaInfo describes a replica of a partition.
	ReplicaInfo = api.ReplicaInfo
	// ProducerState is what a partition stores about an idempotent producer.
	ProducerState = api.ProducerState
	// DescribeNodeResponse lists the replicas on a node.
	DescribeNodeResponse = api.DescribeNodeResponse
	// GroupStatus describes a replica of a raft group as its node sees it.
	GroupStatus = api.GroupStatus
	// CompactionStatus says how much of a partition is cleaned.
	CompactionStatus = api.CompactionStatus
	// OffsetLeap is a range of offsets that a partition has left out after a recovery.
	OffsetLeap = api.OffsetLeap
	// KeptOffsets are the offsets that a recovery keeps of a partition.
	KeptOffsets = api.KeptOffsets
	// PeerProgress says how much of the log another replica has, as far as the leader knows.
	PeerProgress = api.PeerProgress
	// DeadLink is a link from a node to another that fails in at least one direction.
	DeadLink = api.DeadLink
	// DiskHealth says how quickly a node's disk answers.
	DiskHealth = api.DiskHealth
	// DiskState says whether a disk is well, is slow or hangs.
	DiskState = api.DiskHealth_State

	// GroupSummary is the entry of a consumer group in a list of groups.
	GroupSummary = api.GroupSummary
	// DescribeGroupResponse describes a consumer group.
	DescribeGroupResponse = api.DescribeGroupResponse
	// GroupMember is a member of a consumer group.
	GroupMember = api.GroupMember
	// GroupMode is a group's protocol and state.
	GroupMode = api.GroupMode
	// KafkaMemberInfo describes a member that is a Kafka client.
	KafkaMemberInfo = api.KafkaMemberInfo
	// KafkaMember is the id by which such a member knows itself.
	KafkaMember = api.KafkaMember
	// KafkaClient is the client id, host and rack of such a member.
	KafkaClient = api.KafkaClient
	// GroupPartition names a partition in requests about groups.
	GroupPartition = api.GroupPartition
	// GroupOffset is a committed offset.
	GroupOffset = api.GroupOffset
)

// Users and what they may do.
type (
	// UserInfo describes a user.
	UserInfo = api.UserInfo
	// Acl allows a user to perform an operation on some resources, or forbids it.
	Acl = api.Acl
	// AclOperation is the kind of operation that an Acl allows or denies.
	AclOperation = api.Acl_Operation
	// AclResource is the kind of resource of an Acl.
	AclResource = api.Acl_Resource
	// AclPattern says how an Acl names its resources.
	AclPattern = api.Acl_Pattern
	// AclPermission says whether an Acl allows or denies.
	AclPermission = api.Acl_Permission
)

// Values in an Acl. AclMatch and those with Any in the name are only for filters.
const (
	AclAnyOperation    = api.Acl_ANY_OPERATION
	AclAllOperations   = api.Acl_ALL_OPERATIONS
	AclRead            = api.Acl_READ
	AclWrite           = api.Acl_WRITE
	AclCreate          = api.Acl_CREATE
	AclDelete          = api.Acl_DELETE
	AclAlter           = api.Acl_ALTER
	AclDescribe        = api.Acl_DESCRIBE
	AclClusterAction   = api.Acl_CLUSTER_ACTION
	AclAlterConfigs    = api.Acl_ALTER_CONFIGS
	AclDescribeConfigs = api.Acl_DESCRIBE_CONFIGS
	AclIdempotentWrite = api.Acl_IDEMPOTENT_WRITE

	AclAnyResource     = api.Acl_ANY_RESOURCE
	AclTopic           = api.Acl_TOPIC
	AclGroup           = api.Acl_GROUP
	AclCluster         = api.Acl_CLUSTER
	AclTransactionalID = api.Acl_TRANSACTIONAL_ID

	AclAnyPattern = api.Acl_ANY_PATTERN
	AclLiteral    = api.Acl_LITERAL
	AclPrefixed   = api.Acl_PREFIXED
	AclMatch      = api.Acl_MATCH

	AclAnyPermission = api.Acl_ANY_PERMISSION
	AclAllow         = api.Acl_ALLOW
	AclDeny          = api.Acl_DENY
)

// The values of DiskState.
const (
	DiskWell  = api.DiskHealth_WELL
	DiskSlow  = api.DiskHealth_SLOW
	DiskHangs = api.DiskHealth_HANGS
)

// Types of backup and restore.
type (
	// ScramCredential is what a cluster stores of a password.
	ScramCredential = api.ScramCredential
	// RestoreRecordsRequest is a range of offsets, with its batches.
	RestoreRecordsRequest = api.RestoreRecordsRequest
	// RestoreRecordsResponse says how far a partition is restored.
	RestoreRecordsResponse = api.RestoreRecordsResponse
	// ShareInfo is the progress of a share group in a partition.
	ShareInfo = api.ShareInfo
	// ShareRange has unfinished offsets of a share group, with their delivery count.
	ShareRange = api.ShareRange
	// TopicRef names a topic, and optionally its id.
	TopicRef = api.TopicRef
)
