package kafka

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// clusterResource is the name by which Kafka's clients know access.ClusterName.
const clusterResource = "kafka-cluster"

// These lists have Kafka's values in an ACL, indexed by ours.
var (
	aclOperations = []kmsg.ACLOperation{
		api.Acl_ANY_OPERATION:    kmsg.ACLOperationAny,
		api.Acl_ALL_OPERATIONS:   kmsg.ACLOperationAll,
		api.Acl_READ:             kmsg.ACLOperationRead,
		api.Acl_WRITE:            kmsg.ACLOperationWrite,
		api.Acl_CREATE:           kmsg.ACLOperationCreate,
		api.Acl_DELETE:           kmsg.ACLOperationDelete,
		api.Acl_ALTER:            kmsg.ACLOperationAlter,
		api.Acl_DESCRIBE:         kmsg.ACLOperationDescribe,
		api.Acl_CLUSTER_ACTION:   kmsg.ACLOperationClusterAction,
		api.Acl_ALTER_CONFIGS:    kmsg.ACLOperationAlterConfigs,
		api.Acl_DESCRIBE_CONFIGS: kmsg.ACLOperationDescribeConfigs,
		api.Acl_IDEMPOTENT_WRITE: kmsg.ACLOperationIdempotentWrite,
	}
	aclResources = []kmsg.ACLResourceType{
		api.Acl_ANY_RESOURCE:     kmsg.ACLResourceTypeAny,
		api.Acl_TOPIC:            kmsg.ACLResourceTypeTopic,
		api.Acl_GROUP:            kmsg.ACLResourceTypeGroup,
		api.Acl_CLUSTER:          kmsg.ACLResourceTypeCluster,
		api.Acl_TRANSACTIONAL_ID: kmsg.ACLResourceTypeTransactionalId,
	}
	aclPatterns = []kmsg.ACLResourcePatternType{
		api.Acl_ANY_PATTERN: kmsg.ACLResourcePatternTypeAny,
		api.Acl_LITERAL:     kmsg.ACLResourcePatternTypeLiteral,
		api.Acl_PREFIXED:    kmsg.ACLResourcePatternTypePrefixed,
		api.Acl_MATCH:       kmsg.ACLResourcePatternTypeMatch,
	}
	aclPermissions = []kmsg.ACLPermissionType{
		api.Acl_ANY_PERMISSION: kmsg.ACLPermissionTypeAny,
		api.Acl_ALLOW:          kmsg.ACLPermissionTypeAllow,
		api.Acl_DENY:           kmsg.ACLPermissionTypeDeny,
	}
)

// aclFields has the fields of an ACL or a filter, for which each request has a type of its own.
type aclFields = kmsg.DeleteACLsRequestFilter

// ruleOf translates an ACL or a filter, except for the name of its resource. A value that we do not
// have becomes -1, which is invalid in an ACL and matches nothing in a filter.
func ruleOf(f aclFields) access.Rule {
	none := new("")
	return access.Rule{
		Principal: *cmp.Or(f.Principal, none), Host: *cmp.Or(f.Host, none), Name: *cmp.Or(f.ResourceName, none),

		Operation:  api.Acl_Operation(slices.Index(aclOperations, f.Operation)),
		Resource:   api.Acl_Resource(slices.Index(aclResources, f.ResourceType)),
		Pattern:    api.Acl_Pattern(slices.Index(aclPatterns, f.ResourcePatternType)),
		Permission: api.Acl_Permission(slices.Index(aclPermissions, f.PermissionType)),
	}
}

// hasEmptyText reports whether a field is empty but not null. No ACL has such a field, while
// access.Rule would take it for a wildcard.
func hasEmptyText(f aclFields) bool {
	return slices.ContainsFunc([]*string{f.Principal, f.Host, f.ResourceName}, func(text *string) bool { return text != nil && *text == "" })
}

// shownRule returns an ACL with the names that clients see.
func shownRule(a *api.Acl) access.Rule {
	r := access.RuleOf(a)
	r.Host = cmp.Or(r.Host, access.Any)
	switch {
	case r.Resource == api.Acl_CLUSTER:
		r.Name = clusterResource
	case r.Resource == api.Acl_TOPIC && r.Pattern == api.Acl_LITERAL:
		r.Name = topicName(r.Name)
	}
	return r
}

// takeMatching splits a list of ACLs into those that a filter matches and the rest, which reuses the
// list. The gateway matches by itself, because filters go by the names that clients see.
func takeMatching(list []*api.Acl, f aclFields) (matching, rest []*api.Acl) {
	if hasEmptyText(f) {
		return nil, list
	}
	filter := ruleOf(f)
	rest = slices.DeleteFunc(list, func(a *api.Acl) bool {
		fits := filter.Fits(shownRule(a))
		if fits {
			matching = append(matching, a)
		}
		return fits
	})
	return matching, rest
}

// aclRefusal answers a whole request with one error.
type aclRefusal func(code int16, message *string)

// withACLs calls done if ACLs are enforced, and the client may perform an operation on the cluster.
func (x *exchange) withACLs(o api.Acl_Operation, refuse aclRefusal, done func()) {
	if !x.conn.cfg.EnforcesACLs {
		refuse(codeSecurityDisabled, new("this node enforces no ACLs; start it with --auth, or prepare them with reprise acl add"))
		return
	}
	x.checkCluster(o, func(e *api.Error) {
		if e != nil {
			refuse(errorCode(e), errorMessage(e))
			return
		}
		done()
	})
}

// allACLs is like withACLs, and looks all ACLs up.
func (x *exchange) allACLs(o api.Acl_Operation, refuse aclRefusal, done func([]*api.Acl)) {
	x.withACLs(o, refuse, func() {
		x.retry(&api.DescribeAclsRequest{}, func(r *api.Response) {
			if e := r.GetError(); e != nil {
				refuse(errorCode(e), errorMessage(e))
				return
			}
			done(r.GetDescribeAcls().GetAcls())
		})
	})
}
