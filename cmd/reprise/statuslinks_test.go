package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestStatusNamesDeadLinks(t *testing.T) {
	dead := func(at *nodeReport, node uint64, silent bool, via uint64) {
		at.node.DeadLinks = []*api.DeadLink{{Node: node, Silent: silent, Via: via}}
	}
	for _, test := range []struct {
		says       string
		everything bool
		cause      func(first, third *nodeReport)
	}{
		{"between node 1 and node 3 (detour through node 2)", true, func(a, b *nodeReport) { dead(a, 3, true, 2); dead(b, 1, true, 2) }},
		{"from node 3 to node 1 (detour", true, func(a, b *nodeReport) { dead(a, 3, true, 2); dead(b, 1, false, 2) }},
		{"from node 1 to node 3 (no detour)", false, func(a, b *nodeReport) { dead(a, 3, false, 2); dead(b, 1, true, 0) }},
		{"1 of 3 nodes do not answer", true, func(a, b *nodeReport) { dead(a, 3, true, 0); b.node = nil }},
		{"between node 1 and node 3 (no detour)", false, func(a, _ *nodeReport) { a.node.Heard = []*api.NodeAddress{{NodeId: 2}} }},
		{"meta group: node 3", false, func(_, b *nodeReport) { b.known.CutOff = true }},
	} {
		first, third := confirmMetadata(answeringNode("A", 1, "leader", 2, 1)), answeringNode("A", 3, "follower", 2, 1)
		test.cause(first, third)
		v, _ := viewCluster([]*nodeReport{first, answeringNode("A", 2, "follower", 2, 1), third})
		if v.State != degraded || (v.Works == everythingWorks) != test.everything || !strings.Contains(strings.Join(v.Problems, "\n"), test.says) {
			t.Errorf("want %q; the cluster is %s, with %q, and this works: %s", test.says, v.State, v.Problems, v.Works)
		}
	}
}
