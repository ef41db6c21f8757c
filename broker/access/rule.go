package access

import (
	"cmp"
	"fmt"
	"net/netip" //detvet:allow world it only parses addresses
	"strings"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// UserPrefix is the beginning of every client's principal.
	UserPrefix = "User:"
	// GroupPrefix is the beginning of a principal that stands for all whose token names a group.
	GroupPrefix = "Group:"
	// Everyone is the wildcard principal: an ACL that names it applies to all principals.
	Everyone = UserPrefix + "*"
	// Anonymous is the principal of a client that does not say who it is, on a listener that allows that.
	Anonymous = UserPrefix + "ANONYMOUS"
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
	// MaxAtOnce is the most ACLs, filters for ACLs, or resources to authorize in one request.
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
	// Host limits the ACL to the clients with this IP address; empty for all. In a filter, Any
	// matches the ACLs without a host.
	Host string
}

// RuleOf converts an api.Acl, which may be an ACL or an ACL filter, to a Rule.
func RuleOf(a *api.Acl) Rule {
	return Rule{a.GetPrincipal(), a.GetOperation(), a.GetResource(), a.GetName(), a.GetPattern(), a.GetPermission(), a.GetHost()}
}

// Acl converts the rule to an api.Acl.
func (r Rule) Acl() *api.Acl {
	return &api.Acl{
		Principal: r.Principal, Operation: r.Operation, Resource: r.Resource,
		Name: r.Name, Pattern: r.Pattern, Permission: r.Permission, Host: r.Host,
	}
}

// Compare orders rules. It returns 0 only for equal rules.
func (r Rule) Compare(o Rule) int {
	return cmp.Or(
		strings.Compare(r.Principal, o.Principal), cmp.Compare(r.Resource, o.Resource),
		cmp.Compare(r.Pattern, o.Pattern), strings.Compare(r.Name, o.Name),
		cmp.Compare(r.Operation, o.Operation), cmp.Compare(r.Permission, o.Permission), strings.Compare(r.Host, o.Host),
	)
}

// String returns the rule in readable form.
func (r Rule) String() string {
	text := fmt.Sprintf("%v %q %v on %v %v %q", r.Permission, r.Principal, r.Operation, r.Pattern, r.Resource, r.Name)
	if r.Host != "" {
		text += fmt.Sprintf(" from %q", r.Host)
	}
	return text
}

// firstOperations lists the operations that an ACL can name below api.KafkaLevel, for each kind of
// resource. ALL_OPERATIONS is always possible, and not listed.
var firstOperations = map[api.Acl_Resource]mask{
	api.Acl_TOPIC: bits(api.Acl_READ, api.Acl_WRITE, api.Acl_CREATE, api.Acl_DELETE, api.Acl_ALTER,
		api.Acl_DESCRIBE, api.Acl_ALTER_CONFIGS),
	api.Acl_GROUP:   bits(api.Acl_READ, api.Acl_DELETE, api.Acl_DESCRIBE),
	api.Acl_CLUSTER: bits(api.Acl_CREATE, api.Acl_ALTER, api.Acl_DESCRIBE, api.Acl_CLUSTER_ACTION),
}

// operations lists the operations that Kafka defines for each kind of resource.
var operations = map[api.Acl_Resource]mask{
	api.Acl_TOPIC:   firstOperations[api.Acl_TOPIC] | bits(api.Acl_DESCRIBE_CONFIGS),
	api.Acl_GROUP:   firstOperations[api.Acl_GROUP] | bits(api.Acl_DESCRIBE_CONFIGS, api.Acl_ALTER_CONFIGS),
	api.Acl_CLUSTER: firstOperations[api.Acl_CLUSTER] | bits(api.Acl_DESCRIBE_CONFIGS, api.Acl_ALTER_CONFIGS, api.Acl_IDEMPOTENT_WRITE),

	api.Acl_TRANSACTIONAL_ID: bits(api.Acl_WRITE, api.Acl_DESCRIBE),
}

// OperationsOn returns the operations that there are on a kind of resource, in ascending order.
func OperationsOn(resource api.Acl_Resource) (list []api.Acl_Operation) {
	for o := range lastOperation + 1 {
		if operations[resource].has(o) {
			list = append(list, o)
		}
	}
	return list
}

// Check returns an error if the rule is not a valid ACL, or if its operation means nothing on its
// resource.
func (r Rule) Check() *api.Error {
	err := r.CheckForm()
	if err == nil && r.Operation != api.Acl_ALL_OPERATIONS && !operations[r.Resource].has(r.Operation) {
		return r.operationError()
	}
	return err
}

