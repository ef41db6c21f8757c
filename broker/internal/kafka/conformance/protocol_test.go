package conformance_test

import "github.com/twmb/franz-go/pkg/kmsg"

// A role says which node serves a request.
type role int

const (
	anyNode    role = iota
	controller      // any node takes the request, and it changes the cluster's metadata
	leader
	coordinator
	transactionCoordinator // or any node, without a transactional id
)

// requests has the versions in which Kafka's answers were recorded. It does not come from the
// gateway, so that a newly served version fails the tests until it is recorded.
var requests = map[kmsg.Key]struct {
	versions [2]int16 // by pass
	servedBy role
}{
	kmsg.Produce:                      {[2]int16{3, 12}, leader},
	kmsg.Fetch:                        {[2]int16{4, 12}, leader},
	kmsg.ListOffsets:                  {[2]int16{1, 7}, leader},
	kmsg.Metadata:                     {[2]int16{0, 12}, anyNode},
	kmsg.OffsetCommit:                 {[2]int16{2, 9}, coordinator},
	kmsg.OffsetFetch:                  {[2]int16{1, 9}, coordinator},
	kmsg.FindCoordinator:              {[2]int16{0, 5}, anyNode},
	kmsg.JoinGroup:                    {[2]int16{0, 9}, coordinator},
	kmsg.Heartbeat:                    {[2]int16{0, 4}, coordinator},
	kmsg.LeaveGroup:                   {[2]int16{0, 5}, coordinator},
	kmsg.SyncGroup:                    {[2]int16{0, 5}, coordinator},
	kmsg.DescribeGroups:               {[2]int16{0, 5}, coordinator},
	kmsg.ListGroups:                   {[2]int16{0, 5}, anyNode},
	kmsg.SASLHandshake:                {[2]int16{0, 1}, anyNode},
	kmsg.ApiVersions:                  {[2]int16{0, 5}, anyNode},
	kmsg.CreateTopics:                 {[2]int16{2, 7}, controller},
	kmsg.DeleteTopics:                 {[2]int16{1, 6}, controller},
	kmsg.DeleteRecords:                {[2]int16{0, 2}, leader},
	kmsg.InitProducerID:               {[2]int16{0, 5}, transactionCoordinator},
	kmsg.OffsetForLeaderEpoch:         {[2]int16{2, 4}, leader},
	kmsg.AddPartitionsToTxn:           {[2]int16{0, 3}, transactionCoordinator},
	kmsg.AddOffsetsToTxn:              {[2]int16{0, 4}, transactionCoordinator},
	kmsg.EndTxn:                       {[2]int16{0, 5}, transactionCoordinator},
	kmsg.WriteTxnMarkers:              {[2]int16{1, 2}, leader},
	kmsg.TxnOffsetCommit:              {[2]int16{0, 5}, coordinator},
	kmsg.DescribeACLs:                 {[2]int16{1, 3}, anyNode},
	kmsg.CreateACLs:                   {[2]int16{1, 3}, controller},
	kmsg.DeleteACLs:                   {[2]int16{1, 3}, controller},
	kmsg.DescribeConfigs:              {[2]int16{1, 4}, anyNode},
	kmsg.AlterConfigs:                 {[2]int16{0, 2}, controller},
	kmsg.AlterReplicaLogDirs:          {[2]int16{1, 2}, anyNode},
	kmsg.DescribeLogDirs:              {[2]int16{1, 4}, anyNode},
	kmsg.SASLAuthenticate:             {[2]int16{0, 2}, anyNode},
	kmsg.CreatePartitions:             {[2]int16{0, 3}, controller},
	kmsg.CreateDelegationToken:        {[2]int16{1, 3}, anyNode},
	kmsg.RenewDelegationToken:         {[2]int16{1, 2}, anyNode},
	kmsg.ExpireDelegationToken:        {[2]int16{1, 2}, anyNode},
	kmsg.DescribeDelegationToken:      {[2]int16{1, 3}, anyNode},
	kmsg.DeleteGroups:                 {[2]int16{0, 2}, coordinator},
	kmsg.ElectLeaders:                 {[2]int16{0, 2}, controller},
	kmsg.IncrementalAlterConfigs:      {[2]int16{0, 1}, controller},
	kmsg.AlterPartitionAssignments:    {[2]int16{0, 1}, controller},
	kmsg.ListPartitionReassignments:   {[2]int16{0, 0}, anyNode},
	kmsg.OffsetDelete:                 {[2]int16{0, 0}, coordinator},
	kmsg.AlterClientQuotas:            {[2]int16{0, 1}, anyNode},
	kmsg.DescribeClientQuotas:         {[2]int16{0, 1}, anyNode},
	kmsg.DescribeUserSCRAMCredentials: {[2]int16{0, 0}, anyNode},
	kmsg.AlterUserSCRAMCredentials:    {[2]int16{0, 0}, controller},
	kmsg.DescribeQuorum:               {[2]int16{0, 2}, anyNode},
	kmsg.DescribeCluster:              {[2]int16{0, 1}, anyNode},
	kmsg.ListConfigResources:          {[2]int16{0, 1}, anyNode},
	kmsg.DescribeTopicPartitions:      {[2]int16{0, 0}, anyNode},
	kmsg.DescribeProducers:            {[2]int16{0, 0}, leader},
	kmsg.DescribeTransactions:         {[2]int16{0, 0}, transactionCoordinator},
	kmsg.ListTransactions:             {[2]int16{0, 2}, anyNode},
	kmsg.ConsumerGroupHeartbeat:       {[2]int16{0, 1}, coordinator},
	kmsg.ConsumerGroupDescribe:        {[2]int16{0, 1}, coordinator},
	kmsg.ShareFetch:                   {[2]int16{1, 2}, anyNode}, // node 1 leads the partitions of their script
	kmsg.ShareAcknowledge:             {[2]int16{1, 2}, anyNode},
	kmsg.ShareGroupHeartbeat:          {[2]int16{1, 1}, coordinator},
	kmsg.ShareGroupDescribe:           {[2]int16{1, 1}, coordinator},
	kmsg.DescribeShareGroupOffsets:    {[2]int16{0, 1}, coordinator},
	kmsg.AlterShareGroupOffsets:       {[2]int16{0, 0}, coordinator},
	kmsg.DeleteShareGroupOffsets:      {[2]int16{0, 0}, coordinator},
}

