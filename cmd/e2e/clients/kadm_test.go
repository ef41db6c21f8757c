package clients

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// kadm takes a topic and a group from creation to deletion, and our own client sees the changes.
func TestKadm(t *testing.T) {
	c := newCluster(t, processtest.Setup{})
	admin, ctx := newAdmin(c), t.Context()

	_, err := admin.CreateTopic(ctx, 1, -1, map[string]*string{"retention.ms": new("3600000")}, topic)
	check(t, err)
	grown, err := admin.UpdatePartitions(ctx, partitions, topic)
	check(t, err, grown.Error())
	processtest.Must(t, c.CommandOf(processtest.Reprise, "produce", "--topic", topic, "--partition", "2"), "one\ntwo\nthree\n")
	c.Await("the topic's config", func() error {
		described, err := admin.DescribeTopicConfigs(ctx, topic)
		check(t, err)
		if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "3600000" }) {
			return fmt.Errorf("it is %+v", described)
		}
		return nil
	})

	var second kadm.Offsets
	second.AddOffset(topic, 2, 1, -1)
	check(t, admin.CommitAllOffsets(ctx, group, second))
	lags, err := admin.Lag(ctx, group)
	check(t, err, lags.Error())
	if lag := lags[group].Lag.Total(); lag != 2 {
		t.Errorf("the group's lag is %d, want 2", lag)
	}
	trimmed, err := admin.DeleteRecords(ctx, second)
	check(t, err, trimmed.Error())
	if left := c.Command("consume", "--topic", topic, "--until-end"); left != "two\nthree\n" {
		t.Errorf("after DeleteRecords the topic has %q", left)
	}

	_, err = admin.DeleteGroup(ctx, group)
	check(t, err)
	if groups, err := c.Client.ListGroups(ctx); err != nil || len(groups) > 0 {
		t.Errorf("after DeleteGroup there are %v, %v", groups, err)
	}
	_, err = admin.DeleteTopic(ctx, topic)
	check(t, err)
	c.Command("topic", "create", topic) // the name is free again
}

func newAdmin(c *processtest.Cluster) *kadm.Client {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.Addresses()...))
	check(c.T, err)
	c.T.Cleanup(admin.Close)
	return admin
}

// coordinator returns the node that coordinates a group.
func coordinator(c *processtest.Cluster, group string) *processtest.Node {
	c.T.Helper()
	found := newAdmin(c).FindGroupCoordinators(c.T.Context(), group)[group]
	check(c.T, found.Err)
	i := slices.Index(c.Addresses(), fmt.Sprint(found.Host, ":", found.Port))
	if i < 0 {
		c.T.Fatalf("the coordinator %+v is none of %v", found, c.Addresses())
	}
	return c.Nodes[i]
}
