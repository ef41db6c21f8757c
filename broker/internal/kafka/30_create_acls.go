package kafka

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createACLs adds the valid ACLs of a request, as many in one change as the node takes.
func createACLs(x *exchange, q *kmsg.CreateACLsRequest, out *kmsg.CreateACLsResponse) {
	out.Results = make([]kmsg.CreateACLsResponseResult, len(q.Creations))
	refuse := func(code int16, message *string) {
		for i := range out.Results {
			out.Results[i].ErrorCode, out.Results[i].ErrorMessage = code, message
		}
	}
	if len(q.Creations) > access.MaxRules {
		refuse(codePolicyViolation, new(fmt.Sprintf("a cluster has at most %d ACLs", access.MaxRules)))
		return
	}
	x.withACLs(api.Acl_ALTER, refuse, func() {
		results := out.Results
		for some := range slices.Chunk(q.Creations, access.MaxAtOnce) {
			x.createSomeACLs(some, results)
			results = results[len(some):]
		}
	})
}

func (x *exchange) createSomeACLs(list []kmsg.CreateACLsRequestCreation, results []kmsg.CreateACLsResponseResult) {
	change := &api.CreateAclsRequest{AllowIneffective: true}
	var valid []*kmsg.CreateACLsResponseResult
	for i, c := range list {
		r, e := ruleToCreate(c)
		if results[i].ErrorCode, results[i].ErrorMessage = errorCode(e), errorMessage(e); e == nil {
			change.Acls, valid = append(change.Acls, r.Acl()), append(valid, &results[i])
		}
	}
	if len(valid) == 0 {
		return
	}
	x.change(change, func(r *api.Response) {
		for _, result := range valid {
			result.ErrorCode, result.ErrorMessage = errorCode(r.GetError()), errorMessage(r.GetError())
		}
	})
}

// ruleToCreate is the inverse of shownRule. It refuses what nodes could not enforce.
func ruleToCreate(c kmsg.CreateACLsRequestCreation) (access.Rule, *api.Error) {
	r := ruleOf(aclFields{
		ResourceType: c.ResourceType, ResourceName: &c.ResourceName, ResourcePatternType: c.ResourcePatternType,
		Principal: &c.Principal, Host: &c.Host, Operation: c.Operation, PermissionType: c.PermissionType,
	})
	switch {
	case r.Resource < 0 || r.Operation < 0:
		return r, api.Errorf(api.Code_INVALID_REQUEST, "no ACL can have the operation %v on a %v, because delegation tokens and two-phase commits are not served", c.Operation, c.ResourceType)
	case r.Host == "":
		return r, api.Errorf(api.Code_INVALID_REQUEST, "the host of an ACL is empty; give an IP address, or * for all")
	case r.Resource == api.Acl_CLUSTER && (r.Name != clusterResource || r.Pattern != api.Acl_LITERAL):
		return r, api.Errorf(api.Code_INVALID_REQUEST, "there is one cluster: its name is %s, and the pattern LITERAL", clusterResource)
	case r.Resource == api.Acl_CLUSTER:
		r.Name = access.ClusterName
	case r.Resource == api.Acl_TOPIC && r.Pattern == api.Acl_LITERAL:
		r.Name = topicRef(r.Name).Name
	}
	if r.Host == access.Any {
		r.Host = ""
	}
	return r, r.CheckForm()
}
