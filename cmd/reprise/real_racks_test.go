//go:build linux

package main_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A cluster begins in one rack, gets two more, is rebalanced, and loses the first.
func TestRealRacks(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 3, processtest.Setup{Every: []string{"--rack", "a"}})
	c.Command("topic", "create", "t", "--partitions", "2")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	c.Setup.Every = []string{"--rack", "b"}
	c.Nodes[2].Process.Terminate()
	c.Serve(c.Nodes[2])
	c.Setup.Every = []string{"--rack", "c"}
	c.Join()
	c.Await("a healthy cluster whose meta group is spread", func() error {
		out := c.Attempt("cluster", "status", "--exit-code")
		if out.Code != 0 || strings.Contains(out.Output, "would stop") || !strings.Contains(out.Output, "t/0, t/1; run 'reprise cluster rebalance'") {
			return fmt.Errorf("%+v", out)
		}
		return nil
	})
	if out := c.Command("cluster", "rebalance", "--dry-run"); strings.Count(out, "t/") != 2 {
		t.Errorf("the rebalance is planned as\n%s", out)
	}
	c.Command("cluster", "rebalance")
	if out := c.Command("cluster", "rebalance"); !strings.Contains(out, "nothing to move") {
		t.Errorf("the second rebalance says\n%s", out)
	}
	if out := c.Command("cluster", "rebalance", "--dry-run"); !strings.Contains(out, "nothing to move") {
		t.Errorf("the second rebalance is planned as\n%s", out)
	}
	awaitKafkaRacks(c, "a", "a", "b", "c")

	c.Nodes[0].Process.Kill()
	c.Nodes[1].Process.Kill()
	c.Command("produce", "--topic", "t", "--partition", "0", "second")
	wantRefused(t, c.Attempt("cluster", "rebalance"), "a rebalance without rack a", failed, "do not answer")
}

// awaitKafkaRacks waits until Metadata, DescribeCluster and broker.rack all give the nodes these racks.
func awaitKafkaRacks(c *processtest.Cluster, want ...string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...))
	if err != nil {
		c.T.Fatal(err)
	}
	defer cl.Close()
	c.Await("the racks in Kafka's protocol", func() error {
		got, err := kafkaRacks(c.T.Context(), cl)
		if err == nil && !slices.EqualFunc(got, slices.Repeat(want, 3), func(a *string, b string) bool { return a != nil && *a == b }) {
			text, _ := json.Marshal(got)
			return fmt.Errorf("racks %s", text)
		}
		return err
	})
}

func kafkaRacks(ctx context.Context, cl *kgo.Client) (racks []*string, err error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, b := range metadata.Brokers {
		racks = append(racks, b.Rack)
	}
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, b := range cluster.Brokers {
		racks = append(racks, b.Rack)
	}
	for _, b := range cluster.Brokers {
		q := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.NodeID), ConfigNames: []string{"broker.rack"}},
		}}
		answer, err := q.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		for _, config := range answer.Resources[0].Configs {
			racks = append(racks, config.Value)
		}
	}
	return racks, nil
}
