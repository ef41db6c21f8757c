package api

// RequestBody is one of the messages that a Request may carry.
type RequestBody interface{ inRequest() isRequest_Body }

// ResponseBody is one of the messages that a Response may carry.
type ResponseBody interface{ inResponse() isResponse_Body }

// NewRequest returns a request with the given body.
func NewRequest(body RequestBody) *Request { return &Request{Body: body.inRequest()} }

// NewResponse returns a response with the given body.
func NewResponse(body ResponseBody) *Response { return &Response{Body: body.inResponse()} }

func (x *MetadataRequest) inRequest() isRequest_Body          { return &Request_Metadata{x} }
func (x *CreateTopicRequest) inRequest() isRequest_Body       { return &Request_CreateTopic{x} }
func (x *DeleteTopicRequest) inRequest() isRequest_Body       { return &Request_DeleteTopic{x} }
func (x *ProduceRequest) inRequest() isRequest_Body           { return &Request_Produce{x} }
func (x *FetchRequest) inRequest() isRequest_Body             { return &Request_Fetch{x} }
func (x *AwaitRecordsRequest) inRequest() isRequest_Body      { return &Request_AwaitRecords{x} }
func (x *ListOffsetsRequest) inRequest() isRequest_Body       { return &Request_ListOffsets{x} }
func (x *DeleteRecordsRequest) inRequest() isRequest_Body     { return &Request_DeleteRecords{x} }
func (x *RestoreRecordsRequest) inRequest() isRequest_Body    { return &Request_RestoreRecords{x} }
func (x *AppendAtRequest) inRequest() isRequest_Body          { return &Request_AppendAt{x} }
func (x *AcquireRequest) inRequest() isRequest_Body           { return &Request_Acquire{x} }
func (x *AcknowledgeRequest) inRequest() isRequest_Body       { return &Request_Acknowledge{x} }
func (x *DescribeSharesRequest) inRequest() isRequest_Body    { return &Request_DescribeShares{x} }
func (x *AlterShareRequest) inRequest() isRequest_Body        { return &Request_AlterShare{x} }
func (x *InitProducerRequest) inRequest() isRequest_Body      { return &Request_InitProducer{x} }
func (x *JoinRequest) inRequest() isRequest_Body              { return &Request_Join{x} }
func (x *MoveReplicaRequest) inRequest() isRequest_Body       { return &Request_MoveReplica{x} }
func (x *ReassignRequest) inRequest() isRequest_Body          { return &Request_Reassign{x} }
func (x *ElectLeaderRequest) inRequest() isRequest_Body       { return &Request_ElectLeader{x} }
func (x *RemoveNodeRequest) inRequest() isRequest_Body        { return &Request_RemoveNode{x} }
func (x *DescribeNodeRequest) inRequest() isRequest_Body      { return &Request_DescribeNode{x} }
func (x *CopySegmentRequest) inRequest() isRequest_Body       { return &Request_CopySegment{x} }
func (x *ReplicaChangedRequest) inRequest() isRequest_Body    { return &Request_ReplicaChanged{x} }
func (x *UpdateNodeRequest) inRequest() isRequest_Body        { return &Request_UpdateNode{x} }
func (x *JoinGroupRequest) inRequest() isRequest_Body         { return &Request_JoinGroup{x} }
func (x *BeatRequest) inRequest() isRequest_Body              { return &Request_Beat{x} }
func (x *LeaveGroupRequest) inRequest() isRequest_Body        { return &Request_LeaveGroup{x} }
func (x *CommitOffsetsRequest) inRequest() isRequest_Body     { return &Request_CommitOffsets{x} }
func (x *FetchOffsetsRequest) inRequest() isRequest_Body      { return &Request_FetchOffsets{x} }
func (x *ResetOffsetsRequest) inRequest() isRequest_Body      { return &Request_ResetOffsets{x} }
func (x *DeleteGroupRequest) inRequest() isRequest_Body       { return &Request_DeleteGroup{x} }
func (x *ClassicJoinRequest) inRequest() isRequest_Body       { return &Request_ClassicJoin{x} }
func (x *ClassicSyncRequest) inRequest() isRequest_Body       { return &Request_ClassicSync{x} }
func (x *ClassicBeatRequest) inRequest() isRequest_Body       { return &Request_ClassicBeat{x} }
func (x *ConsumerBeatRequest) inRequest() isRequest_Body      { return &Request_ConsumerBeat{x} }
func (x *RemoveMembersRequest) inRequest() isRequest_Body     { return &Request_RemoveMembers{x} }
func (x *DeleteOffsetsRequest) inRequest() isRequest_Body     { return &Request_DeleteOffsets{x} }
func (x *DescribeGroupRequest) inRequest() isRequest_Body     { return &Request_DescribeGroup{x} }
func (x *ListGroupsRequest) inRequest() isRequest_Body        { return &Request_ListGroups{x} }
func (x *AlterTopicRequest) inRequest() isRequest_Body        { return &Request_AlterTopic{x} }
func (x *AddPartitionsRequest) inRequest() isRequest_Body     { return &Request_AddPartitions{x} }
func (x *PutUserRequest) inRequest() isRequest_Body           { return &Request_PutUser{x} }
func (x *DeleteUserRequest) inRequest() isRequest_Body        { return &Request_DeleteUser{x} }
func (x *DescribeUsersRequest) inRequest() isRequest_Body     { return &Request_DescribeUsers{x} }
func (x *SaslRequest) inRequest() isRequest_Body              { return &Request_Sasl{x} }
func (x *AuthorizeRequest) inRequest() isRequest_Body         { return &Request_Authorize{x} }
func (x *AlterCredentialRequest) inRequest() isRequest_Body   { return &Request_AlterCredential{x} }
func (x *CreateAclsRequest) inRequest() isRequest_Body        { return &Request_CreateAcls{x} }
func (x *DeleteAclsRequest) inRequest() isRequest_Body        { return &Request_DeleteAcls{x} }
func (x *DescribeAclsRequest) inRequest() isRequest_Body      { return &Request_DescribeAcls{x} }
func (x *DescribeProducersRequest) inRequest() isRequest_Body { return &Request_DescribeProducers{x} }

