package server

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker"
)

// Abandoned groups do not push the groups that matter out of the metrics.
func TestGroupsWithMembersKeepTheirMetrics(t *testing.T) {
	var groups []broker.ConsumerGroupView
	for i := range maxGroups {
		groups = append(groups, broker.ConsumerGroupView{Group: fmt.Sprint("abandoned-", i), Lag: uint64(i % 2)})
	}
	groups = append(groups, broker.ConsumerGroupView{Group: "lagging", Lag: 1}, broker.ConsumerGroupView{Group: "working", Members: 1})
	shown := map[string]bool{}
	collectGroups(func(d *prometheus.Desc, _ float64, labels ...string) {
		if d == membersDesc {
			shown[labels[0]] = true
		}
	}, groups)
	if len(shown) != maxGroups || !shown["working"] || !shown["lagging"] {
		t.Errorf("%d groups are shown; the working one: %t, the lagging one: %t", len(shown), shown["working"], shown["lagging"])
	}
}
