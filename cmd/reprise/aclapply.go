package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
	"github.com/reprise-mq/reprise/cmd/internal/yamlfile"
)

// The cluster remembers what an owner has declared in marks. A mark is an ACL that denies something to a principal
// that no user can have. So marks need no state of their own, only administrators can change them, and they are in backups.
const (
	ownerPrefix = access.UserPrefix + "declared-by:"
	userMark    = "user:"
	aclMark     = "acl:"
)

func newACLApply() *cobra.Command {
	var c connection
	var owner string
	var logins, acls []string
	cmd := &cobra.Command{
		Use:   "apply --owner NAME [--login USER=FILE]... [--acl FLAGS]...",
		Short: "Create the listed users and ACLs, and delete those that have left the list",
		Long: `Create the listed users and ACLs, and delete those that the same --owner has listed before and lists no
longer. Other users and ACLs stay. The Helm chart runs this command after each upgrade.

The cluster remembers an owner's list as ACLs without an effect, for the principal
User:declared-by:OWNER. After a failure, run the command again.`,
		Example: `  reprise acl apply --owner shop-team --login shop=shop.password --acl '{principal: "User:shop", operation: [read, write], topic: orders}'`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := parseDeclaration(owner, logins, acls)
			if err != nil {
				return err
			}
			return c.change(cmd, fmt.Sprintf("applied the users and ACLs of %q", owner), func(cl *client.Client) error {
				return d.apply(cmd.Context(), cl, c.security.User(), c.reportChange)
			})
		},
	}
	c.register(cmd)
	cmd.Flags().StringVar(&owner, "owner", "", "`name` of the list, such as that of a team or a Helm release")
	cmd.Flags().StringArrayVar(&logins, "login", nil, "`USER=FILE`: a user, and the file whose first line is its password; can be repeated")
	cmd.Flags().StringArrayVar(&acls, "acl", nil, "the `flags` of one 'acl add', as a mapping in YAML or JSON; can be repeated")
	return cmd
}

// declaration is the users and ACLs that an owner wants.
type declaration struct {
	// principal is that of the owner's marks.
	principal string
	passwords map[string]string
	acls      []*api.Acl
}

func parseDeclaration(owner string, logins, acls []string) (*declaration, error) {
	d := &declaration{principal: ownerPrefix + owner, passwords: map[string]string{}}
	if access.CheckUserName(owner) != nil {
		return nil, cli.Usagef("acl apply needs --owner, with 1 to %d of the characters a-z A-Z 0-9 . _ - @", access.MaxUserBytes)
	}
	for _, login := range logins {
		name, file, _ := strings.Cut(login, "=")
		if access.CheckUserName(name) != nil || file == "" {
			return nil, cli.Usagef("--login %q: write a user's name, =, and the file with the password", login)
		}
		password, err := security.ReadPassword("--login", file)
		if err != nil {
			return nil, err
		}
		d.passwords[name] = password
	}
	for _, text := range acls {
		list, err := parseACLs(text)
		if err != nil {
			return nil, cli.Usagef("--acl %s: %v", text, err)
		}
		d.acls = append(d.acls, list...)
	}
	return d, nil
}

// parseACLs reads a mapping with the flags of 'acl add'.
func parseACLs(text string) ([]*api.Acl, error) {
	mapping, err := yamlfile.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	var f aclFlags
	cmd := &cobra.Command{}
	f.registerRule(cmd)
	cmd.Flags().BoolVar(&f.deny, "deny", false, "")
	fields := yamlfile.Fields{}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { fields[flag.Name] = yamlfile.List(yamlfile.Scalar(flag.Value.Set)) })
	if err := fields.Read(mapping); err != nil {
		return nil, err
	}
	return f.acls()
}

