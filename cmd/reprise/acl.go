package main

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newACL() *cobra.Command {
	cmd := cli.Group("acl", "Add, remove and list ACLs, which say who may do what", newACLAdd(), newACLRemove(), newACLList(), newACLApply())
	cmd.Long = `Manage access control lists (ACLs), as kafka-acls.sh does. An ACL allows or denies a principal, such
as User:alice, an operation on a resource, such as reading a topic. Nodes enforce ACLs only if they
run with 'reprise serve --auth'.`
	return cmd
}

// aclFlags are the flags that describe ACLs. 'acl list' and 'acl remove' use them as a filter.
type aclFlags struct {
	connection
	principals, operations, topics, groups []string
	hosts, transactionalIDs                []string
	cluster, prefixed, literal             bool
	allow, deny                            bool
	asJSON                                 bool
}

func (f *aclFlags) register(cmd *cobra.Command) {
	f.connection.register(cmd)
	f.registerRule(cmd)
}

func (f *aclFlags) registerRule(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.principals, "principal", nil, "`principal` of the ACL: User:NAME, User:SUBJECT for a certificate's subject, Group:NAME for a group in tokens, or User:* for everyone; can be repeated")
	flags.StringSliceVar(&f.operations, "operation", nil, "comma-separated `operations`, such as read,write, or the word all")
	flags.StringArrayVar(&f.topics, "topic", nil, "`name` of a topic, or * for all topics; can be repeated")
	flags.StringArrayVar(&f.groups, "group", nil, "`name` of a consumer group, or * for all groups; can be repeated")
	flags.StringArrayVar(&f.transactionalIDs, "transactional-id", nil, "transactional `ID`, or * for all transactional ids; can be repeated")
	flags.StringArrayVar(&f.hosts, "host", nil, "IP `address` of the clients that the ACL applies to; can be repeated")
	flags.BoolVar(&f.cluster, "cluster", false, "the resource is the cluster itself")
	flags.BoolVar(&f.prefixed, "prefixed", false, "treat the names in --topic, --group and --transactional-id as prefixes")
}

func newACLAdd() *cobra.Command {
	var f aclFlags
	cmd := &cobra.Command{
		Use:   "add --principal User:NAME --operation OPERATION,... (--topic NAME | --group NAME | --transactional-id ID | --cluster)",
		Short: "Add ACLs that allow or deny operations",
		Long: `Add ACLs that allow principals to perform operations on a resource, or that deny it with --deny.
An operation is denied unless an ACL allows it, and an ACL that denies it overrides all that allow it.

A producer needs write on its topics, and on its transactional id if it uses transactions.
A consumer needs read on its topics and on its group. Each kind of resource has these operations:

  topic             read, write, create, delete, describe, alter, describe-configs, alter-configs
  group             read, delete, describe, describe-configs, alter-configs
  transactional id  write, describe
  cluster           create, describe, alter, cluster-action, describe-configs, alter-configs,
                    idempotent-write`,
		Example: `  # Let alice read and write the topic orders, and use every group whose name begins with billing-.
  reprise acl add --principal User:alice --operation read,write --topic orders
  reprise acl add --principal User:alice --operation read --group billing- --prefixed

  # Keep bob away from a topic, whatever other ACLs allow.
  reprise acl add --principal User:bob --operation all --topic secret --deny`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			acls, err := f.acls()
			if err != nil {
				return err
			}
			return f.change(cmd, "added ACLs", func(cl *client.Client) error {
				return cl.CreateAcls(cmd.Context(), acls...)
			})
		},
	}
	f.register(cmd)
	cmd.Flags().BoolVar(&f.deny, "deny", false, "deny the operations instead of allowing them")
	return cmd
}

