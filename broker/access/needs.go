package access

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Need is a permission that a request needs: an operation on a resource. A request may need
// several.
type Need struct {
	Operation api.Acl_Operation
	Resource  api.Acl_Resource
	Name      string
	// Some means that permission on at least one resource of this kind is enough, no matter which.
	// Name is then empty.
	Some bool
	// SuperUser means that no ACL is enough. No other field is set then.
	SuperUser bool
}

// Error returns the error for a request whose sender lacks the permission n.
func (n Need) Error(principal string) *api.Error {
	code, what := api.Code_CLUSTER_AUTHORIZATION_FAILED, "the cluster"
	switch n.Resource {
	case api.Acl_TOPIC:
		code, what = api.Code_TOPIC_AUTHORIZATION_FAILED, fmt.Sprintf("topic %+q", n.Name)
	case api.Acl_GROUP:
		code, what = api.Code_GROUP_AUTHORIZATION_FAILED, fmt.Sprintf("group %+q", n.Name)
	case api.Acl_TRANSACTIONAL_ID:
		code, what = api.Code_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, fmt.Sprintf("transactional id %+q", n.Name)
	}
	switch {
	case n.SuperUser:
		return api.Errorf(code, "%s is not a super user, which backup and restore need; use a principal of serve --super-users", principal)
	case n.Some:
		what = "any topic"
	case n.Name == "" && n.Resource == api.Acl_TOPIC:
		return api.Errorf(code, "a topic is named by its id alone, and what %s may do goes by names; give its name too", principal)
	}
	return api.Errorf(code, "%s is not allowed to %v on %s; who may alter the cluster can allow it with acl add", principal, n.Operation, what)
}

func cluster(o api.Acl_Operation) Need {
	return Need{Operation: o, Resource: api.Acl_CLUSTER, Name: ClusterName}
}

func topic(o api.Acl_Operation, name string) Need {
	return Need{Operation: o, Resource: api.Acl_TOPIC, Name: name}
}

func group(o api.Acl_Operation, name string) Need {
	return Need{Operation: o, Resource: api.Acl_GROUP, Name: name}
}

func transactionalID(o api.Acl_Operation, name string) Need {
	return Need{Operation: o, Resource: api.Acl_TRANSACTIONAL_ID, Name: name}
}

// transact is the permission that every request of a transactional producer needs.
func transact(t *api.Transactor) Need { return transactionalID(api.Acl_WRITE, t.GetTransactionalId()) }

// Check asks may() for each permission that a request needs. It returns the first missing one; ok
// is true if none is missing. Anybody may ask for a list of all topics or groups, because Filter
// removes what the sender may not see. Anybody may send a request without a body, too: it opens a
// link, and has no effect. A type that is not listed needs CLUSTER_ACTION, like requests between
// nodes.
func Check(q *api.Request, may func(Need) bool) (missing Need, ok bool) {
	switch body := q.GetBody().(type) {
	case nil, *api.Request_Sasl:
		return Need{}, true
	case *api.Request_Authorize:
		return checkAuthorize(body.Authorize, may)
	case *api.Request_Produce:
		if t := body.Produce.GetTransactor(); t != nil && !may(transact(t)) {
			return transact(t), false
		}
		return checkNeed(topic(api.Acl_WRITE, body.Produce.GetTopic().GetName()), may)
	case *api.Request_Fetch:
		return checkNeed(topic(api.Acl_READ, body.Fetch.GetTopic().GetName()), may)
	case *api.Request_AwaitRecords:
		return checkPositions(body.AwaitRecords, may)
	case *api.Request_DescribeProducers:
		return checkNeed(topic(api.Acl_READ, body.DescribeProducers.GetTopic().GetName()), may)
	case *api.Request_ListOffsets:
		return checkNeed(topic(api.Acl_DESCRIBE, body.ListOffsets.GetTopic().GetName()), may)
	case *api.Request_DeleteRecords:
		return checkNeed(topic(api.Acl_DELETE, body.DeleteRecords.GetTopic().GetName()), may)
	case *api.Request_InitProducer, *api.Request_Admit:
		if may(cluster(api.Acl_IDEMPOTENT_WRITE)) {
			return Need{}, true
		}
		return checkNeed(Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Some: true}, may)
	case *api.Request_Metadata:
		return checkMetadata(body.Metadata, may)
	case *api.Request_CreateTopic:
		if may(cluster(api.Acl_CREATE)) {
			return Need{}, true
		}
		return checkNeed(topic(api.Acl_CREATE, body.CreateTopic.GetName()), may)
	case *api.Request_DeleteTopic:
		return checkNeed(topic(api.Acl_DELETE, body.DeleteTopic.GetTopic().GetName()), may)
	case *api.Request_AlterTopic:
		return checkNeed(topic(api.Acl_ALTER_CONFIGS, body.AlterTopic.GetTopic().GetName()), may)
	case *api.Request_AlterSettings:
		return checkNeed(cluster(api.Acl_ALTER_CONFIGS), may)
	case *api.Request_DescribeSettings:
		return checkNeed(cluster(api.Acl_DESCRIBE_CONFIGS), may)
	case *api.Request_AddPartitions:
		return checkNeed(topic(api.Acl_ALTER, body.AddPartitions.GetTopic().GetName()), may)
	case *api.Request_MoveReplica, *api.Request_Reassign, *api.Request_ElectLeader, *api.Request_RemoveNode,
		*api.Request_DrainNode, *api.Request_DemoteNode, *api.Request_RecoverPartition,
		*api.Request_PutUser, *api.Request_AlterCredential, *api.Request_DeleteUser, *api.Request_CreateAcls, *api.Request_DeleteAcls:
		return checkNeed(cluster(api.Acl_ALTER), may)
	case *api.Request_AlterQuotas:
		return checkNeed(cluster(api.Acl_ALTER_CONFIGS), may)
	case *api.Request_DescribeQuotas:
		return checkNeed(cluster(api.Acl_DESCRIBE_CONFIGS), may)
	case *api.Request_RestoreRecords, *api.Request_PauseCommits:
		return Need{SuperUser: true}, false
	case *api.Request_DescribeNode, *api.Request_DescribeUsers, *api.Request_DescribeAcls:
		if q.GetDescribeUsers().GetWithCredentials() {
			return Need{SuperUser: true}, false
		}
		return checkNeed(cluster(api.Acl_DESCRIBE), may)
	}
	return checkGroup(q, may)
}

