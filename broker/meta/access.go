package meta

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// Access returns users and ACLs. Callers may keep the result, because a change makes new lists.
func (s *State) Access() access.View { return s.access }

func checkPutUser(r *api.PutUserRequest) *api.Error {
	u := userOf(r)
	return cmp.Or(checkDecoy(r.GetDecoy()), u.Check(), access.ScramSHA256.Check(u.Credential))
}

func checkDecoy(decoy []byte) *api.Error {
	if len(decoy) != access.KeyBytes {
		return api.Errorf(api.Code_INVALID_REQUEST, "a user comes with a decoy of %d random bytes, not %d", access.KeyBytes, len(decoy))
	}
	return nil
}

func userOf(r *api.PutUserRequest) access.User {
	return access.User{Name: r.GetName(), Credential: access.CredentialOf(r.GetCredential()), SHA512: access.CredentialOf(r.GetCredentialSha512())}
}

func checkAlterCredential(r *api.AlterCredentialRequest) *api.Error {
	m := access.Mechanism(r.GetMechanism())
	if !m.IsScram() {
		return api.Errorf(api.Code_INVALID_REQUEST, "a credential is for %s or %s, not %s", access.ScramSHA256, access.ScramSHA512, quote(string(m)))
	}
	err := cmp.Or(access.CheckUserName(r.Name), checkDecoy(r.Decoy))
	if err == nil && r.Credential != nil {
		return m.Check(access.CredentialOf(r.Credential))
	}
	return err
}

// checkAccessLevel refuses credentials, ACLs and filters that nodes of older releases do not know.
func checkAccessLevel(level api.Level, request *api.Request) *api.Error {
	tooNew := func(what string, needed api.Level) *api.Error {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%s needs cluster level %d, and nodes of an older release keep the cluster at %d; upgrade them (see cluster status)", what, needed, level)
	}
	if request.GetAlterCredential() != nil && level < levelOf(kindAlterCredential) {
		return tooNew("changing a single credential", levelOf(kindAlterCredential))
	}
	user := request.GetPutUser()
	for _, c := range []*api.ScramCredential{user.GetCredential(), user.GetCredentialSha512(), request.GetAlterCredential().GetCredential()} {
		if n := len(c.GetSalt()); n > 0 && n < 8 && level < api.ShareLevel {
			return belowLevel(api.Code_INVALID_REQUEST, "a salt of fewer than 8 bytes", api.ShareLevel, level)
		}
	}
	for _, r := range rulesOf(request.GetCreateAcls().GetAcls()) {
		if r.CheckForm() == nil && r.Level() > level {
			return tooNew("the ACL "+r.String(), r.Level())
		}
	}
	for _, r := range rulesOf(request.GetDeleteAcls().GetFilters()) {
		if r.CheckFilter() == nil && r.FilterLevel() > level {
			return tooNew("the filter "+r.String(), r.FilterLevel())
		}
	}
	return nil
}

func checkCreateAcls(r *api.CreateAclsRequest) *api.Error {
	if r.GetAllowIneffective() {
		return checkAcls(r.GetAcls(), access.Rule.CheckForm)
	}
	return checkAcls(r.GetAcls(), access.Rule.Check)
}

func checkAcls(list []*api.Acl, check func(access.Rule) *api.Error) *api.Error {
	if len(list) < 1 || len(list) > access.MaxAtOnce {
		return api.Errorf(api.Code_INVALID_REQUEST, "a request has 1 to %d ACLs, not %d", access.MaxAtOnce, len(list))
	}
	for _, a := range list {
		if err := check(access.RuleOf(a)); err != nil {
			return err
		}
	}
	return nil
}

// putUser creates a user, or gives an existing one another password.
func (s *State) putUser(r *api.PutUserRequest) *api.Response {
	switch _, there := s.findUser(r.Name); {
	case there && r.Create:
		return refuse(api.Code_USER_ALREADY_EXISTS, "user %s exists already; give it another password with user alter", quote(r.Name))
	case !there && !r.Create:
		return refuseUser(r.Name)
	}
	return s.storeUser(userOf(r), r.Decoy, &api.PutUserResponse{})
}