// apply writes the marks first and removes them last, so that the next attempt finishes an interrupted one. In between,
// nobody may do what neither the former list nor this one allows. self is the user who runs the command, and stays.
func (d *declaration) apply(ctx context.Context, cl *client.Client, self string, report func(string)) error {
	existing, err := cl.DescribeAcls(ctx, nil)
	if err != nil {
		return err
	}
	marks := d.marks()
	stale, revoked := d.stale(existing, marks)
	leaving := slices.DeleteFunc(existing, func(a *api.Acl) bool { return !revoked[markOf(a)] })
	if err := createACLs(ctx, cl, slices.Concat(marks, withPermission(d.acls, api.Acl_DENY))); err != nil {
		return err
	}
	for _, mark := range slices.Sorted(maps.Keys(revoked)) {
		name, isUser := strings.CutPrefix(mark, userMark)
		if !isUser || name == self {
			continue
		}
		if err := cl.DeleteUser(ctx, name); err != nil && !errors.Is(err, &client.Error{Code: client.CodeUnknownUser}) {
			return err
		}
		report(fmt.Sprintf("deleted user %q", name))
	}
	for _, name := range slices.Sorted(maps.Keys(d.passwords)) {
		if err := setPassword(ctx, cl, name, d.passwords[name]); err != nil {
			return err
		}
	}

	// The new ACLs come before the old ones go, so that a client which both lists allow is never refused.
	if err := createACLs(ctx, cl, withPermission(d.acls, api.Acl_ALLOW)); err != nil {
		return err
	}
	if err := deleteACLs(ctx, cl, slices.Concat(withPermission(leaving, api.Acl_ALLOW), withPermission(leaving, api.Acl_DENY))); err != nil {
		return err
	}
	for _, a := range leaving {
		report("removed the ACL " + access.RuleOf(a).String())
	}
	return deleteACLs(ctx, cl, stale)
}

func (d *declaration) marks() (marks []*api.Acl) {
	add := func(name string) {
		marks = append(marks, &api.Acl{
			Principal: d.principal, Permission: api.Acl_DENY, Operation: api.Acl_DESCRIBE, Resource: api.Acl_GROUP, Pattern: api.Acl_LITERAL, Name: name,
		})
	}
	for name := range d.passwords {
		add(userMark + name)
	}
	for _, a := range d.acls {
		add(markOf(a))
	}
	return marks
}

// stale returns the owner's marks that are no longer wanted, and the names of those that no other owner has either.
func (d *declaration) stale(existing, wanted []*api.Acl) (stale []*api.Acl, revoked map[string]bool) {
	isWanted := map[string]bool{}
	for _, mark := range wanted {
		isWanted[mark.Name] = true
	}
	revoked = map[string]bool{}
	for _, a := range existing {
		if a.Principal == d.principal && !isWanted[a.Name] {
			stale = append(stale, a)
			revoked[a.Name] = true
		}
	}
	for _, a := range existing {
		if a.Principal != d.principal && strings.HasPrefix(a.Principal, ownerPrefix) {
			delete(revoked, a.Name)
		}
	}
	return stale, revoked
}

// markOf returns the name of an ACL's mark. Clusters store it, so it must never change.
func markOf(a *api.Acl) string {
	r := access.RuleOf(a)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d %d %d %d %q", r.Principal, r.Host, r.Permission, r.Operation, r.Resource, r.Pattern, r.Name))
	return fmt.Sprintf("%s%x", aclMark, sum[:12])
}

func withPermission(acls []*api.Acl, p api.Acl_Permission) []*api.Acl {
	return slices.DeleteFunc(slices.Clone(acls), func(a *api.Acl) bool { return a.Permission != p })
}

func createACLs(ctx context.Context, cl *client.Client, acls []*api.Acl) error {
	for some := range slices.Chunk(acls, access.MaxAtOnce) {
		if err := cl.CreateAcls(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}

// deleteACLs deletes exactly these ACLs, in their order.
func deleteACLs(ctx context.Context, cl *client.Client, acls []*api.Acl) error {
	var filters []*api.Acl
	for _, a := range acls {
		filter := access.RuleOf(a)
		if filter.Host == "" {
			filter.Host = access.Any // an empty host would also match the ACLs for single hosts
		}
		filters = append(filters, filter.Acl())
	}
	for some := range slices.Chunk(filters, access.MaxAtOnce) {
		if _, err := cl.DeleteAcls(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}