func newACLRemove() *cobra.Command {
	var f aclFlags
	var all bool
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "Remove the ACLs that match a filter",
		Long: `Remove the ACLs that match all the flags that you give, and print the removed ACLs. A flag that you
leave out matches anything. For example, --topic orders alone removes every ACL that names the topic
orders, for all principals. To see first what would be removed, give the same flags to 'acl list'.`,
		Example: `  reprise acl remove --principal User:alice --topic orders`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filters, err := f.filters()
			if err != nil {
				return err
			}
			if any := len(filters) == 1 && access.RuleOf(filters[0]) == (access.Rule{}); any != all {
				return cli.Usagef("acl remove needs something that ACLs are to fit, or --all, and not both")
			}
			if err := f.confirm(cmd, "remove all ACLs that fit"); err != nil {
				return err
			}
			return f.list(cmd, func(ctx context.Context, cl *client.Client) ([]*api.Acl, error) {
				removed, err := cl.DeleteAcls(ctx, filters...)
				if err == nil && !f.asJSON {
					f.reportChange("removed ACLs")
				}
				return removed, err
			})
		},
	}
	f.registerFilter(cmd)
	f.registerYes(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "remove every ACL of the cluster")
	return cmd
}

func newACLList() *cobra.Command {
	var f aclFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List all ACLs, or those that match a filter",
		Long:  `List the ACLs that match all the flags that you give. Without flags, list every ACL.`,
		Example: `  reprise acl list
  reprise acl list --principal User:alice`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			filters, err := f.filters()
			if err != nil {
				return err
			}
			return f.list(cmd, func(ctx context.Context, cl *client.Client) ([]*api.Acl, error) {
				var all []*api.Acl
				for _, filter := range filters {
					some, err := cl.DescribeAcls(ctx, filter)
					if err != nil {
						return nil, err
					}
					all = append(all, some...)
				}
				return all, nil
			})
		},
	}
	f.registerFilter(cmd)
	return cmd
}

func (f *aclFlags) registerFilter(cmd *cobra.Command) {
	f.register(cmd)
	cmd.Flags().BoolVar(&f.literal, "literal", false, "match only ACLs for an exact name or *, and no prefixed ACLs")
	cmd.Flags().BoolVar(&f.allow, "allow", false, "match only ACLs that allow")
	cmd.Flags().BoolVar(&f.deny, "deny", false, "match only ACLs that deny")
	registerJSON(cmd, &f.asJSON)
}

// acls are the ACLs that the flags describe.
func (f *aclFlags) acls() ([]*api.Acl, error) {
	if len(f.principals) == 0 || len(f.operations) == 0 || len(f.topics)+len(f.groups)+len(f.transactionalIDs) == 0 && !f.cluster {
		return nil, cli.Usagef("acl add needs --principal, --operation, and --topic, --group, --transactional-id or --cluster")
	}
	f.literal, f.allow = !f.prefixed, !f.deny
	list, err := f.filters()
	if err != nil {
		return nil, err
	}
	for _, a := range list {
		if a.Resource == api.Acl_CLUSTER {
			a.Pattern = api.Acl_LITERAL
		}
		if a.Host == access.Any {
			a.Host = ""
		}
		if err := access.RuleOf(a).Check(); err != nil {
			return nil, cli.Usagef("%s", err.Message)
		}
	}
	if len(list) > access.MaxAtOnce {
		return nil, cli.Usagef("these are %d ACLs, and %d go at once; use prefixes, or several commands", len(list), access.MaxAtOnce)
	}
	return list, nil
}

// filters returns one filter for each combination of principal, host, operation and resource. Flags
// that are not given match everything.
func (f *aclFlags) filters() ([]*api.Acl, error) {
	if f.allow && f.deny || f.literal && f.prefixed {
		return nil, cli.Usagef("no ACL allows and denies, or is literal and prefixed; give one of each")
	}
	common := &api.Acl{}
	switch {
	case f.allow:
		common.Permission = api.Acl_ALLOW
	case f.deny:
		common.Permission = api.Acl_DENY
	}
	switch {
	case f.literal:
		common.Pattern = api.Acl_LITERAL
	case f.prefixed:
		common.Pattern = api.Acl_PREFIXED
	}
	list := f.resources(common)
	operations, err := operationsOf(f.operations)
	if err != nil {
		return nil, err
	}
	list = each(list, operations, func(a *api.Acl, o api.Acl_Operation) { a.Operation = o })
	list = each(list, f.hosts, func(a *api.Acl, host string) { a.Host = host })
	return each(list, f.principals, func(a *api.Acl, p string) { a.Principal = p }), nil
}