// checkGroup is the part of Check for requests about consumer groups.
func checkGroup(q *api.Request, may func(Need) bool) (missing Need, ok bool) {
	switch body := q.GetBody().(type) {
	case *api.Request_JoinGroup:
		return checkSubscription(body.JoinGroup.GetGroup(), body.JoinGroup.GetTopics(), may)
	case *api.Request_ConsumerBeat:
		r := body.ConsumerBeat
		return checkSubscription(r.GetGroup(), slices.Concat(r.GetNames().GetTopics(), r.GetPattern().GetTopics()), may)
	case *api.Request_ClassicJoin:
		return checkNeed(group(api.Acl_READ, body.ClassicJoin.GetGroup()), may)
	case *api.Request_ClassicSync:
		return checkNeed(group(api.Acl_READ, body.ClassicSync.GetGroup()), may)
	case *api.Request_ClassicBeat:
		return checkNeed(group(api.Acl_READ, body.ClassicBeat.GetGroup()), may)
	case *api.Request_RemoveMembers:
		return checkNeed(group(api.Acl_READ, body.RemoveMembers.GetGroup()), may)
	case *api.Request_Beat:
		return checkNeed(group(api.Acl_READ, body.Beat.GetGroup()), may)
	case *api.Request_Acquire:
		return checkShares(body.Acquire.GetGroup(), body.Acquire.GetSources(), may)
	case *api.Request_Acknowledge:
		return checkShares(body.Acknowledge.GetGroup(), []*api.AcquireRequest_Source{{Topic: body.Acknowledge.GetTopic()}}, may)
	case *api.Request_LeaveGroup:
		return checkNeed(group(api.Acl_READ, body.LeaveGroup.GetGroup()), may)
	case *api.Request_CommitOffsets:
		if t := body.CommitOffsets.GetTransactor(); t != nil && !may(transact(t)) {
			return transact(t), false
		}
		return checkOffsets(body.CommitOffsets.GetGroup(), body.CommitOffsets.GetOffsets(), may)
	case *api.Request_ResetOffsets:
		return checkOffsets(body.ResetOffsets.GetGroup(), body.ResetOffsets.GetOffsets(), may)
	case *api.Request_FetchOffsets:
		r := body.FetchOffsets
		return checkPartitions(group(api.Acl_DESCRIBE, r.GetGroup()), api.Acl_DESCRIBE, r.GetPartitions(), may)
	case *api.Request_DeleteOffsets:
		r := body.DeleteOffsets
		return checkPartitions(group(api.Acl_DELETE, r.GetGroup()), api.Acl_READ, r.GetPartitions(), may)
	case *api.Request_AlterGroupConfigs:
		return checkGroupConfigs(body.AlterGroupConfigs, may)
	case *api.Request_DescribeGroupConfigs:
		if name := body.DescribeGroupConfigs.GetGroup(); name != "" {
			return checkNeed(group(api.Acl_DESCRIBE_CONFIGS, name), may)
		}
		return checkNeed(cluster(api.Acl_DESCRIBE_CONFIGS), may)
	case *api.Request_DeleteGroup:
		return checkNeed(group(api.Acl_DELETE, body.DeleteGroup.GetGroup()), may)
	case *api.Request_DescribeGroup:
		return checkNeed(group(api.Acl_DESCRIBE, body.DescribeGroup.GetGroup()), may)
	case *api.Request_ListGroups:
		return Need{}, true
	}
	return checkTransaction(q, may)
}

