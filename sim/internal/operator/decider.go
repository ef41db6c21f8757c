package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// decider is the slow and obvious model of what a principal may do, as docs/reference/permissions.md says it.
type decider struct {
	rules     []access.Rule
	principal string
}

func (d decider) may(o api.Acl_Operation, kind api.Acl_Resource, name string) (allowed bool) {
	for _, r := range d.rules {
		named := r.Name == name || r.Pattern == api.Acl_LITERAL && r.Name == "*" || r.Pattern == api.Acl_PREFIXED && strings.HasPrefix(name, r.Name)
		if !named || r.Resource != kind || r.Principal != d.principal && r.Principal != "User:*" {
			continue
		}
		meant := r.Operation == o || r.Operation == api.Acl_ALL_OPERATIONS
		implied := o == api.Acl_DESCRIBE &&
			slices.Contains([]api.Acl_Operation{api.Acl_READ, api.Acl_WRITE, api.Acl_DELETE, api.Acl_ALTER}, r.Operation) ||
			o == api.Acl_DESCRIBE_CONFIGS && r.Operation == api.Acl_ALTER_CONFIGS
		if r.Permission == api.Acl_DENY && meant {
			return false
		}
		allowed = allowed || r.Permission == api.Acl_ALLOW && (meant || implied)
	}
	return allowed
}

func (d decider) topic(o api.Acl_Operation, name string) bool { return d.may(o, api.Acl_TOPIC, name) }
func (d decider) group(o api.Acl_Operation, name string) bool { return d.may(o, api.Acl_GROUP, name) }
func (d decider) cluster(o api.Acl_Operation) bool            { return d.may(o, api.Acl_CLUSTER, "cluster") }

func (d decider) seesTopic(name string) bool {
	return name == api.GroupsTopic || d.topic(api.Acl_DESCRIBE, name) || d.topic(api.Acl_DESCRIBE_CONFIGS, name) || d.cluster(api.Acl_ALTER)
}

// writesSomewhere tries each name of an ACL, and a longer one that no ACL has.
func (d decider) writesSomewhere() bool {
	return slices.ContainsFunc(d.rules, func(r access.Rule) bool {
		return d.topic(api.Acl_WRITE, r.Name) || d.topic(api.Acl_WRITE, r.Name+"?")
	})
}

// decision says whether a request is allowed.
type decision struct {
	request api.RequestBody
	allowed bool
}

// decisions decides one request of each kind about a topic and a group.
func (d decider) decisions(topic, group string) []decision {
	ref, partition := &api.TopicRef{Name: topic}, &api.GroupPartition{Topic: topic}
	offsets := []*api.GroupOffset{{Partition: partition}}
	reads, describes, member := d.topic(api.Acl_READ, topic), d.topic(api.Acl_DESCRIBE, topic), d.group(api.Acl_READ, group)
	alters, inspects := d.cluster(api.Acl_ALTER), d.cluster(api.Acl_DESCRIBE)
	return []decision{
		{&api.MetadataRequest{Topics: []*api.TopicRef{{Name: api.GroupsTopic}, ref}}, d.seesTopic(topic)},
		{&api.CreateTopicRequest{Name: topic}, d.cluster(api.Acl_CREATE) || d.topic(api.Acl_CREATE, topic)},
		{&api.DeleteTopicRequest{Topic: ref}, d.topic(api.Acl_DELETE, topic)},
		{&api.AlterTopicRequest{Topic: ref}, d.topic(api.Acl_ALTER_CONFIGS, topic)},
		{&api.AlterSettingsRequest{}, d.cluster(api.Acl_ALTER_CONFIGS)},
		{&api.DescribeSettingsRequest{}, d.cluster(api.Acl_DESCRIBE_CONFIGS)},
		{&api.AddPartitionsRequest{Topic: ref}, d.topic(api.Acl_ALTER, topic)},
		{&api.ProduceRequest{Topic: ref}, d.topic(api.Acl_WRITE, topic)},
		{&api.FetchRequest{Topic: ref}, reads},
		{&api.FetchRequest{Topic: &api.TopicRef{Id: 1}}, false},
		{&api.ListOffsetsRequest{Topic: ref}, describes},
		{&api.DescribeProducersRequest{Topic: ref}, reads},
		{&api.DeleteRecordsRequest{Topic: ref}, d.topic(api.Acl_DELETE, topic)},
		{&api.InitProducerRequest{}, d.writesSomewhere() || d.cluster(api.Acl_IDEMPOTENT_WRITE)},
		{&api.JoinGroupRequest{Group: group, Topics: []string{topic}}, member && describes},
		{&api.BeatRequest{Group: group}, member},
		{&api.LeaveGroupRequest{Group: group}, member},
		{&api.CommitOffsetsRequest{Group: group, Offsets: offsets}, member && reads},
		{&api.ResetOffsetsRequest{Group: group, Offsets: offsets}, member && reads},
		{&api.FetchOffsetsRequest{Group: group, Partitions: []*api.GroupPartition{partition}}, d.group(api.Acl_DESCRIBE, group) && describes},
		{&api.AlterGroupConfigsRequest{Group: group}, d.group(api.Acl_ALTER_CONFIGS, group)},
		{&api.DescribeGroupConfigsRequest{Group: group}, d.group(api.Acl_DESCRIBE_CONFIGS, group)},
		{&api.DeleteGroupRequest{Group: group}, d.group(api.Acl_DELETE, group)},
		{&api.DescribeGroupRequest{Group: group}, d.group(api.Acl_DESCRIBE, group)},
		{&api.ListGroupsRequest{}, true},
		{&api.AuthorizeRequest{Resource: api.Acl_TOPIC, Names: []string{topic}, Operation: api.Acl_READ}, reads},
		{&api.MoveReplicaRequest{}, alters}, {&api.ReassignRequest{}, alters}, {&api.ElectLeaderRequest{}, alters}, {&api.RemoveNodeRequest{}, alters},
		{&api.DrainNodeRequest{}, alters}, {&api.DemoteNodeRequest{}, alters}, {&api.RecoverPartitionRequest{}, alters},
		{&api.PutUserRequest{}, alters}, {&api.AlterCredentialRequest{}, alters}, {&api.DeleteUserRequest{}, alters},
		{&api.CreateAclsRequest{}, alters}, {&api.DeleteAclsRequest{}, alters},
		{&api.DescribeNodeRequest{}, inspects}, {&api.DescribeUsersRequest{}, inspects}, {&api.DescribeAclsRequest{}, inspects},
		{&api.AlterQuotasRequest{}, d.cluster(api.Acl_ALTER_CONFIGS)}, {&api.DescribeQuotasRequest{}, d.cluster(api.Acl_DESCRIBE_CONFIGS)},
		{&api.CopySegmentRequest{}, d.cluster(api.Acl_CLUSTER_ACTION)},
	}
}

