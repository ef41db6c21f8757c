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
	serve(produce, 3, 13, forProduce)
	serve(fetch, 4, 18, forRecords)
	serve(listOffsets, 1, 11, forLookup)
	serve(initProducerID, 0, 5, forMember)
	serve(offsetForLeaderEpoch, 2, 4, forLookup)
	serve(shareFetch, 1, 2, forRecords)
	serve(shareAcknowledge, 1, 2, forRecords)

	// Consumer groups.
	serve(findCoordinator, 0, 5, forLookup)
	serve(joinGroup, 0, 9, forRebalance)
	serve(syncGroup, 0, 5, forRebalance)
	serve(heartbeat, 0, 4, forMember)
	serve(leaveGroup, 0, 5, forMember)
	serve(consumerGroupHeartbeat, 0, 1, forMember)
	serve(offsetCommit, 2, 9, forMember)
	serve(offsetFetch, 1, 9, forLookup)
	serve(offsetDelete, 0, 0, forAdmin)
	serve(listGroups, 0, 5, forAdmin)
	serve(describeGroups, 0, 5, forAdmin)
	serve(consumerGroupDescribe, 0, 1, forAdmin)
	serve(deleteGroups, 0, 2, forAdmin)

	// Share groups.
	serve(shareGroupHeartbeat, 1, 1, forMember)
	serve(shareGroupDescribe, 1, 1, forAdmin)
	serve(describeShareGroupOffsets, 0, 1, forAdmin)
	serve(alterShareGroupOffsets, 0, 0, forAdmin)
	serve(deleteShareGroupOffsets, 0, 0, forAdmin)

	// Transactions. Later versions of AddPartitionsToTxn are for Kafka's brokers.
	serve(addPartitionsToTxn, 0, 3, forMember)
	serve(addOffsetsToTxn, 0, 4, forMember)
	serve(txnOffsetCommit, 0, 5, forMember)
	serve(endTxn, 0, 5, forMember)
	serve(listTransactions, 0, 2, forAdmin)
	serve(describeTransactions, 0, 0, forAdmin)
	serve(writeTxnMarkers, 1, 2, forAdmin)
}

func serveOperators() {
	// The cluster and its topics.
	serve(apiVersions, 0, 5, forLogin)
	serve(metadata, 0, 13, forLookup)
	serve(describeTopicPartitions, 0, 0, forAdmin)
	serve(describeCluster, 0, 2, forAdmin)
	serve(createTopics, 2, 7, forConfigs)
	serve(deleteTopics, 1, 6, forAdmin)
	serve(createPartitions, 0, 3, forAdmin)
	serve(deleteRecords, 0, 2, forAdmin)
	serve(describeConfigs, 1, 4, forConfigs)
	serve(listConfigResources, 0, 1, forAdmin)
	serve(alterConfigs, 0, 2, forAdmin)
	serve(incrementalAlterConfigs, 0, 1, forAdmin)
	serve(describeLogDirs, 1, 5, forAdmin)
	serve(alterReplicaLogDirs, 1, 2, forAdmin)
	serve(describeQuorum, 0, 2, forAdmin)
	serve(describeClientQuotas, 0, 1, forAdmin)
	serve(alterClientQuotas, 0, 1, forAdmin)
	serve(describeProducers, 0, 0, forAdmin)
	serve(electLeaders, 0, 2, forAdmin)
	serve(alterPartitionReassignments, 0, 1, forAdmin)
	serve(listPartitionReassignments, 0, 0, forAdmin)

	// Security.
	serve(saslHandshake, 0, 1, forLogin)
	serve(saslAuthenticate, 0, 2, forLogin)
	serve(describeACLs, 1, 3, forAdmin)
	serve(createACLs, 1, 3, forAdmin)
	serve(deleteACLs, 1, 3, forAdmin)
	serve(describeCredentials, 0, 0, forAdmin)
	serve(alterCredentials, 0, 0, forAdmin)
	serve(createDelegationToken, 1, 3, forAdmin)
	serve(renewDelegationToken, 1, 2, forAdmin)
	serve(expireDelegationToken, 1, 2, forAdmin)
	serve(describeDelegationToken, 1, 3, forAdmin)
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

// service is the handler of a request, the versions that it answers, and what it costs.
type service struct {
	lowest, highest int16
	handle          func(*exchange)
	tariff
}

func (s service) has(version int16) bool { return s.lowest <= version && version <= s.highest }

func serve[Q kmsg.Request, R kmsg.Response](handle func(*exchange, Q, R), lowest, highest int16, t tariff) {
	var request Q
	served[kmsg.Key(request.Key())] = service{lowest, highest, func(x *exchange) { handle(x, x.request.(Q), x.response.(R)) }, t}
}