// resources returns one copy of the given template ACL for each resource that the flags name.
// If no resource is named, it returns just the template.
func (f *aclFlags) resources(common *api.Acl) []*api.Acl {
	var list []*api.Acl
	one := []*api.Acl{common}
	named := func(kind api.Acl_Resource) func(*api.Acl, string) {
		return func(a *api.Acl, name string) { a.Resource, a.Name = kind, name }
	}
	if len(f.topics) > 0 {
		list = append(list, each(one, f.topics, named(api.Acl_TOPIC))...)
	}
	if len(f.groups) > 0 {
		list = append(list, each(one, f.groups, named(api.Acl_GROUP))...)
	}
	if len(f.transactionalIDs) > 0 {
		list = append(list, each(one, f.transactionalIDs, named(api.Acl_TRANSACTIONAL_ID))...)
	}
	if f.cluster {
		list = append(list, each(one, []string{access.ClusterName}, named(api.Acl_CLUSTER))...)
	}
	if len(list) == 0 {
		return one
	}
	return list
}

// each combines every ACL with every value: it copies the ACL, and sets the value in the copy.
// Without values, it returns the list unchanged.
func each[T any](list []*api.Acl, values []T, set func(*api.Acl, T)) []*api.Acl {
	if len(values) == 0 {
		return list
	}
	var out []*api.Acl
	for _, a := range list {
		for _, v := range values {
			made := access.RuleOf(a).Acl()
			set(made, v)
			out = append(out, made)
		}
	}
	return out
}

func operationsOf(names []string) ([]api.Acl_Operation, error) {
	var list []api.Acl_Operation
	for _, name := range names {
		upper := strings.ReplaceAll(strings.ToUpper(name), "-", "_")
		if upper == "ALL" {
			upper = api.Acl_ALL_OPERATIONS.String()
		}
		number, known := api.Acl_Operation_value[upper]
		if !known || number == int32(api.Acl_ANY_OPERATION) {
			return nil, cli.Usagef("--operation %q is none of all, read, write, create, delete, alter, describe, cluster-action, alter-configs, describe-configs, idempotent-write", name)
		}
		list = append(list, api.Acl_Operation(number))
	}
	return list, nil
}

// aclView is an ACL in the output of 'acl list'.
type aclView struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
	Pattern    string `json:"pattern"`
	Name       string `json:"name"`
	Host       string `json:"host,omitempty"`
}

func viewACL(a *api.Acl) aclView {
	word := func(text string) string { return strings.ReplaceAll(strings.ToLower(text), "_", "-") }
	v := aclView{a.GetPrincipal(), word(a.GetPermission().String()), word(a.GetOperation().String()),
		word(a.GetResource().String()), word(a.GetPattern().String()), a.GetName(), a.GetHost()}
	if a.GetOperation() == api.Acl_ALL_OPERATIONS {
		v.Operation = "all"
	}
	return v
}

// list prints the ACLs that ask returns, without duplicates.
func (f *aclFlags) list(cmd *cobra.Command, ask func(context.Context, *client.Client) ([]*api.Acl, error)) error {
	return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
		list, err := ask(cmd.Context(), cl)
		if err != nil {
			return err
		}
		views := []aclView{}
		for _, a := range list {
			if v := viewACL(a); !slices.Contains(views, v) {
				views = append(views, v)
			}
		}
		return show(cmd.OutOrStdout(), f.asJSON, views, func(out io.Writer) error {
			table := newTable(out, "PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME")
			for _, v := range views {
				if v.Host != "" {
					v.Principal += " from " + v.Host
				}
				table.row(v.Principal, v.Permission, v.Operation, v.Resource, v.Pattern, v.Name)
			}
			return table.Flush()
		})
	})
}