// CheckForm returns an error if the rule is not a valid ACL. It accepts any operation on any
// resource, because Kafka's clients create ACLs for all combinations of the two.
func (r Rule) CheckForm() *api.Error {
	switch {
	case r.Resource <= 0 || r.Resource > lastResource:
		return api.Errorf(api.Code_INVALID_REQUEST, "an ACL is about a topic, a group, the cluster or a transactional id, not %v", r.Resource)
	case !ValidPrincipal(r.Principal):
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%+q is no principal; it is %s and a user's name, the subject of a certificate, or *, or %s and a group's name, of at most %d bytes",
			clip(r.Principal), UserPrefix, GroupPrefix, maxPrincipalBytes)
	case r.Permission != api.Acl_ALLOW && r.Permission != api.Acl_DENY:
		return api.Errorf(api.Code_INVALID_REQUEST, "an ACL allows or denies, not %v", r.Permission)
	case r.Operation <= 0 || r.Operation > lastOperation:
		return r.operationError()
	case r.Pattern != api.Acl_LITERAL && r.Pattern != api.Acl_PREFIXED:
		return api.Errorf(api.Code_INVALID_REQUEST, "the pattern of an ACL is LITERAL or PREFIXED, not %v", r.Pattern)
	case r.Resource == api.Acl_CLUSTER && (r.Name != ClusterName || r.Pattern != api.Acl_LITERAL):
		return api.Errorf(api.Code_INVALID_REQUEST, "there is one cluster: its name is %s, and the pattern LITERAL", ClusterName)
	case !isPlainText(r.Name, maxNameBytes):
		return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot be the name of a %v; it has 1 to %d bytes", clip(r.Name), r.Resource, maxNameBytes)
	case r.Host != "" && HostOf(r.Host) == "":
		return r.hostError()
	}
	return nil
}

// CheckFilter returns an error if the rule, used as a filter, could never match an ACL.
func (r Rule) CheckFilter() *api.Error {
	if r.Principal != "" && !ValidPrincipal(r.Principal) || r.Name != "" && !isPlainText(r.Name, maxNameBytes) {
		return api.Errorf(api.Code_INVALID_REQUEST, "no ACL has the principal %+q and the name %+q; leave empty what may be any", clip(r.Principal), clip(r.Name))
	}
	if r.Operation < 0 || r.Operation > lastOperation || r.Resource < 0 || r.Resource > lastResource ||
		r.Pattern < 0 || r.Pattern > api.Acl_MATCH || r.Permission < 0 || r.Permission > api.Acl_DENY {
		return api.Errorf(api.Code_INVALID_REQUEST, "no ACL is %v; leave unset what may be any", r)
	}
	if r.Host != "" && r.Host != Any && HostOf(r.Host) == "" {
		return r.hostError()
	}
	return nil
}

// Fits reports whether the rule, as a filter, matches another rule. An unset field of the filter
// matches everything.
func (r Rule) Fits(o Rule) bool {
	return (r.Principal == "" || r.Principal == o.Principal) &&
		(r.Operation == 0 || r.Operation == o.Operation) &&
		(r.Resource == 0 || r.Resource == o.Resource) &&
		(r.Host == "" || r.Host == cmp.Or(o.Host, Any)) &&
		r.fitsName(o) &&
		(r.Permission == 0 || r.Permission == o.Permission)
}

func (r Rule) fitsName(o Rule) bool {
	same := r.Name == "" || r.Name == o.Name
	switch {
	case r.Pattern != api.Acl_MATCH:
		return same && (r.Pattern == 0 || r.Pattern == o.Pattern)
	case o.Pattern == api.Acl_PREFIXED:
		return same || strings.HasPrefix(r.Name, o.Name)
	}
	return same || o.Name == Any
}

// Level returns the lowest cluster level at which all nodes understand a valid ACL.
func (r Rule) Level() api.Level {
	if r.Operation != api.Acl_ALL_OPERATIONS && !firstOperations[r.Resource].has(r.Operation) {
		return max(api.KafkaLevel, r.FilterLevel())
	}
	return r.FilterLevel()
}

// FilterLevel returns the lowest cluster level at which all nodes understand a valid filter.
func (r Rule) FilterLevel() api.Level {
	if strings.HasPrefix(r.Principal, GroupPrefix) {
		return api.ProductionLevel
	}
	if r.Operation > api.Acl_ALTER_CONFIGS || r.Resource > api.Acl_CLUSTER || r.Pattern == api.Acl_MATCH || r.Host != "" {
		return api.KafkaLevel
	}
	return 0
}

func (r Rule) operationError() *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, "operation %v means nothing on a %v", r.Operation, r.Resource)
}

func (r Rule) hostError() *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, "the host of an ACL is one IP address, not %+q; names and ranges would never match a client", clip(r.Host))
}

// HostOf returns the canonical form of an IP address without a zone, or "" for any other text.
func HostOf(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" {
		return ""
	}
	return address.Unmap().String()
}

// ValidPrincipal reports whether a text is a principal.
func ValidPrincipal(text string) bool {
	if group, ok := strings.CutPrefix(text, GroupPrefix); ok {
		return group != "" && group != Any && isPlainText(text, maxPrincipalBytes) // Any would only look like a wildcard
	}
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
