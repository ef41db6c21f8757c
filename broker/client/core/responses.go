package core

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// hasExpectedBody reports whether a response without an error has the body that the request asks
// for.
func hasExpectedBody(request *api.Request, response *api.Response) bool {
	switch request.Body.(type) {
	case *api.Request_Metadata:
		told, asked := response.GetMetadata(), len(request.GetMetadata().GetTopics())
		return told != nil && (asked == 0 || len(told.Topics) > 0)
	case *api.Request_CreateTopic:
		return response.GetCreateTopic() != nil
	case *api.Request_AlterTopic:
		return response.GetAlterTopic() != nil
	case *api.Request_AlterGroupConfigs:
		return response.GetAlterGroupConfigs() != nil
	case *api.Request_DescribeGroupConfigs:
		return response.GetDescribeGroupConfigs() != nil
	case *api.Request_AlterSettings:
		return response.GetAlterSettings() != nil
	case *api.Request_DescribeSettings:
		return response.GetDescribeSettings() != nil
	case *api.Request_AddPartitions:
		return response.GetAddPartitions() != nil
	case *api.Request_DeleteTopic:
		return response.GetDeleteTopic() != nil
	case *api.Request_Produce:
		return response.GetProduce() != nil
	case *api.Request_Fetch:
		return response.GetFetch() != nil
	case *api.Request_ListOffsets:
		return response.GetListOffsets() != nil
	case *api.Request_DeleteRecords:
		return response.GetDeleteRecords() != nil
	case *api.Request_RestoreRecords:
		return response.GetRestoreRecords() != nil
	case *api.Request_AppendAt:
		return response.GetAppendAt() != nil
	case *api.Request_DescribeProducers:
		return response.GetDescribeProducers() != nil
	case *api.Request_InitProducer:
		given := response.GetInitProducer()
		return given.GetProducerId() > 0 && given.Epoch >= 0 && given.Epoch <= math.MaxInt16
	case *api.Request_MoveReplica:
		return response.GetMoveReplica() != nil
	case *api.Request_Reassign:
		return response.GetReassign() != nil
	case *api.Request_ElectLeader:
		return response.GetElectLeader() != nil
	case *api.Request_RemoveNode:
		return response.GetRemoveNode() != nil
	case *api.Request_DrainNode:
		return response.GetDrainNode() != nil
	case *api.Request_DemoteNode:
		return response.GetDemoteNode() != nil
	case *api.Request_RecoverPartition:
		return response.GetRecoverPartition() != nil
	case *api.Request_AlterQuotas:
		return response.GetAlterQuotas() != nil
	case *api.Request_DescribeQuotas:
		return response.GetDescribeQuotas() != nil
	case *api.Request_DescribeNode:
		return response.GetDescribeNode() != nil
	}
	return answersGroupRequest(request, response) || answersAccessRequest(request, response) || answersTransactionRequest(request, response)
}

// answersTransactionRequest does the same as hasExpectedBody, but only for requests about
// transactions.
func answersTransactionRequest(request *api.Request, response *api.Response) bool {
	id, epoch := nextProducer(response)
	hasProducer := id > 0 && epoch >= 0 && epoch <= math.MaxInt16
	switch request.Body.(type) {
	case *api.Request_InitTransactor:
		return response.GetInitTransactor() != nil && hasProducer
	case *api.Request_EndTransaction:
		return response.GetEndTransaction() != nil && hasProducer
	case *api.Request_PauseCommits:
		return response.GetPauseCommits().GetPause() != nil
	case *api.Request_ListTransactions:
		return response.GetListTransactions() != nil
	case *api.Request_DescribeTransaction:
		return response.GetDescribeTransaction().GetTransaction() != nil
	case *api.Request_AbortTransaction:
		return response.GetAbortTransaction() != nil
	}
	return false
}

// answersGroupRequest does the same as hasExpectedBody, but only for requests about consumer
// groups and share groups.
func answersGroupRequest(request *api.Request, response *api.Response) bool {
	switch body := request.Body.(type) {
	case *api.Request_JoinGroup:
		member := response.GetMembership().GetMember()
		return member != 0 && (body.JoinGroup.Member == 0 || body.JoinGroup.Member == member)
	case *api.Request_Beat:
		return response.GetMembership() != nil && response.GetMembership().Member == body.Beat.Member
	case *api.Request_LeaveGroup:
		return response.GetLeaveGroup() != nil
	case *api.Request_CommitOffsets:
		return response.GetCommitOffsets() != nil
	case *api.Request_FetchOffsets:
		told, asked := response.GetFetchOffsets(), len(body.FetchOffsets.Partitions)
		return told != nil && (asked == 0 || len(told.Offsets) == asked)
	case *api.Request_ResetOffsets:
		return response.GetResetOffsets() != nil
	case *api.Request_DescribeShares:
		return response.GetDescribeShares() != nil
	case *api.Request_AlterShare:
		return response.GetAlterShare() != nil
	case *api.Request_DeleteGroup:
		return response.GetDeleteGroup() != nil
	case *api.Request_DescribeGroup:
		return response.GetDescribeGroup() != nil
	case *api.Request_ListGroups:
		return response.GetListGroups() != nil
	}
	return false
}