// checkTransaction is the part of Check for requests about transactions, and for unknown requests.
func checkTransaction(q *api.Request, may func(Need) bool) (missing Need, ok bool) {
	switch body := q.GetBody().(type) {
	case *api.Request_InitTransactor:
		return checkNeed(transact(body.InitTransactor.GetTransactor()), may)
	case *api.Request_AddToTransaction:
		r := body.AddToTransaction
		if n, ok := checkPartitions(transact(r.GetTransactor()), api.Acl_WRITE, r.GetPartitions(), may); !ok || r.GetGroup() == "" {
			return n, ok
		}
		return checkNeed(group(api.Acl_READ, r.GetGroup()), may)
	case *api.Request_EndTransaction:
		return checkNeed(transact(body.EndTransaction.GetTransactor()), may)
	case *api.Request_DescribeTransaction:
		return checkNeed(transactionalID(api.Acl_DESCRIBE, body.DescribeTransaction.GetTransactionalId()), may)
	case *api.Request_AbortTransaction:
		return checkNeed(cluster(api.Acl_ALTER), may)
	case *api.Request_ListTransactions:
		return Need{}, true
	}
	// Join, UpdateNode, ReplicaChanged, CopySegment, Enlist, WriteMarker, DescribeShares and AlterShare are
	// requests between nodes.
	return checkNeed(cluster(api.Acl_CLUSTER_ACTION), may)
}

func checkNeed(n Need, may func(Need) bool) (Need, bool) { return n, may(n) }

func checkPositions(q *api.AwaitRecordsRequest, may func(Need) bool) (Need, bool) {
	for _, p := range q.GetPositions() {
		if n := topic(api.Acl_READ, p.GetTopic().GetName()); !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkAuthorize checks a question about permissions. It needs the operation that it names, if any.
func checkAuthorize(q *api.AuthorizeRequest, may func(Need) bool) (Need, bool) {
	for _, name := range q.GetNames() {
		if n := (Need{Operation: q.Operation, Resource: q.Resource, Name: name}); n.Operation != api.Acl_ANY_OPERATION && !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkMetadata checks a request for metadata. A principal that may move replicas sees all topics:
// to drain a node, it must find every replica on that node.
func checkMetadata(q *api.MetadataRequest, may func(Need) bool) (Need, bool) {
	if may(cluster(api.Acl_ALTER)) {
		return Need{}, true
	}
	for _, ref := range q.GetTopics() {
		if !canSeeTopic(ref.GetName(), may) {
			return topic(api.Acl_DESCRIBE, ref.GetName()), false
		}
	}
	return Need{}, true
}

// canSeeTopic reports whether a principal sees a topic in metadata. Everybody sees GroupsTopic,
// because clients need it to find the coordinators of consumer groups. Whoever may describe a topic's
// configs sees the topic, too, because they are part of its metadata.
func canSeeTopic(name string, may func(Need) bool) bool {
	return name == api.GroupsTopic || may(topic(api.Acl_DESCRIBE, name)) || may(topic(api.Acl_DESCRIBE_CONFIGS, name))
}

// checkSubscription checks a request by which a member of a group subscribes to topics.
func checkSubscription(name string, topics []string, may func(Need) bool) (Need, bool) {
	if n := group(api.Acl_READ, name); !may(n) {
		return n, false
	}
	for _, name := range topics {
		if n := topic(api.Acl_DESCRIBE, name); !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkGroupConfigs checks a change of a group's configs. Nodes write dead letters in their own name, so whoever names
// the topic for them must be allowed to write there.
func checkGroupConfigs(q *api.AlterGroupConfigsRequest, may func(Need) bool) (Need, bool) {
	if n := group(api.Acl_ALTER_CONFIGS, q.GetGroup()); !may(n) {
		return n, false
	}
	for _, c := range q.GetSet() {
		namesTopic := c.GetName() == api.DeadLetterTopicConfig && c.GetValue() != ""
		if n := topic(api.Acl_WRITE, c.GetValue()); namesTopic && !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkShares checks a request by which a member of a share group acquires or acknowledges records.
func checkShares(name string, sources []*api.AcquireRequest_Source, may func(Need) bool) (Need, bool) {
	if n := group(api.Acl_READ, name); !may(n) {
		return n, false
	}
	for _, s := range sources {
		if n := topic(api.Acl_READ, s.GetTopic().GetName()); !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkPartitions checks one permission, and then an operation on the topics of partitions.
func checkPartitions(first Need, o api.Acl_Operation, list []*api.GroupPartition, may func(Need) bool) (Need, bool) {
	if !may(first) {
		return first, false
	}
	for _, p := range list {
		if n := topic(o, p.GetTopic()); !may(n) {
			return n, false
		}
	}
	return Need{}, true
}

// checkOffsets checks a request that sets offsets: it needs READ on the group and on the topics.
// ACLs match topic names, but offsets are stored by topic id, so the coordinator verifies that name
// and id agree.
func checkOffsets(name string, list []*api.GroupOffset, may func(Need) bool) (Need, bool) {
	if n := group(api.Acl_READ, name); !may(n) {
		return n, false
	}
	for _, o := range list {
		if n := topic(api.Acl_READ, o.GetPartition().GetTopic()); !may(n) {
			return n, false
		}
	}
	return Need{}, true
}
