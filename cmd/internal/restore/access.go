package restore

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// addAccess adds the users and ACLs that the cluster lacks. It cannot lock out the user who restores:
// that user keeps its password, and no ACL applies to a super user.
func (r *run) addAccess(ctx context.Context) error {
	if len(r.Topics) > 0 {
		if len(r.backup.Users)+len(r.backup.ACLs) > 0 {
			r.notef("users and ACLs are not restored with --topic")
		}
		return nil
	}
	users, err := r.missingUsers(ctx)
	if err != nil {
		return err
	}
	acls, err := r.missingACLs(ctx)
	if err != nil {
		return err
	}
	if err := r.client.ImportAccess(ctx, users, acls); err != nil {
		return err
	}
	r.sum.Users, r.sum.ACLs = len(users), len(acls)
	return nil
}

func (r *run) missingUsers(ctx context.Context) (missing []*api.UserInfo, err error) {
	list, err := r.client.ExportUsers(ctx)
	if err != nil {
		return nil, err
	}
	existing := make(map[string]*api.UserInfo)
	for _, u := range list {
		existing[u.Name] = u
	}
	for _, u := range r.backup.Users {
		switch have := existing[u.Name]; {
		case have == nil:
			missing = append(missing, &api.UserInfo{Name: u.Name, Credential: u.SHA256, CredentialSha512: u.SHA512})
		case !proto.Equal(have.Credential, u.SHA256) || !proto.Equal(have.CredentialSha512, u.SHA512):
			r.notef("user %q exists, and keeps the password that it has in this cluster", u.Name)
		}
	}
	return missing, nil
}

func (r *run) missingACLs(ctx context.Context) ([]*api.Acl, error) {
	list, err := r.client.DescribeAcls(ctx, nil)
	if err != nil {
		return nil, err
	}
	existing := make(map[access.Rule]bool)
	for _, a := range list {
		existing[access.RuleOf(a)] = true
	}
	return slices.DeleteFunc(slices.Clone(r.backup.ACLs), func(a *api.Acl) bool { return existing[access.RuleOf(a)] }), nil
}