func (x *MetadataResponse) inResponse() isResponse_Body        { return &Response_Metadata{x} }
func (x *CreateTopicResponse) inResponse() isResponse_Body     { return &Response_CreateTopic{x} }
func (x *DeleteTopicResponse) inResponse() isResponse_Body     { return &Response_DeleteTopic{x} }
func (x *ProduceResponse) inResponse() isResponse_Body         { return &Response_Produce{x} }
func (x *FetchResponse) inResponse() isResponse_Body           { return &Response_Fetch{x} }
func (x *AwaitRecordsResponse) inResponse() isResponse_Body    { return &Response_AwaitRecords{x} }
func (x *ListOffsetsResponse) inResponse() isResponse_Body     { return &Response_ListOffsets{x} }
func (x *DeleteRecordsResponse) inResponse() isResponse_Body   { return &Response_DeleteRecords{x} }
func (x *RestoreRecordsResponse) inResponse() isResponse_Body  { return &Response_RestoreRecords{x} }
func (x *AppendAtResponse) inResponse() isResponse_Body        { return &Response_AppendAt{x} }
func (x *AcknowledgeResponse) inResponse() isResponse_Body     { return &Response_Acknowledge{x} }
func (x *DescribeSharesResponse) inResponse() isResponse_Body  { return &Response_DescribeShares{x} }
func (x *AlterShareResponse) inResponse() isResponse_Body      { return &Response_AlterShare{x} }
func (x *InitProducerResponse) inResponse() isResponse_Body    { return &Response_InitProducer{x} }
func (x *JoinResponse) inResponse() isResponse_Body            { return &Response_Join{x} }
func (x *MoveReplicaResponse) inResponse() isResponse_Body     { return &Response_MoveReplica{x} }
func (x *ReassignResponse) inResponse() isResponse_Body        { return &Response_Reassign{x} }
func (x *ElectLeaderResponse) inResponse() isResponse_Body     { return &Response_ElectLeader{x} }
func (x *RemoveNodeResponse) inResponse() isResponse_Body      { return &Response_RemoveNode{x} }
func (x *DescribeNodeResponse) inResponse() isResponse_Body    { return &Response_DescribeNode{x} }
func (x *CopySegmentResponse) inResponse() isResponse_Body     { return &Response_CopySegment{x} }
func (x *ReplicaChangedResponse) inResponse() isResponse_Body  { return &Response_ReplicaChanged{x} }
func (x *UpdateNodeResponse) inResponse() isResponse_Body      { return &Response_UpdateNode{x} }
func (x *MembershipResponse) inResponse() isResponse_Body      { return &Response_Membership{x} }
func (x *LeaveGroupResponse) inResponse() isResponse_Body      { return &Response_LeaveGroup{x} }
func (x *CommitOffsetsResponse) inResponse() isResponse_Body   { return &Response_CommitOffsets{x} }
func (x *FetchOffsetsResponse) inResponse() isResponse_Body    { return &Response_FetchOffsets{x} }
func (x *ResetOffsetsResponse) inResponse() isResponse_Body    { return &Response_ResetOffsets{x} }
func (x *DeleteGroupResponse) inResponse() isResponse_Body     { return &Response_DeleteGroup{x} }
func (x *ClassicJoinResponse) inResponse() isResponse_Body     { return &Response_ClassicJoin{x} }
func (x *ClassicSyncResponse) inResponse() isResponse_Body     { return &Response_ClassicSync{x} }
func (x *ClassicBeatResponse) inResponse() isResponse_Body     { return &Response_ClassicBeat{x} }
func (x *ConsumerBeatResponse) inResponse() isResponse_Body    { return &Response_ConsumerBeat{x} }
func (x *RemoveMembersResponse) inResponse() isResponse_Body   { return &Response_RemoveMembers{x} }
func (x *DeleteOffsetsResponse) inResponse() isResponse_Body   { return &Response_DeleteOffsets{x} }
func (x *DescribeGroupResponse) inResponse() isResponse_Body   { return &Response_DescribeGroup{x} }
func (x *ListGroupsResponse) inResponse() isResponse_Body      { return &Response_ListGroups{x} }
func (x *AlterTopicResponse) inResponse() isResponse_Body      { return &Response_AlterTopic{x} }
func (x *AddPartitionsResponse) inResponse() isResponse_Body   { return &Response_AddPartitions{x} }
func (x *PutUserResponse) inResponse() isResponse_Body         { return &Response_PutUser{x} }
func (x *DeleteUserResponse) inResponse() isResponse_Body      { return &Response_DeleteUser{x} }
func (x *DescribeUsersResponse) inResponse() isResponse_Body   { return &Response_DescribeUsers{x} }
func (x *SaslResponse) inResponse() isResponse_Body            { return &Response_Sasl{x} }
func (x *AuthorizeResponse) inResponse() isResponse_Body       { return &Response_Authorize{x} }
func (x *AlterCredentialResponse) inResponse() isResponse_Body { return &Response_AlterCredential{x} }
func (x *CreateAclsResponse) inResponse() isResponse_Body      { return &Response_CreateAcls{x} }
func (x *DeleteAclsResponse) inResponse() isResponse_Body      { return &Response_DeleteAcls{x} }
func (x *DescribeAclsResponse) inResponse() isResponse_Body    { return &Response_DescribeAcls{x} }
func (x *DescribeProducersResponse) inResponse() isResponse_Body {
	return &Response_DescribeProducers{x}
}

