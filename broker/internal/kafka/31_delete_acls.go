package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxACLFilters limits the filters of a request, because each is compared with every ACL.
const maxACLFilters = 1000

// deleteACLs deletes the ACLs that the filters match. Each is listed under the first filter that
// matches it.
func deleteACLs(x *exchange, q *kmsg.DeleteACLsRequest, out *kmsg.DeleteACLsResponse) {
	out.Results = make([]kmsg.DeleteACLsResponseResult, len(q.Filters))
	refuse := func(code int16, message *string) {
		for i := range out.Results {
			out.Results[i].ErrorCode, out.Results[i].ErrorMessage = code, message
		}
	}
	if len(q.Filters) > maxACLFilters {
		refuse(codePolicyViolation, new(fmt.Sprintf("a request has at most %d filters", maxACLFilters)))
		return
	}
	x.allACLs(api.Acl_ALTER, refuse, func(rest []*api.Acl) {
		for i, filter := range q.Filters {
			var matching []*api.Acl
			matching, rest = takeMatching(rest, filter)
			for some := range slices.Chunk(matching, access.MaxAtOnce) {
				x.deleteSomeACLs(some, &out.Results[i])
			}
		}
	})
}

func (x *exchange) deleteSomeACLs(list []*api.Acl, out *kmsg.DeleteACLsResponseResult) {
	for _, a := range list {
		a.Host = cmp.Or(a.Host, access.Any) // as a filter, it must match no other ACL
	}
	x.change(&api.DeleteAclsRequest{Filters: list}, func(answer *api.Response) {
		for _, a := range list {
			r, e := shownRule(a), answer.GetError()
			out.MatchingACLs = append(out.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ErrorCode: errorCode(e), ErrorMessage: errorMessage(e),
				ResourceType: aclResources[r.Resource], ResourceName: r.Name, ResourcePatternType: aclPatterns[r.Pattern],
				Principal: r.Principal, Host: r.Host, Operation: aclOperations[r.Operation], PermissionType: aclPermissions[r.Permission],
			})
		}
	})
}
