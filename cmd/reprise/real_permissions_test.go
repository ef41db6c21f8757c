//go:build linux

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// permission describes the permissions that a command needs according to docs/reference/permissions.md.
type permission struct {
	command string
	// needs lists alternatives, any one of which is enough. An alternative such as "read topic,
	// read group" consists of two permissions, and the user must have both.
	needs []string
	// args is the command line to run. By default it is the same as command.
	args string
	// refused is the error that the command gives even to a user with the permission. It is "" if
	// the command succeeds.
	refused string
}

var permissions = []permission{
	{command: "topic list"},
	{command: "topic create orders", needs: []string{"create topic", "create cluster"}, args: "topic create new-%d"},
	{command: "topic describe orders", needs: []string{"describe topic"}},
	{command: "topic config orders", needs: []string{"describe-configs topic", "alter-configs topic"}},
	{command: "topic config orders --set NAME=VALUE", needs: []string{"alter-configs topic"}, args: "topic config orders --set retention.ms=86400000"},
	{command: "topic add-partitions orders", needs: []string{"alter topic"}, args: "topic add-partitions orders --partitions 2"},
	{command: "topic delete-records", needs: []string{"delete topic"}, args: "topic delete-records --topic orders --partition 0 --before 0"},
	{command: "topic delete orders", needs: []string{"delete topic"}, args: "topic delete old"},
	{command: "produce", needs: []string{"write topic"}, args: "produce --topic orders x"},
	{command: "consume", needs: []string{"read topic"}, args: "consume --topic orders --from earliest --max 1"},
	{command: "consume --group billing", needs: []string{"read topic, read group"}, args: "consume --topic orders --from earliest --max 1 --group billing"},
	{command: "producer describe", needs: []string{"read topic"}, args: "producer describe --topic orders --partition 0"},
	{command: "group list"},
	{command: "group describe billing", needs: []string{"describe group"}},
	{command: "group config billing", needs: []string{"describe-configs group"}},
	{command: "group config billing --set NAME=VALUE", needs: []string{"alter-configs group"}, args: "group config billing --set share.delivery.count.limit=3"},
	{command: "group config billing --set errors.deadletterqueue.topic.name=orders", needs: []string{"alter-configs group, write topic"}},
	{command: "group reset billing", needs: []string{"read topic, read group"}, args: "group reset billing --topic orders --to-earliest --execute"},
	{command: "group delete billing", needs: []string{"delete group"}},
	{command: "produce --transactional-id billing", needs: []string{"write topic, write transactional id"}, args: "produce --topic orders --transactional-id billing x"},
	{command: "transaction list"},
	{command: "transaction describe billing", needs: []string{"describe transactional id"}},
	{command: "transaction abort billing", needs: []string{"describe transactional id, alter cluster"}, refused: "nothing was aborted"},
	{command: "cluster status", needs: []string{"describe cluster"}},
	{command: "cluster elect", needs: []string{"alter cluster"}, args: "cluster elect --topic orders --partition 0 --node 1"},
	{command: "cluster move", needs: []string{"alter cluster"}, args: "cluster move --topic orders --partition 0 --to 9", refused: "UNKNOWN_NODE"},
	{command: "cluster demote", needs: []string{"alter cluster"}, args: "cluster demote --node 9", refused: "UNKNOWN_NODE"},
	{command: "cluster drain", needs: []string{"alter cluster"}, args: "cluster drain --node 1", refused: "let another node join"},
	{command: "cluster config", needs: []string{"describe-configs cluster"}},
	{command: "cluster config --set NAME=VALUE", needs: []string{"alter-configs cluster"}, args: "cluster config --set num.partitions=1"},
	{command: "cluster remove", needs: []string{"alter cluster"}, args: "cluster remove --node 1", refused: "NODE_HAS_REPLICAS"},
	{command: "user list", needs: []string{"describe cluster"}},
	{command: "user create", needs: []string{"alter cluster"}, args: "user create bob-%d --new-password-file PASSWORD"},
	{command: "user alter", needs: []string{"alter cluster"}, args: "user alter bob --new-password-file PASSWORD"},
	{command: "user delete", needs: []string{"alter cluster"}, args: "user delete bob"},
	{command: "quota list", needs: []string{"describe-configs cluster"}},
	{command: "quota set", needs: []string{"alter-configs cluster"}, args: "quota set --for-user bob --producer-byte-rate 1000"},
	{command: "quota delete", needs: []string{"alter-configs cluster"}, args: "quota delete --for-user bob"},
	{command: "acl list", needs: []string{"describe cluster"}},
	{command: "acl add", needs: []string{"alter cluster"}, args: "acl add --principal User:bob --operation read --topic orders"},
	{command: "acl remove", needs: []string{"alter cluster"}, args: "acl remove --principal User:bob"},
	{command: "acl apply", needs: []string{"alter cluster"}, args: "acl apply --owner team"},
	{command: "bench", needs: []string{"create topic, write topic, delete topic, describe cluster"}, args: "bench --callers 1 --each 10ms"},
}