func requestKey(name string) (kmsg.Key, bool) {
	for key := range requests {
		if key.Name() == name {
			return key, true
		}
	}
	return 0, false
}

// errorNames has Kafka's names of error codes. Answers show other codes as numbers.
var errorNames = map[int64]string{
	-1:  "UNKNOWN_SERVER_ERROR",
	1:   "OFFSET_OUT_OF_RANGE",
	2:   "CORRUPT_MESSAGE",
	3:   "UNKNOWN_TOPIC_OR_PARTITION",
	5:   "LEADER_NOT_AVAILABLE",
	6:   "NOT_LEADER_OR_FOLLOWER",
	7:   "REQUEST_TIMED_OUT",
	9:   "REPLICA_NOT_AVAILABLE",
	10:  "MESSAGE_TOO_LARGE",
	12:  "OFFSET_METADATA_TOO_LARGE",
	14:  "COORDINATOR_LOAD_IN_PROGRESS",
	15:  "COORDINATOR_NOT_AVAILABLE",
	16:  "NOT_COORDINATOR",
	17:  "INVALID_TOPIC_EXCEPTION",
	19:  "NOT_ENOUGH_REPLICAS",
	21:  "INVALID_REQUIRED_ACKS",
	22:  "ILLEGAL_GENERATION",
	23:  "INCONSISTENT_GROUP_PROTOCOL",
	24:  "INVALID_GROUP_ID",
	25:  "UNKNOWN_MEMBER_ID",
	26:  "INVALID_SESSION_TIMEOUT",
	27:  "REBALANCE_IN_PROGRESS",
	29:  "TOPIC_AUTHORIZATION_FAILED",
	30:  "GROUP_AUTHORIZATION_FAILED",
	31:  "CLUSTER_AUTHORIZATION_FAILED",
	32:  "INVALID_TIMESTAMP",
	33:  "UNSUPPORTED_SASL_MECHANISM",
	34:  "ILLEGAL_SASL_STATE",
	35:  "UNSUPPORTED_VERSION",
	36:  "TOPIC_ALREADY_EXISTS",
	37:  "INVALID_PARTITIONS",
	38:  "INVALID_REPLICATION_FACTOR",
	39:  "INVALID_REPLICA_ASSIGNMENT",
	40:  "INVALID_CONFIG",
	42:  "INVALID_REQUEST",
	44:  "POLICY_VIOLATION",
	45:  "OUT_OF_ORDER_SEQUENCE_NUMBER",
	47:  "INVALID_PRODUCER_EPOCH",
	48:  "INVALID_TXN_STATE",
	49:  "INVALID_PRODUCER_ID_MAPPING",
	50:  "INVALID_TRANSACTION_TIMEOUT",
	51:  "CONCURRENT_TRANSACTIONS",
	53:  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
	54:  "SECURITY_DISABLED",
	55:  "OPERATION_NOT_ATTEMPTED",
	57:  "LOG_DIR_NOT_FOUND",
	58:  "SASL_AUTHENTICATION_FAILED",
	59:  "UNKNOWN_PRODUCER_ID",
	64:  "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
	68:  "NON_EMPTY_GROUP",
	69:  "GROUP_ID_NOT_FOUND",
	70:  "FETCH_SESSION_ID_NOT_FOUND",
	71:  "INVALID_FETCH_SESSION_EPOCH",
	74:  "FENCED_LEADER_EPOCH",
	75:  "UNKNOWN_LEADER_EPOCH",
	76:  "UNSUPPORTED_COMPRESSION_TYPE",
	78:  "OFFSET_NOT_AVAILABLE",
	79:  "MEMBER_ID_REQUIRED",
	82:  "FENCED_INSTANCE_ID",
	84:  "ELECTION_NOT_NEEDED",
	85:  "NO_REASSIGNMENT_IN_PROGRESS",
	86:  "GROUP_SUBSCRIBED_TO_TOPIC",
	87:  "INVALID_RECORD",
	88:  "UNSTABLE_OFFSET_COMMIT",
	90:  "PRODUCER_FENCED",
	91:  "RESOURCE_NOT_FOUND",
	92:  "DUPLICATE_RESOURCE",
	93:  "UNACCEPTABLE_CREDENTIAL",
	100: "UNKNOWN_TOPIC_ID",
	103: "INCONSISTENT_TOPIC_ID",
	105: "TRANSACTIONAL_ID_NOT_FOUND",
	106: "FETCH_SESSION_TOPIC_ID_ERROR",
	110: "FENCED_MEMBER_EPOCH",
	111: "UNRELEASED_INSTANCE_ID",
	112: "UNSUPPORTED_ASSIGNOR",
	113: "STALE_MEMBER_EPOCH",
	114: "MISMATCHED_ENDPOINT_TYPE",
	115: "UNSUPPORTED_ENDPOINT_TYPE",
	120: "TRANSACTION_ABORTABLE",
	121: "INVALID_RECORD_STATE",
	122: "SHARE_SESSION_NOT_FOUND",
	123: "INVALID_SHARE_SESSION_EPOCH",
	128: "INVALID_REGULAR_EXPRESSION",
	129: "REBOOTSTRAP_REQUIRED",
}
