package meta

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// appendAccess encodes the fields of a request about users, ACLs or quotas. It returns the command's kind
// and the extended b.
func appendAccess(b []byte, level api.Level, request *api.Request) (byte, []byte) {
	switch body := request.Body.(type) {
	case *api.Request_PutUser:
		r := body.PutUser
		b = codec.AppendBool(appendUser(b, userOf(r)), r.GetCreate())
		b = codec.AppendBytes(b, r.GetDecoy())
		if sha512 := userOf(r).SHA512; sha512.IsSet() && level >= levelOf(kindPutUserSHA512) {
			return kindPutUserSHA512, appendCredential(b, sha512)
		}
		return kindPutUser, b
	case *api.Request_AlterCredential:
		r := body.AlterCredential
		b = codec.AppendBytes(codec.AppendBytes(b, r.GetName()), r.GetMechanism())
		return kindAlterCredential, codec.AppendBytes(appendCredential(b, access.CredentialOf(r.GetCredential())), r.GetDecoy())
	case *api.Request_AlterQuotas:
		return kindAlterQuotas, appendQuotas(b, body.AlterQuotas.GetQuotas())
	case *api.Request_DeleteUser:
		return kindDeleteUser, codec.AppendBytes(b, body.DeleteUser.GetName())
	case *api.Request_CreateAcls:
		return kindCreateAcls, appendRules(b, rulesOf(body.CreateAcls.GetAcls()))
	case *api.Request_DeleteAcls:
		return kindDeleteAcls, appendRules(b, rulesOf(body.DeleteAcls.GetFilters()))
	}
	panic("meta: check let another request through")
}

func appendUser(b []byte, u access.User) []byte {
	return appendCredential(codec.AppendBytes(b, u.Name), u.Credential)
}

func appendCredential(b []byte, c access.Credential) []byte {
	b = codec.AppendUvarint(codec.AppendBytes(b, c.Salt), uint64(c.Iterations))
	return codec.AppendBytes(codec.AppendBytes(b, c.StoredKey), c.ServerKey)
}

func rulesOf(list []*api.Acl) []access.Rule {
	var rules []access.Rule
	for _, a := range list {
		rules = append(rules, access.RuleOf(a))
	}
	return rules
}

// hostMark stands between the principal of an ACL and its host. No principal contains it.
const hostMark = "\x00"

func appendRules(b []byte, rules []access.Rule) []byte {
	b = codec.AppendUvarint(b, uint64(len(rules)))
	for _, r := range rules {
		who := r.Principal
		if r.Host != "" {
			who += hostMark + r.Host
		}
		b = appendNumbers(codec.AppendBytes(b, who), uint64(r.Operation), uint64(r.Resource))
		b = appendNumbers(codec.AppendBytes(b, r.Name), uint64(r.Pattern), uint64(r.Permission))
	}
	return b
}

// access reads a request about users, ACLs or quotas. It returns nil for any other kind.
func (r fields) access(kind byte) *api.Request {
	switch kind {
	case kindPutUser, kindPutUserSHA512:
		q := &api.PutUserRequest{Name: r.String(), Credential: r.credential().Message(), Create: r.Bool(), Decoy: r.Bytes()}
		if kind == kindPutUserSHA512 {
			q.CredentialSha512 = r.credential().Message()
		}
		return api.NewRequest(q)
	case kindAlterCredential:
		return api.NewRequest(&api.AlterCredentialRequest{
			Name: r.String(), Mechanism: r.String(), Credential: r.credential().Message(), Decoy: r.Bytes()})
	case kindAlterQuotas:
		return api.NewRequest(&api.AlterQuotasRequest{Quotas: r.quotas()})
	case kindDeleteUser:
		return api.NewRequest(&api.DeleteUserRequest{Name: r.String()})
	case kindCreateAcls:
		rules := r.rules()
		// The flag is not stored, because Encode has refused such ACLs unless it was set.
		ineffective := slices.ContainsFunc(rules, func(rule access.Rule) bool { return rule.Check() != nil })
		return api.NewRequest(&api.CreateAclsRequest{Acls: acls(rules), AllowIneffective: ineffective})
	case kindDeleteAcls:
		return api.NewRequest(&api.DeleteAclsRequest{Filters: acls(r.rules())})
	}
	return nil
}

func (r fields) credential() access.Credential {
	return access.Credential{Salt: r.String(), Iterations: int(r.int32()), StoredKey: r.String(), ServerKey: r.String()}
}

func (r fields) rules() []access.Rule {
	const leastBytes = 6
	var rules []access.Rule
	for range r.Count(leastBytes) {
		principal, host := splitHost(r.String())
		rules = append(rules, access.Rule{
			Principal: principal, Host: host, Operation: api.Acl_Operation(r.int32()), Resource: api.Acl_Resource(r.int32()),
			Name: r.String(), Pattern: api.Acl_Pattern(r.int32()), Permission: api.Acl_Permission(r.int32()),
		})
	}
	return rules
}

// splitHost splits an encoded principal at hostMark. A mark without a host stays in the principal,
// which makes it invalid.
func splitHost(who string) (principal, host string) {
	if principal, host, _ = strings.Cut(who, hostMark); host == "" {
		return who, ""
	}
	return principal, host
}

func acls(rules []access.Rule) []*api.Acl {
	var list []*api.Acl
	for _, r := range rules {
		list = append(list, r.Acl())
	}
	return list
}

// appendView appends the users and ACLs to a saved state.
func appendView(b []byte, level api.Level, v *access.View) []byte {
	b = codec.AppendBytes(codec.AppendUvarint(b, v.Version), v.Decoy)
	b = codec.AppendUvarint(b, uint64(len(v.Users)))
	for _, u := range v.Users {
		b = appendUser(b, u)
		if level >= api.KafkaLevel {
			b = appendCredential(b, u.SHA512)
		}
	}
	return appendRules(b, v.Rules)
}

// readView decodes the users and ACLs of a saved state into v. Both lists must be sorted.
func (r *loader) readView(v *access.View) {
	const leastBytes = 5
	f := fields{r.Reader}
	v.Version, v.Decoy = r.number(), r.String()
	n := r.Count(leastBytes)
	r.need(n <= access.MaxUsers)
	for range n {
		u := access.User{Name: r.String(), Credential: f.credential()}
		if r.state.level >= api.KafkaLevel {
			u.SHA512 = f.credential()
		}
		r.need(u.Check() == nil && (len(v.Users) == 0 || u.Name > v.Users[len(v.Users)-1].Name))
		if r.bad {
			return
		}
		v.Users = append(v.Users, u)
	}
	v.Rules = f.rules()
	r.need(len(v.Rules) <= access.MaxRules)
	for i, rule := range v.Rules {
		r.need(rule.CheckForm() == nil && rule.Level() <= r.state.level && (i == 0 || v.Rules[i-1].Compare(rule) < 0))
	}
	changed := len(v.Users)+len(v.Rules) > 0
	r.need(v.Version > 0 || !changed && v.Decoy == "")
	r.need(len(v.Decoy) == access.KeyBytes || v.Decoy == "" && len(v.Users) == 0)
}
