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

// addQuotas adds the quotas of the users and client ids that have none in the cluster.
func (r *run) addQuotas(ctx context.Context) error {
	if len(r.Topics) > 0 || len(r.backup.Quotas) == 0 {
		return nil
	}
	if r.level < api.SettingsLevel {
		r.lacks("", "the quotas are left out, because they need cluster level %d, and the cluster has %d; upgrade all nodes, and repeat the command", api.SettingsLevel, r.level)
		return nil
	}
	list, err := r.client.DescribeQuotas(ctx)
	if err != nil {
		return err
	}
	existing := make(map[quotaEntity]*api.Quota)
	for _, q := range list {
		existing[entityOf(q)] = q
	}
	var missing []*api.Quota
	differing := 0
	for _, q := range r.backup.Quotas {
		if own := existing[entityOf(q)]; own == nil {
			missing = append(missing, q)
		} else if own.GetProducerByteRate() != q.GetProducerByteRate() || own.GetConsumerByteRate() != q.GetConsumerByteRate() {
			differing++
		}
	}
	if differing > 0 {
		r.notef("the cluster keeps its own rates for %d of the backup's quotas; see 'reprise quota list'", differing)
	}
	for some := range slices.Chunk(missing, access.MaxAtOnce) {
		if err := r.client.AlterQuotas(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}

type quotaEntity struct {
	user, clientID               string
	defaultUser, defaultClientID bool
}

func entityOf(q *api.Quota) quotaEntity {
	return quotaEntity{q.User, q.ClientId, q.DefaultUser, q.DefaultClientId}
}
