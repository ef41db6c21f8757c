package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// Each way to write and print a tombstone keeps it apart from an empty value.
func TestTombstones(t *testing.T) {
	_, _, connect := oneTopic(t)
	for _, c := range []struct {
		args, input string
		code        int
		prints      string
	}{
		{"produce --key a --tombstone", "not read\n", 0, "offset 0"},
		{"produce --format %k=%v --null NULL", "b=\nc=NULL\n", 0, "2 records"},
		{"produce --format %k=%v", "d=NULL\ne=\n", 0, "2 records"},
		{"produce --format json", `{"key":"f","value":null}` + "\n" + `{"key":"g","value":""}`, 0, "2 records"},
		{"produce --key h --tombstone --transactional-id x", "", 0, ""},
		{"consume --until-end --format %k=%v,", "", 0, "a=,b=,c=,d=NULL,e=,f=,g=,h=,"},
		{"consume --until-end --format %k=%v, --null -", "", 0, "a=-,b=,c=-,d=NULL,e=,f=-,g=,h=-,"},
		{"consume --until-end --format json", "", 0, `"key":"a","value":null`},
		{"produce --tombstone", "", cli.Usage, "needs --key"},
		{"produce --tombstone --key a value", "", cli.Usage, "takes no value"},
		{"produce --format json --null -", "", cli.Usage, "text formats"},
		{"consume --format json --null -", "", cli.Usage, "text formats"},
	} {
		got := call(t.Context(), strings.NewReader(c.input), append(strings.Fields(c.args+" --topic t"), connect...)...)
		if got.code != c.code || !strings.Contains(got.stdout+got.says, c.prints) {
			t.Errorf("%s: %+v, want %q", c.args, got, c.prints)
		}
	}
}

// A stalled pass degrades the cluster's status, and a running one does not.
func TestStatusOfCompaction(t *testing.T) {
	for stalled, pass := range map[string]string{"": "at 3 of 9", "a read failed": "stalled: a read failed"} {
		leader := confirmMetadata(answeringNode("A", 1, "leader", 5, 1))
		leader.node.Groups[1].Compaction = &api.CompactionStatus{CleanOffset: 5, CleanBytes: 100, DirtyBytes: 200, PassOffset: 3, PassEnd: 9, Stalled: stalled}
		v, _ := viewCluster([]*nodeReport{leader, answeringNode("A", 2, "follower", 5, 1), answeringNode("A", 3, "follower", 5, 1)})
		said := strings.Contains(strings.Join(v.Problems, "\n"), "stalled in 1 of 1 partitions: t/0 (a read failed)")
		if want := stalled != ""; said != want || (v.State == degraded) != want {
			t.Errorf("%s: %+v", pass, v)
		}
		var out strings.Builder
		err := (&topicView{Partitions: v.Partitions}).compactionTable(&out)
		if err != nil || !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), "0 5 100 200 "+pass) {
			t.Errorf("%s: %v\n%s", pass, err, &out)
		}
	}
}
