package access

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// UserPrefix is the beginning of every principal's name.
	UserPrefix = "User:"
	// Everyone is the wildcard principal: an ACL that names it applies to all principals.
	Everyone = UserPrefix + "*"
	// Any is the wildcard resource name: a LITERAL ACL with this name matches every topic or group.
	Any = "*"
	// ClusterName is the name of the only resource of the kind CLUSTER.
	ClusterName = "cluster"
)

// Bounds of users and ACLs.
const (
	// MaxUsers and MaxRules are the most users and ACLs that a cluster can have.
	MaxUsers = 10_000
	MaxRules = 10_000
	// MaxAtOnce is the most ACLs, or filters for ACLs, in one request.
	MaxAtOnce = 100

	maxNameBytes      = 255
	maxPrincipalBytes = 260
)

// Rule is an ACL.
type Rule struct {
	Principal  string
	Operation  api.Acl_Operation
	Resource   api.Acl_Resource
	Name       string
	Pattern    api.Acl_Pattern
	Permission api.Acl_Permission
}

// RuleOf converts an api.Acl, which may be an ACL or an ACL filter, to a Rule.
func RuleOf(a *api.Acl) Rule {
	return Rule{a.GetPrincipal(), a.GetOperation(), a.GetResource(), a.GetName(), a.GetPattern(), a.GetPermission()}
}

// Acl converts the rule to an api.Acl.
func (r Rule) Acl() *api.Acl {
	return &api.Acl{
		Principal: r.Principal, Operation: r.Operation, Resource: r.Resource,
		Name: r.Name, Pattern: r.Pattern, Permission: r.Permission,
	}
}

// Compare orders rules. It returns 0 only for equal rules.
func (r Rule) Compare(o Rule) int {
	return cmp.Or(
		strings.Compare(r.Principal, o.Principal), cmp.Compare(r.Resource, o.Resource),
		cmp.Compare(r.Pattern, o.Pattern), strings.Compare(r.Name, o.Name),
		cmp.Compare(r.Operation, o.Operation), cmp.Compare(r.Permission, o.Permission),
	)
}

// String returns the rule in readable form.
func (r Rule) String() string {
	return fmt.Sprintf("%v %q %v on %v %v %q", r.Permission, r.Principal, r.Operation, r.Pattern, r.Resource, r.Name)
}

// operations lists the operations that an ACL can name for each kind of resource. ALL_OPERATIONS is
// always possible, and not listed.
var operations = map[api.Acl_Resource]mask{
	api.Acl_TOPIC: bits(api.Acl_READ, api.Acl_WRITE, api.Acl_CREATE, api.Acl_DELETE, api.Acl_ALTER,
		api.Acl_DESCRIBE, api.Acl_ALTER_CONFIGS),
	api.Acl_GROUP:   bits(api.Acl_READ, api.Acl_DELETE, api.Acl_DESCRIBE),
	api.Acl_CLUSTER: bits(api.Acl_CREATE, api.Acl_ALTER, api.Acl_DESCRIBE, api.Acl_CLUSTER_ACTION),
}

// Check returns an error if the rule is not a valid ACL.
func (r Rule) Check() *api.Error {
	some, known := operations[r.Resource]
	switch {
	case !known:
		return api.Errorf(api.Code_INVALID_REQUEST, "an ACL is about a topic, a group or the cluster, not %v", r.Resource)
	case !ValidPrincipal(r.Principal):
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%+q is no principal; it is %s and a user's name, the subject of a certificate, or *, of at most %d bytes", clip(r.Principal), UserPrefix, maxPrincipalBytes)
	case r.Permission != api.Acl_ALLOW && r.Permission != api.Acl_DENY:
		return api.Errorf(api.Code_INVALID_REQUEST, "an ACL allows or denies, not %v", r.Permission)
	case r.Operation != api.Acl_ALL_OPERATIONS && (r.Operation <= 0 || r.Operation > lastOperation || some&bits(r.Operation) == 0):
		return api.Errorf(api.Code_INVALID_REQUEST, "operation %v means nothing on a %v", r.Operation, r.Resource)
	case r.Pattern != api.Acl_LITERAL && r.Pattern != api.Acl_PREFIXED:
		return api.Errorf(api.Code_INVALID_REQUEST, "the pattern of an ACL is LITERAL or PREFIXED, not %v", r.Pattern)
	case r.Resource == api.Acl_CLUSTER && (r.Name != ClusterName || r.Pattern != api.Acl_LITERAL):
		return api.Errorf(api.Code_INVALID_REQUEST, "there is one cluster: its name is %s, and the pattern LITERAL", ClusterName)
	case !isPlainText(r.Name, maxNameBytes):
		return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot be the name of a %v; it has 1 to %d bytes", clip(r.Name), r.Resource, maxNameBytes)
	}
	return nil
}

// CheckFilter returns an error if the rule, used as a filter, could never match an ACL.
func (r Rule) CheckFilter() *api.Error {
	if r.Principal != "" && !ValidPrincipal(r.Principal) || r.Name != "" && !isPlainText(r.Name, maxNameBytes) {
		return api.Errorf(api.Code_INVALID_REQUEST, "no ACL has the principal %+q and the name %+q; leave empty what may be any", clip(r.Principal), clip(r.Name))
	}
	if r.Operation < 0 || r.Operation > lastOperation || r.Resource < 0 || r.Resource > api.Acl_CLUSTER ||
		r.Pattern < 0 || r.Pattern > api.Acl_PREFIXED || r.Permission < 0 || r.Permission > api.Acl_DENY {
		return api.Errorf(api.Code_INVALID_REQUEST, "no ACL is %v; leave unset what may be any", r)
	}
	return nil
}

// Fits reports whether the rule, as a filter, matches another rule. An unset field of the filter
// matches everything.
func (r Rule) Fits(o Rule) bool {
	return (r.Principal == "" || r.Principal == o.Principal) &&
		(r.Operation == 0 || r.Operation == o.Operation) &&
		(r.Resource == 0 || r.Resource == o.Resource) &&
		(r.Name == "" || r.Name == o.Name) &&
		(r.Pattern == 0 || r.Pattern == o.Pattern) &&
		(r.Permission == 0 || r.Permission == o.Permission)
}

// ValidPrincipal reports whether a text is a principal.
func ValidPrincipal(text string) bool {
	name, ok := strings.CutPrefix(text, UserPrefix)
	return ok && name != "" && isPlainText(text, maxPrincipalBytes)
}

// isPlainText reports whether a text is UTF-8 without control characters, and not too long.
func isPlainText(text string, most int) bool {
	return text != "" && len(text) <= most && utf8.ValidString(text) &&
		!strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// clip shortens a text that a client has sent, for an error message.
func clip(text string) string { return text[:min(len(text), 64)] }