// row matches the line that docs/reference/permissions.md must have for the command. Commands with equal needs share one.
func (p *permission) row() *regexp.Regexp {
	var all []string
	for _, together := range p.needs {
		var some []string
		for _, need := range strings.Split(together, ", ") {
			operation, resource, _ := strings.Cut(need, " ")
			some = append(some, fmt.Sprintf("`%s` on the %s", operation, resource))
		}
		all = append(all, strings.Join(some, ", "))
	}
	if len(all) == 0 {
		all = []string{"nothing; it shows what may be described"}
	}
	return regexp.MustCompile("`" + p.command + "`[^|\n]*" + regexp.QuoteMeta("| "+strings.Join(all, "; or ")+" |\n"))
}

// acls returns ACLs that allow a user a list of operations, such as "read topic, read group".
// prefixed: the ACLs name a prefix and not the whole name.
func (p *permission) acls(user, together string, prefixed bool) []*api.Acl {
	var list []*api.Acl
	for _, need := range strings.Split(together, ", ") {
		operation, resource, _ := strings.Cut(need, " ")
		a := &api.Acl{Principal: "User:" + user, Permission: api.Acl_ALLOW, Pattern: api.Acl_LITERAL, Name: "cluster"}
		a.Operation = api.Acl_Operation(api.Acl_Operation_value[strings.ReplaceAll(strings.ToUpper(operation), "-", "_")])
		a.Resource = api.Acl_Resource(api.Acl_Resource_value[strings.ReplaceAll(strings.ToUpper(resource), " ", "_")])
		switch {
		case resource == "group" || resource == "transactional id":
			a.Name = "billing"
		case resource == "topic" && strings.Contains(p.args, "new-"):
			a.Name, prefixed = "new-", true
		case resource == "topic" && strings.Contains(p.args, "old"):
			a.Name = "old"
		case resource == "topic" && p.command == "bench":
			a.Name, prefixed = "bench-", true
		case resource == "topic":
			a.Name = "orders"
		}
		if prefixed && resource != "cluster" {
			a.Name, a.Pattern = a.Name[:len(a.Name)-1], api.Acl_PREFIXED
		}
		list = append(list, a)
	}
	return list
}

// docs/reference/permissions.md lists every command with the permission that it needs. Each command works
// with only this permission.
func TestRealPermissions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/permissions.md")
	if err != nil {
		t.Fatal(err)
	}
	folder, listen := t.TempDir(), processtest.FreeAddress(t)
	password := filepath.Join(folder, "password")
	if err := os.WriteFile(password, []byte("rabbit hole\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	reprise.Start(t, filepath.Join(folder, "log"), "serve", "--data", filepath.Join(folder, "data"), "--listen", listen, "--init", "--auth",
		"--super-users", "User:admin", "--peer-secret-file", password, "--first-user", "admin", "--first-password-file", password)
	as := func(user, args string, number int) processtest.Outcome {
		args = strings.ReplaceAll(strings.ReplaceAll(args, "PASSWORD", password), "%d", fmt.Sprint(number))
		flags := []string{"--bootstrap", listen, "--user", user, "--password-file", password}
		return reprise.Run(t, "", slices.Concat(strings.Fields(args), flags)...)
	}
	processtest.Await(t, "a topic", func() error {
		if out := as("admin", "topic create orders", 0); out.Code != 0 {
			return fmt.Errorf("%s", out.Errors)
		}
		return nil
	})
	for _, args := range []string{"topic create old", "produce --topic orders x", "user create bob --new-password-file PASSWORD",
		"consume --topic orders --from earliest --max 1 --group billing"} {
		if out := as("admin", args, 0); out.Code != 0 {
			t.Fatalf("%s: %s", args, out.Errors)
		}
	}
	admin, err := client.New(client.Config{Bootstrap: []string{listen}, User: "admin", Password: "rabbit hole"})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close(t.Context())
	number := 0
	for _, p := range permissions {
		if !p.row().Match(page) {
			t.Errorf("docs/reference/permissions.md has no row\n%s", p.row())
		}
		for _, together := range append(slices.Clone(p.needs), "")[:max(1, len(p.needs))] {
			number++
			user := fmt.Sprintf("user-%d", number)
			if err := admin.CreateUser(t.Context(), user, "rabbit hole"); err != nil {
				t.Fatal(err)
			}
			if together != "" {
				if err := admin.CreateAcls(t.Context(), p.acls(user, together, number%2 == 0)...); err != nil {
					t.Fatal(err)
				}
			}
			args := p.args
			if args == "" {
				args = p.command
			}
			out := as(user, args, number)
			if (out.Code == 0) != (p.refused == "") || !strings.Contains(out.Errors, p.refused) {
				t.Errorf("reprise %s with %q alone: exit code %d, %s", args, together, out.Code, out.Errors)
			}
		}
	}
}
