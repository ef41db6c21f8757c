package core

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ExportUsers is DescribeUsers with the stored credentials.
func (c *Client) ExportUsers(timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DescribeUsersRequest{WithCredentials: true}),
		effect:  readOnly, done: done,
	}, timeout)
}

// ImportUser creates a user with exported credentials, in one step.
func (c *Client) ImportUser(u *api.UserInfo, decoy []byte, timeout env.Time, done func(Result)) {
	if u.GetCredential() != nil || u.GetCredentialSha512() == nil {
		c.PutUser(&api.PutUserRequest{
			Name: u.GetName(), Create: true, Decoy: decoy, Credential: u.GetCredential(), CredentialSha512: u.GetCredentialSha512(),
		}, timeout, done)
		return
	}
	c.startChecked(access.CheckUserName(u.Name), &operation{
		request: api.NewRequest(&api.AlterCredentialRequest{Name: u.Name, Mechanism: string(access.ScramSHA512), Credential: u.CredentialSha512, Decoy: decoy}),
		effect:  repeatable, target: targetMeta, done: done,
	}, timeout)
}

// ImportAcls is CreateAcls for any ACLs that a cluster can hold. Kafka's tools may have created some
// that have no effect.
func (c *Client) ImportAcls(list []*api.Acl, timeout env.Time, done func(Result)) {
	c.startChecked(checkAcls(list, access.Rule.CheckForm), &operation{
		request: api.NewRequest(&api.CreateAclsRequest{Acls: list, AllowIneffective: true}),
		effect:  repeatable, target: targetMeta, done: done,
	}, timeout)
}

// RestoreRecords appends a range of a backup. If the request has a topic id, it never reaches another
// topic of that name. The answer is in Response.
func (c *Client) RestoreRecords(q *api.RestoreRecordsRequest, timeout env.Time, done func(Result)) {
	request := &api.RestoreRecordsRequest{
		Topic: &api.TopicRef{Name: q.GetTopic().GetName()}, Partition: q.GetPartition(),
		Source: q.GetSource(), From: q.GetFrom(), To: q.GetTo(), Batches: q.GetBatches(), LogStart: q.GetLogStart(),
	}
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetPartition, topicRef: request.Topic, partition: api.Partition(request.Partition),
		incarnation: api.TopicID(q.GetTopic().GetId()), done: done,
	}, timeout)
}