func (x *DrainNodeRequest) inRequest() isRequest_Body        { return &Request_DrainNode{x} }
func (x *DemoteNodeRequest) inRequest() isRequest_Body       { return &Request_DemoteNode{x} }
func (x *RecoverPartitionRequest) inRequest() isRequest_Body { return &Request_RecoverPartition{x} }
func (x *EndRecoveryRequest) inRequest() isRequest_Body      { return &Request_EndRecovery{x} }
func (x *ResolveRequest) inRequest() isRequest_Body          { return &Request_Resolve{x} }

func (x *DrainNodeResponse) inResponse() isResponse_Body        { return &Response_DrainNode{x} }
func (x *DemoteNodeResponse) inResponse() isResponse_Body       { return &Response_DemoteNode{x} }
func (x *RecoverPartitionResponse) inResponse() isResponse_Body { return &Response_RecoverPartition{x} }
func (x *EndRecoveryResponse) inResponse() isResponse_Body      { return &Response_EndRecovery{x} }
func (x *ResolveResponse) inResponse() isResponse_Body          { return &Response_Resolve{x} }

func (x *InitTransactorRequest) inRequest() isRequest_Body   { return &Request_InitTransactor{x} }
func (x *AddToTransactionRequest) inRequest() isRequest_Body { return &Request_AddToTransaction{x} }
func (x *EndTransactionRequest) inRequest() isRequest_Body   { return &Request_EndTransaction{x} }
func (x *EnlistRequest) inRequest() isRequest_Body           { return &Request_Enlist{x} }
func (x *WriteMarkerRequest) inRequest() isRequest_Body      { return &Request_WriteMarker{x} }
func (x *PauseCommitsRequest) inRequest() isRequest_Body     { return &Request_PauseCommits{x} }
func (x *ListTransactionsRequest) inRequest() isRequest_Body { return &Request_ListTransactions{x} }
func (x *DescribeTransactionRequest) inRequest() isRequest_Body {
	return &Request_DescribeTransaction{x}
}
func (x *AbortTransactionRequest) inRequest() isRequest_Body { return &Request_AbortTransaction{x} }

