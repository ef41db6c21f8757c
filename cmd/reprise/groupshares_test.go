package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

func TestShareGroupIsManagedAndRestored(t *testing.T) {
	cluster, ctx, folder := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 2}}), t.Context(), t.TempDir()
	run := func(line, want string) {
		t.Helper()
		got := call(ctx, strings.NewReader("a\nb\nc\n"), append(strings.Fields(line), "--bootstrap", cluster.Bootstrap()[0])...)
		if got.code != 0 || !strings.Contains(strings.Join(strings.Fields(got.stdout), " "), want) {
			t.Fatalf("%s: %+v, want %q", line, got, want)
		}
	}
	cl, err := client.New(client.Config{Bootstrap: cluster.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(ctx)
	if err := cl.ResetShares(ctx, "g", []*api.GroupOffset{}); err != nil {
		t.Fatal(err)
	}
	run("produce --topic t --partition 0", "")
	run("group list", "g 0 0 share")
	run("group reset g --topic t --to-latest --execute", "t 0 - 3 t 1 - 0")
	run("group reset g --shift-by -2 --execute", "t 0 3 1")
	run("backup --json "+folder, `"version": 4`)

	// Partition 2 is new to the group, and has only a record of an open transaction.
	run("topic add-partitions t --partitions 3", "")
	transactor, err := cl.Transactor(ctx, "x")
	if err == nil {
		err = transactor.Transact(ctx, func(tx *client.Tx) error {
			_, err := tx.ProduceTo("t", 2, client.Record{}).Wait(ctx)
			run("group reset g --to-latest", "t 0 1 3 t 1 0 0 t 2 - 1")
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	run("group reset g --shift-by 1", "t 0 1 2 t 1 0 0 nothing")
	run("group delete g --yes", "")
	run("group list --json", "[]")

	cluster = embed.Run(t, embed.Config{Nodes: 1})
	run("restore "+folder, "")
	run("group describe g", "share group, 0 members TOPIC PARTITION START LAG t 0 1 2 t 1 0 0")
}
