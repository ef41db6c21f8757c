package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

func TestTimestampsAndIdleConfigs(t *testing.T) {
	cluster, ctx := embed.Run(t, embed.Config{Nodes: 1}), t.Context()
	run := func(line string) (stdout, says string) {
		got := call(ctx, nil, append(strings.Fields(line), "--bootstrap", cluster.Bootstrap()[0])...)
		if got.code != 0 {
			t.Fatalf("%s: %+v", line, got)
		}
		return got.stdout, got.says
	}
	_, says := run("topic create t --config message.timestamp.type=LogAppendTime --config flush.ms=5")
	if !strings.Contains(says, "warning: flush.ms has no effect") || strings.Count(says, "warning") != 1 {
		t.Errorf("the command says %q", says)
	}
	cl, err := client.New(client.Config{Bootstrap: cluster.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(ctx)
	send := func(topic string, r client.Record) *client.Produced {
		return cl.ProduceAsync(ctx, client.Idempotent, topic, 0, r)
	}
	a, err := send("t", client.Record{Timestamp: 5}).Result(ctx)
	if read, _ := run("consume --topic t --from earliest --max 1 --format %T"); err != nil || a.AppendTime <= 5 || strings.TrimSpace(read) != fmt.Sprint(int64(a.AppendTime)) {
		t.Errorf("the producer is told %+v, and the consumer %q", a, read)
	}

	// The calls share a batch, because they all wait for the topic's metadata.
	run("topic create u --config message.timestamp.before.max.ms=86400000")
	for i, p := range []*client.Produced{send("u", client.Record{}), send("u", client.Record{Timestamp: 5}), send("u", client.Record{})} {
		if _, err := p.Wait(ctx); (err != nil) != (i == 1) {
			t.Errorf("record %d: %v", i, err)
		}
	}
}
