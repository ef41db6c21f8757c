package core

import (
	"unicode/utf8"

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

// ExportShare asks a partition's leader for a group's share, with its ranges. The answer is in Response.
func (c *Client) ExportShare(p TopicPartition, group string, timeout env.Time, done func(Result)) {
	request := &api.DescribeSharesRequest{Topic: &api.TopicRef{Name: p.Topic}, Partition: int32(p.Partition), Group: group, WithRanges: true}
	c.startChecked(checkShareGroup(group), &operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p.Partition, incarnation: p.ID, done: done,
	}, timeout)
}

// ImportShare gives a partition's leader a share that has ranges.
func (c *Client) ImportShare(p TopicPartition, s *api.ShareInfo, timeout env.Time, done func(Result)) {
	request := &api.AlterShareRequest{Topic: &api.TopicRef{Name: p.Topic}, Partition: int32(p.Partition), Group: s.GetGroup(), Next: s.GetNext()}
	for _, r := range s.GetRanges() {
		request.Ranges = append(request.Ranges, &api.ShareRange{First: r.GetFirst(), Last: r.GetLast(), Deliveries: r.GetDeliveries()})
	}
	wrong := checkShareGroup(request.Group)
	if len(request.Ranges) == 0 {
		wrong = api.Errorf(api.Code_INVALID_REQUEST, "the share has no ranges; set its start offset with ResetShares")
	}
	c.startChecked(wrong, &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetPartition, topicRef: request.Topic, partition: p.Partition, incarnation: p.ID, done: done,
	}, timeout)
}

func checkShareGroup(name string) *api.Error {
	if name == "" || !utf8.ValidString(name) {
		return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot name a group: it is empty, or not UTF-8", name)
	}
	return nil
}
