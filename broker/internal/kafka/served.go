package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// served has the requests that the gateway answers, which are also those that it advertises. It is
// filled by init, because the handler of ApiVersions refers to it.
var served = make(map[kmsg.Key]service)

func init() {
	serveApplications()
	serveOperators()
}

func serveApplications() {
	// Records.
	serve(produce, 3, 13)
	serve(fetch, 4, 18)
	serve(listOffsets, 1, 11)
	serve(initProducerID, 0, 5)
	serve(offsetForLeaderEpoch, 2, 4)
	serve(shareFetch, 1, 2)
	serve(shareAcknowledge, 1, 2)

	// Consumer groups.
	serve(findCoordinator, 0, 5)
	serve(joinGroup, 0, 9)
	serve(syncGroup, 0, 5)
	serve(heartbeat, 0, 4)
	serve(leaveGroup, 0, 5)
	serve(consumerGroupHeartbeat, 0, 1)
	serve(offsetCommit, 2, 9)
	serve(offsetFetch, 1, 9)
	serve(offsetDelete, 0, 0)
	serve(listGroups, 0, 5)
	serve(describeGroups, 0, 5)
	serve(consumerGroupDescribe, 0, 1)
	serve(deleteGroups, 0, 2)

	// Share groups.
	serve(shareGroupHeartbeat, 1, 1)
	serve(shareGroupDescribe, 1, 1)
	serve(describeShareGroupOffsets, 0, 1)
	serve(alterShareGroupOffsets, 0, 0)
	serve(deleteShareGroupOffsets, 0, 0)

	// Transactions. Later versions of AddPartitionsToTxn are for Kafka's brokers.
	serve(addPartitionsToTxn, 0, 3)
	serve(addOffsetsToTxn, 0, 4)
	serve(txnOffsetCommit, 0, 5)
	serve(endTxn, 0, 5)
	serve(listTransactions, 0, 2)
	serve(describeTransactions, 0, 0)
	serve(writeTxnMarkers, 1, 2)
}

func serveOperators() {
	// The cluster and its topics.
	serve(apiVersions, 0, 5)
	serve(metadata, 0, 13)
	serve(describeTopicPartitions, 0, 0)
	serve(describeCluster, 0, 2)
	serve(createTopics, 2, 7)
	serve(deleteTopics, 1, 6)
	serve(createPartitions, 0, 3)
	serve(deleteRecords, 0, 2)
	serve(describeConfigs, 1, 4)
	serve(listConfigResources, 0, 1)
	serve(alterConfigs, 0, 2)
	serve(incrementalAlterConfigs, 0, 1)
	serve(describeLogDirs, 1, 5)
	serve(alterReplicaLogDirs, 1, 2)
	serve(describeQuorum, 0, 2)
	serve(describeClientQuotas, 0, 1)
	serve(alterClientQuotas, 0, 1)
	serve(describeProducers, 0, 0)
	serve(electLeaders, 0, 2)
	serve(alterPartitionReassignments, 0, 1)
	serve(listPartitionReassignments, 0, 0)

	// Security.
	serve(saslHandshake, 0, 1)
	serve(saslAuthenticate, 0, 2)
	serve(describeACLs, 1, 3)
	serve(createACLs, 1, 3)
	serve(deleteACLs, 1, 3)
	serve(describeCredentials, 0, 0)
	serve(alterCredentials, 0, 0)
	serve(createDelegationToken, 1, 3)
	serve(renewDelegationToken, 1, 2)
	serve(expireDelegationToken, 1, 2)
	serve(describeDelegationToken, 1, 3)
}

// beforeTransactions has the highest versions that are advertised below api.TransactionLevel, so that
// all nodes agree during an upgrade. -1 is none.
var beforeTransactions = map[kmsg.Key]int16{
	kmsg.Produce: 9, kmsg.InitProducerID: 4, kmsg.FindCoordinator: 4,
	kmsg.AddPartitionsToTxn: -1, kmsg.AddOffsetsToTxn: -1, kmsg.TxnOffsetCommit: -1, kmsg.EndTxn: -1,
	kmsg.ListTransactions: -1, kmsg.DescribeTransactions: -1, kmsg.WriteTxnMarkers: -1,
}

// beforeShares is the same for api.ShareLevel.
var beforeShares = map[kmsg.Key]int16{
	kmsg.Produce: 12, kmsg.Fetch: 12, kmsg.ListOffsets: 7, kmsg.Metadata: 12,
	kmsg.DescribeCluster: 1, kmsg.DescribeLogDirs: 4, kmsg.DescribeTopicPartitions: -1, kmsg.ListConfigResources: -1,
	kmsg.CreateDelegationToken: -1, kmsg.RenewDelegationToken: -1, kmsg.ExpireDelegationToken: -1, kmsg.DescribeDelegationToken: -1,
	kmsg.ShareGroupHeartbeat: -1, kmsg.ShareGroupDescribe: -1, kmsg.ShareFetch: -1, kmsg.ShareAcknowledge: -1,
	kmsg.DescribeShareGroupOffsets: -1, kmsg.AlterShareGroupOffsets: -1, kmsg.DeleteShareGroupOffsets: -1,
}

// service is the handler of a request, and the versions that it answers.
type service struct {
	lowest, highest int16
	handle          func(*exchange)
}

func (s service) has(version int16) bool { return s.lowest <= version && version <= s.highest }

func serve[Q kmsg.Request, R kmsg.Response](handle func(*exchange, Q, R), lowest, highest int16) {
	var request Q
	served[kmsg.Key(request.Key())] = service{lowest, highest, func(x *exchange) { handle(x, x.request.(Q), x.response.(R)) }}
}