// alterCredential sets or deletes one credential of a user. A user exists while it has one.
//
// A user may have got its SHA-256 and SHA-512 credentials in separate requests. Then a change of one leaves the
// other alone, as in Kafka. The node cannot tell whether the two have the same password, and the other one may
// have just been changed too.
func (s *State) alterCredential(r *api.AlterCredentialRequest) *api.Response {
	u, m := access.User{Name: r.Name}, access.Mechanism(r.Mechanism)
	if i, there := s.findUser(r.Name); there {
		u = s.access.Users[i]
	}
	if r.Credential == nil && !u.CredentialFor(m).IsSet() {
		return refuse(api.Code_UNKNOWN_USER, "there is no user %s with a credential for %s; see user list", quote(r.Name), m)
	}
	next := access.CredentialOf(r.Credential)
	if s.level >= api.SafetyLevel && u.HasPair() && next != u.CredentialFor(m) {
		// The other credential of the pair would keep the old password valid.
		u = access.User{Name: r.Name}
	}
	return s.storeUser(u.With(m, next), r.Decoy, &api.AlterCredentialResponse{})
}

// storeUser adds or replaces a user, or removes it if it has no credential. On success, the
// response has the given body.
func (s *State) storeUser(u access.User, decoy []byte, success api.ResponseBody) *api.Response {
	users := slices.Clone(s.access.Users)
	switch i, there := s.findUser(u.Name); {
	case u == access.User{Name: u.Name}:
		users = slices.Delete(users, i, i+1)
	case there:
		users[i] = u
	case len(users) >= access.MaxUsers:
		return refuse(api.Code_INVALID_REQUEST, "the cluster has %d users, which is the most; delete one first", len(users))
	default:
		users = slices.Insert(users, i, u)
	}
	if s.access.Decoy == "" {
		s.access.Decoy = string(decoy)
	}
	s.access.Users = users
	s.access.Version++
	return api.NewResponse(success)
}

// deleteUser deletes a user. Its ACLs stay, because they belong to a name, as in Kafka.
func (s *State) deleteUser(r *api.DeleteUserRequest) *api.Response {
	i, there := s.findUser(r.Name)
	if !there {
		return refuseUser(r.Name)
	}
	s.access.Users = slices.Delete(slices.Clone(s.access.Users), i, i+1)
	s.access.Version++
	return api.NewResponse(&api.DeleteUserResponse{})
}

func (s *State) findUser(name string) (int, bool) {
	return slices.BinarySearchFunc(s.access.Users, name, func(u access.User, name string) int { return strings.Compare(u.Name, name) })
}

func refuseUser(name string) *api.Response {
	return refuse(api.Code_UNKNOWN_USER, "there is no user %s, or no longer; see user list", quote(name))
}

// createAcls adds the ACLs that do not exist yet, all or none.
func (s *State) createAcls(r *api.CreateAclsRequest) *api.Response {
	rules := slices.Clone(s.access.Rules)
	for _, a := range r.Acls {
		rule := access.RuleOf(a)
		if i, there := slices.BinarySearchFunc(rules, rule, access.Rule.Compare); !there {
			rules = slices.Insert(rules, i, rule)
		}
	}
	if len(rules) > access.MaxRules {
		return refuse(api.Code_INVALID_REQUEST, "the cluster has %d ACLs of at most %d; delete some, or use prefixes", len(s.access.Rules), access.MaxRules)
	}
	s.putRules(rules)
	return api.NewResponse(&api.CreateAclsResponse{})
}

// deleteAcls deletes the ACLs that match at least one of the filters.
func (s *State) deleteAcls(r *api.DeleteAclsRequest) *api.Response {
	out := &api.DeleteAclsResponse{}
	s.putRules(slices.DeleteFunc(slices.Clone(s.access.Rules), func(rule access.Rule) bool {
		fits := slices.ContainsFunc(r.Filters, func(f *api.Acl) bool { return access.RuleOf(f).Fits(rule) })
		if fits {
			out.Deleted = append(out.Deleted, rule.Acl())
		}
		return fits
	}))
	return api.NewResponse(out)
}

// putRules replaces the ACLs. Callers only add or only remove, so an equal length means no change.
func (s *State) putRules(rules []access.Rule) {
	if len(rules) != len(s.access.Rules) {
		s.access.Rules = rules
		s.access.Version++
	}
}