func (x *InitTransactorResponse) inResponse() isResponse_Body   { return &Response_InitTransactor{x} }
func (x *AddToTransactionResponse) inResponse() isResponse_Body { return &Response_AddToTransaction{x} }
func (x *EndTransactionResponse) inResponse() isResponse_Body   { return &Response_EndTransaction{x} }
func (x *EnlistResponse) inResponse() isResponse_Body           { return &Response_Enlist{x} }
func (x *WriteMarkerResponse) inResponse() isResponse_Body      { return &Response_WriteMarker{x} }
func (x *PauseCommitsResponse) inResponse() isResponse_Body     { return &Response_PauseCommits{x} }
func (x *ListTransactionsResponse) inResponse() isResponse_Body { return &Response_ListTransactions{x} }
func (x *DescribeTransactionResponse) inResponse() isResponse_Body {
	return &Response_DescribeTransaction{x}
}
func (x *AbortTransactionResponse) inResponse() isResponse_Body { return &Response_AbortTransaction{x} }

func (x *AlterQuotasRequest) inRequest() isRequest_Body    { return &Request_AlterQuotas{x} }
func (x *DescribeQuotasRequest) inRequest() isRequest_Body { return &Request_DescribeQuotas{x} }
func (x *AdmitRequest) inRequest() isRequest_Body          { return &Request_Admit{x} }

func (x *AlterQuotasResponse) inResponse() isResponse_Body    { return &Response_AlterQuotas{x} }
func (x *DescribeQuotasResponse) inResponse() isResponse_Body { return &Response_DescribeQuotas{x} }
func (x *AdmitResponse) inResponse() isResponse_Body          { return &Response_Admit{x} }

func (x *AlterGroupConfigsRequest) inRequest() isRequest_Body { return &Request_AlterGroupConfigs{x} }

func (x *DescribeGroupConfigsRequest) inRequest() isRequest_Body {
	return &Request_DescribeGroupConfigs{x}
}

func (x *AlterGroupConfigsResponse) inResponse() isResponse_Body {
	return &Response_AlterGroupConfigs{x}
}

func (x *DescribeGroupConfigsResponse) inResponse() isResponse_Body {
	return &Response_DescribeGroupConfigs{x}
}

func (x *AlterSettingsRequest) inRequest() isRequest_Body    { return &Request_AlterSettings{x} }
func (x *DescribeSettingsRequest) inRequest() isRequest_Body { return &Request_DescribeSettings{x} }

func (x *AlterSettingsResponse) inResponse() isResponse_Body    { return &Response_AlterSettings{x} }
func (x *DescribeSettingsResponse) inResponse() isResponse_Body { return &Response_DescribeSettings{x} }