// denials has the error for a missing permission on each kind of resource.
var denials = [...]api.Code{
	api.Acl_TOPIC: api.Code_TOPIC_AUTHORIZATION_FAILED, api.Acl_GROUP: api.Code_GROUP_AUTHORIZATION_FAILED,
	api.Acl_CLUSTER: api.Code_CLUSTER_AUTHORIZATION_FAILED,
}

// compare describes the first decision in which the broker's index differs from the model; "" if
// there is none. It tries the given names for topics and groups.
func (d decider) compare(index *access.Index, names []string) string {
	may := func(n access.Need) bool { return index.Allows(d.principal, n) }
	for i, topic := range names {
		group := names[(i+1)%len(names)]
		for _, want := range d.decisions(topic, group) {
			q := api.NewRequest(want.request)
			switch missing, allowed := access.Check(q, may); {
			case allowed && !want.allowed:
				return fmt.Sprintf("%s is allowed (topic %s, group %s)", q.Kind(), topic, group)
			case !allowed && (want.allowed || missing.Error(d.principal).Code != denials[missing.Resource]):
				return fmt.Sprintf("%s is denied (topic %s, group %s) with %v", q.Kind(), topic, group, missing.Error(d.principal))
			}
		}
		if what := d.compareAnswers(may, topic); what != "" {
			return what
		}
	}
	return ""
}

// compareAnswers is compare for the answers that hide a topic or a group of the given name.
func (d decider) compareAnswers(may func(access.Need) bool, name string) string {
	filter := func(body api.ResponseBody) *api.Response { return access.Filter(api.NewResponse(body), may) }
	topics := filter(&api.MetadataResponse{Topics: []*api.TopicInfo{{Name: name}}}).GetMetadata().GetTopics()
	groups := filter(&api.ListGroupsResponse{Groups: []*api.GroupSummary{{Group: name}}}).GetListGroups().GetGroups()
	offsets := filter(&api.FetchOffsetsResponse{Offsets: []*api.GroupOffset{{Partition: &api.GroupPartition{Topic: name}}}}).GetFetchOffsets().GetOffsets()
	switch {
	case len(topics) > 0 != d.seesTopic(name):
		return fmt.Sprintf("metadata shows %d topics of the name %s", len(topics), name)
	case len(groups) > 0 != (d.group(api.Acl_DESCRIBE, name) || d.cluster(api.Acl_DESCRIBE)):
		return fmt.Sprintf("the list of groups shows %d of the name %s", len(groups), name)
	case len(offsets) > 0 != d.topic(api.Acl_DESCRIBE, name):
		return fmt.Sprintf("a group's offsets show %d in topic %s", len(offsets), name)
	}
	return ""
}
