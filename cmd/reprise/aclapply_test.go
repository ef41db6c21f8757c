package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

func TestApplyRevokesOnlyWhatItsOwnerHasDeclared(t *testing.T) {
	node := embed.Run(t, embed.Config{Nodes: 1})
	file := filepath.Join(t.TempDir(), "password")
	saveText(t, file, "hush")
	run := func(args ...string) string {
		t.Helper()
		got := call(t.Context(), nil, append(args, "--bootstrap", node.Bootstrap()[0])...)
		if got.code != 0 {
			t.Fatalf("%q: %+v", args, got)
		}
		return got.stdout
	}
	// want compares the first columns of a list, without the marks.
	want := func(what string, columns int, rows ...string) {
		t.Helper()
		var got []string
		for _, line := range slices.Collect(strings.Lines(run(what, "list")))[1:] {
			if !strings.HasPrefix(line, ownerPrefix) {
				got = append(got, strings.Join(strings.Fields(line)[:columns], " "))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, rows) {
			t.Errorf("%s list has %q, want %q", what, got, rows)
		}
	}
	run("user", "create", "manual", "--new-password-file", file)
	run("acl", "add", "--principal", "User:shop", "--operation", "write", "--topic", "orders", "--host", "192.0.2.1")
	run("acl", "apply", "--owner", "other", "--login", "shared="+file)
	run("acl", "apply", "--owner", "chart", "--login", "shop="+file, "--login", "gone="+file, "--login", "shared="+file,
		"--acl", `{principal: "User:shop", operation: [read, write], topic: orders}`,
		"--acl", `{"principal": "User:gone", "operation": "all", "group": "g-", "prefixed": true, "deny": true, "host": "2001:DB8::1"}`)
	want("user", 1, "gone", "manual", "shared", "shop")
	want("acl", 3, "User:gone from 2001:DB8::1", "User:shop allow read", "User:shop allow write", "User:shop from 192.0.2.1")

	run("acl", "apply", "--owner", "chart", "--login", "shop="+file, "--acl", `{principal: "User:shop", operation: read, topic: orders}`)
	want("user", 1, "manual", "shared", "shop")
	want("acl", 3, "User:shop allow read", "User:shop from 192.0.2.1")

	run("acl", "apply", "--owner", "chart")
	run("acl", "apply", "--owner", "other")
	want("user", 1, "manual")
	want("acl", 3, "User:shop from 192.0.2.1")
	if list := run("acl", "list"); strings.Contains(list, ownerPrefix) {
		t.Errorf("marks are left:\n%s", list)
	}
}

func TestApplyRefusesBadACLs(t *testing.T) {
	for _, text := range []string{
		"", "[a]", `{principal: "User:a", operation: read}`, `{principal: "User:a", operation: read, topic: ""}`,
		`{principal: "User:a", operation: read, topic: t, denny: true}`, `{principal: "User:a", operation: read, topic: {a: b}}`,
	} {
		if _, err := parseDeclaration("owner", nil, []string{text}); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
