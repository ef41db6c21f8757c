package kafka

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeACLs lists the ACLs that a filter matches, grouped by resource.
func describeACLs(x *exchange, q *kmsg.DescribeACLsRequest, out *kmsg.DescribeACLsResponse) {
	refuse := func(code int16, message *string) { out.ErrorCode, out.ErrorMessage = code, message }
	x.allACLs(api.Acl_DESCRIBE, refuse, func(all []*api.Acl) {
		matching, _ := takeMatching(all, aclFields{
			ResourceType: q.ResourceType, ResourceName: q.ResourceName, ResourcePatternType: q.ResourcePatternType,
			Principal: q.Principal, Host: q.Host, Operation: q.Operation, PermissionType: q.PermissionType,
		})
		places := make(map[access.Rule]int)
		for _, a := range matching {
			r := shownRule(a)
			resource := access.Rule{Resource: r.Resource, Name: r.Name, Pattern: r.Pattern}
			if _, listed := places[resource]; !listed {
				places[resource] = len(out.Resources)
				out.Resources = append(out.Resources, kmsg.DescribeACLsResponseResource{
					ResourceType: aclResources[r.Resource], ResourceName: r.Name, ResourcePatternType: aclPatterns[r.Pattern],
				})
			}
			group := &out.Resources[places[resource]]
			group.ACLs = append(group.ACLs, kmsg.DescribeACLsResponseResourceACL{
				Principal: r.Principal, Host: r.Host, Operation: aclOperations[r.Operation], PermissionType: aclPermissions[r.Permission],
			})
		}
	})
}
