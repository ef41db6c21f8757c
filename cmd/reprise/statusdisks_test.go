package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// withDisks returns the reports of three nodes, of which the first leads. nil stands for a release that says
// nothing of its disk.
func withDisks(disks ...*api.DiskHealth) (heard []*nodeReport) {
	for i, role := range []string{"leader", "follower", "follower"} {
		report := answeringNode("A", uint64(i+1), role, 5, 1)
		report.node.Disk = disks[i]
		heard = append(heard, report)
	}
	return heard
}

func TestStatusNamesDisks(t *testing.T) {
	well := &api.DiskHealth{SyncMs: 2}
	slowing := &api.DiskHealth{SyncMs: 1200}
	slow := &api.DiskHealth{State: api.DiskHealth_SLOW, Trouble: "syncs take 1.2 s", SyncMs: 1200}
	hung := &api.DiskHealth{State: api.DiskHealth_HANGS, Trouble: "a sync waits", BlocksWrites: true}
	unreadable := &api.DiskHealth{State: api.DiskHealth_HANGS, Trouble: "a read waits"}
	oneDown := withDisks(well, hung, nil)
	oneDown[2] = silentNode("n3")
	for _, c := range []struct {
		what      string
		heard     []*nodeReport
		confirmed bool
		state     health
		says      string
		works     string
	}{
		{"old nodes", withDisks(well, nil, nil), true, healthy, "", everythingWorks},
		{"one slow", withDisks(well, nil, slow), true, degraded, "the disk of 1 of 3 nodes is slow: node 3 at n3 (syncs take 1.2 s)", everythingWorks},
		{"all too slow for a quorum read", withDisks(slow, slow, slow), false, degraded, "the disks of 3 of 3 nodes are slow", everythingWorks},
		{"the same before the verdicts", withDisks(slowing, slowing, slowing), false, healthy, "", everythingWorks},
		{"no quorum read on quick disks", withDisks(well, well, nil), false, noMajority, "the meta group has no leader", "producers and consumers that run"},
		{"one hangs", withDisks(well, hung, well), true, degraded, "hangs: node 2 at n2 (a sync waits)", everythingWorks},
		{"one hangs, and one node is down", oneDown, true, noMajority, "no majority with working disks in 1 of 1 partitions: t/0", "no write"},
		{"all hang", withDisks(hung, hung, hung), false, noMajority, "the disks of 3 of 3 nodes hang", "no write"},
		{"all reads hang", withDisks(unreadable, unreadable, unreadable), true, degraded, "node 3 at n3 (a read waits)", "everything but requests"},
	} {
		if c.confirmed {
			confirmMetadata(c.heard[0])
		}
		v, _ := viewCluster(c.heard)
		works := v.Works == c.works || c.works != everythingWorks && strings.HasPrefix(v.Works, c.works)
		if v.State != c.state || !strings.Contains(strings.Join(v.Problems, "\n"), c.says) || !works {
			t.Errorf("%s: the cluster is %s, with %q; still works: %s", c.what, v.State, v.Problems, v.Works)
		}
	}
}

func TestStatusOfDisksInJSON(t *testing.T) {
	v, _ := viewCluster(withDisks(&api.DiskHealth{State: api.DiskHealth_SLOW, Trouble: "slow", SyncMs: 300}, nil, nil))
	text, err := json.Marshal(v.Nodes)
	const want = `"disk":{"state":"slow","trouble":"slow","sync_ms":300,"read_ms":0,"wait_ms":0}`
	if err != nil || !strings.Contains(string(text), want) || strings.Count(string(text), `"disk"`) != 1 {
		t.Errorf("%s, %v; want only %s", text, err, want)
	}
}

// --watch prints a disk's change of state, but not each new time.
func TestWatchIgnoresTheTimesOfDisks(t *testing.T) {
	shape := func(state api.DiskHealth_State, trouble string, wait int64) string {
		v, _ := viewCluster(withDisks(&api.DiskHealth{State: state, Trouble: trouble, WaitMs: wait}, nil, nil))
		return v.shape(nil)
	}
	slow := shape(api.DiskHealth_SLOW, "for 5 s", 5000)
	if slow != shape(api.DiskHealth_SLOW, "for 6 s", 6000) {
		t.Error("a new time counts as a change")
	}
	if slow == shape(api.DiskHealth_HANGS, "for 5 s", 5000) {
		t.Error("a new state counts as no change")
	}
}
