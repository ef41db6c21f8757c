package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Texts of 'cluster status'.

const (
	everythingWorks = "everything"
	nothingWorks    = "nothing: no record can be produced or consumed until a majority is back; what was acknowledged stays on the disks. If the missing nodes are gone for good, see 'reprise recover --help'"
)

// judge sets the cluster's state, the problems, and what still works.
func (v *clusterView) judge() {
	v.State, v.Works, v.Problems = healthy, everythingWorks, []string{}
	worsen := func(to health, format string, args ...any) {
		if v.State == healthy || to == noMajority {
			v.State = to
		}
		problem := fmt.Sprintf(format, args...)
		v.Problems = append(v.Problems, problem)
		if to == noMajority || len(v.blocking) == 0 {
			v.blocking = append(v.blocking, problem)
		}
	}
	var silent []string
	for _, n := range v.Nodes {
		if !n.Answers {
			silent = append(silent, fmt.Sprintf("node %d at %s (%s)", n.ID, n.Address, n.Error))
		}
	}
	if len(silent) > 0 {
		worsen(degraded, "%d of %d nodes do not answer: %s", len(silent), len(v.Nodes), firstOf(silent))
	}
	v.judgeDisks(worsen)
	for _, s := range v.Strangers {
		if s.Cluster == v.Cluster {
			worsen(degraded, "at %s answers node %d, which was removed from the cluster", s.At, s.Node)
		} else {
			worsen(degraded, "at %s answers a node of another cluster, %s: it is no member, and clients that ask it are misled", s.At, s.Cluster)
		}
	}
	switch v.Meta.State {
	case noMajority:
		worsen(noMajority, "the meta group has no majority: it needs %d of its %d voters, and %d can be reached", v.Meta.Voters/2+1, v.Meta.Voters, v.Meta.Answer)
	case noLeader:
		worsen(noMajority, "the meta group has no leader, though %d of its %d voters answer: it elects one, or they do not reach each other", v.Meta.Answer, v.Meta.Voters)
	}
	if v.Meta.behind {
		worsen(degraded, "a voter of the meta group has yet to catch up")
	}
	if v.MissingNodes > 0 {
		worsen(degraded, "%d of the cluster's %d nodes are missing; let them join, or run 'reprise cluster config --set cluster.size=%d'",
			v.MissingNodes, v.size, v.size-v.MissingNodes)
	}
	v.judgePartitions(worsen)
	v.judgeBlockedWrites(worsen)
	v.judgeSpace(worsen)
	v.judgeCompaction(worsen)
	v.judgeFailures(worsen)
	v.judgeLinks(worsen)
}

// judgePartitions reports unhealthy partitions, and updates v.Works. It reports one problem per
// state rather than per partition, because there may be thousands of partitions.
func (v *clusterView) judgePartitions(worsen func(health, string, ...any)) {
	names := make(map[health][]string)
	for _, p := range v.Partitions {
		names[p.State] = append(names[p.State], fmt.Sprintf("%s/%d", p.Topic, p.Partition))
	}
	all := len(v.Partitions)
	if list := names[noMajority]; len(list) > 0 {
		worsen(noMajority, "no majority in %d of %d partitions: %s", len(list), all, firstOf(list))
	}
	if list := names[noLeader]; len(list) > 0 {
		worsen(noMajority, "no leader, though a majority of the replicas answers, in %d of %d partitions: %s", len(list), all, firstOf(list))
	}
	if list := names[degraded]; len(list) > 0 {
		worsen(degraded, "a replica is missing, or has yet to catch up, in %d of %d partitions: %s", len(list), all, firstOf(list))
	}
	if slices.ContainsFunc(v.Partitions, func(p partitionView) bool { return p.LostReplicas > 0 }) {
		worsen(degraded, "topics have fewer replicas than they should, since a recovery or their creation; join new nodes, or set a lower replication.factor")
	}
	led := all - len(names[noMajority]) - len(names[noLeader]) - v.judgeUnconfirmed(worsen)
	meta := v.Meta.State.serves()
	switch {
	case meta && led < all:
		v.Works = "everything but the records, or consumer groups, of partitions without a leader"
	case !meta && led == 0:
		v.Works = nothingWorks
	case !meta:
		v.Works = fmt.Sprintf("producers and consumers that run go on in the %d of %d partitions that have a leader, for at most 10 s; new ones, and changes of topics, nodes and users, wait for the meta group", led, all)
	}
}

// judgeUnconfirmed reports the nodes that serve no client yet, and returns how many partitions they lead.
func (v *clusterView) judgeUnconfirmed(worsen func(health, string, ...any)) (led int) {
	unconfirmed := make(map[uint64]bool)
	var nodes []string
	for _, n := range v.Nodes {
		if n.Unconfirmed {
			unconfirmed[n.ID] = true
			nodes = append(nodes, fmt.Sprintf("node %d", n.ID))
		}
	}
	for _, p := range v.Partitions {
		if unconfirmed[p.Leader] {
			led++
		}
	}
	if led > 0 {
		worsen(noMajority, "the leaders of %d of %d partitions serve no client, "+
			"because their nodes have no lease from the meta group: %s", led, len(v.Partitions), firstOf(nodes))
	}
	return led
}

// judgeSpace reports which disks are nearly full, and which partitions refuse new records because
// of that.
func (v *clusterView) judgeSpace(worsen func(health, string, ...any)) {
	low := make(map[uint64]bool)
	var nodes, refusing []string
	for _, n := range v.Nodes {
		if n.LowSpace {
			low[n.ID] = true
			nodes = append(nodes, fmt.Sprintf("node %d at %s", n.ID, n.Address))
		}
	}
	if len(nodes) == 0 {
		return
	}
	worsen(degraded, "the disks of %d of %d nodes are nearly full: %s; free some space, delete records or move replicas away", len(nodes), len(v.Nodes), firstOf(nodes))
	for _, p := range v.Partitions {
		if p.refuses(low) {
			refusing = append(refusing, fmt.Sprintf("%s/%d", p.Topic, p.Partition))
		}
	}
	if len(refusing) == 0 {
		return
	}
	worsen(degraded, "new records are refused for want of room in %d of %d partitions: %s", len(refusing), len(v.Partitions), firstOf(refusing))
	if v.Works == everythingWorks {
		v.Works = "everything but new records in the partitions that refuse them"
	}
}

// refuses reports whether a partition refuses new records because disks are nearly full. low lists
// the nodes with such disks. To accept records, a partition needs a leader with room, and room on a
// majority of its replicas.
func (p *partitionView) refuses(low map[uint64]bool) bool {
	full := 0
	for _, r := range p.Replicas {
		if low[r.Node] {
			full++
		}
	}
	return p.State.serves() && (low[p.Leader] || len(p.Replicas)-full <= len(p.Replicas)/2)
}

// firstOf joins the first elements of a list, and says how many more there are.
func firstOf(list []string) string {
	const most = 10
	if more := len(list) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:most], ", "), more)
	}
	return strings.Join(list, ", ")
}

// shape returns a fingerprint of the cluster's status, by which --watch detects changes. It leaves
// out offsets, lags and the times of disks, which change all the time. silent is the error if no node has answered.
func (v *clusterView) shape(silent error) string {
	if silent != nil {
		return silent.Error()
	}
	var b strings.Builder
	fmt.Fprint(&b, v.Cluster, v.State, v.Level, v.Meta, v.Strangers)
	for _, n := range v.Nodes {
		n.Disk = diskView{State: n.Disk.State}
		fmt.Fprint(&b, n)
	}
	for _, problem := range v.Problems {
		if !slices.Contains(v.diskProblems, problem) {
			fmt.Fprint(&b, problem)
		}
	}
	for _, p := range v.Partitions {
		fmt.Fprint(&b, p.Topic, p.Partition, p.Leader, p.State, p.names())
	}
	return b.String()
}

func (v *clusterView) table(out io.Writer) error {
	fmt.Fprintf(out, "cluster %s, level %d: ", v.Cluster, v.Level)
	if v.State == healthy {
		fmt.Fprint(out, "all is well\n")
	} else {
		fmt.Fprintf(out, "%s\n", strings.ToUpper(string(v.State)))
		for _, problem := range v.Problems {
			fmt.Fprintf(out, "- %s\n", problem)
		}
		fmt.Fprintf(out, "still works: %s\n", v.Works)
	}
	for _, note := range v.Placement.Notes {
		fmt.Fprintf(out, "note: %s\n", note)
	}
	fmt.Fprintln(out)
	if err := v.nodeTable(out); err != nil {
		return err
	}
	fmt.Fprintln(out)
	table := newTable(out, "PARTITION", "LEADER", "REPLICAS", "START", "END", "LAG")
	for _, p := range v.Partitions {
		table.row(fmt.Sprintf("%s/%d", p.Topic, p.Partition), nodeOrNone(p.Leader), p.names(), orUnknown(p.Start), orUnknown(p.End), p.lags())
	}
	return table.Flush()
}

// nodeTable prints the nodes. Racks, if there are any, come last, so that no other column shifts.
func (v *clusterView) nodeTable(out io.Writer) error {
	columns, racks := []string{"NODE", "ADDRESS", "META", "VERSION", "LEVEL", "REPLICAS", "LEADS"}, v.hasRacks()
	if racks {
		columns = append(columns, "RACK")
	}
	table := newTable(out, columns...)
	for _, n := range v.Nodes {
		cells := []any{n.ID, n.Address, n.Meta}
		if n.Answers {
			cells = append(cells, n.Version, n.HighestLevel, n.Replicas, n.Leads)
		} else {
			cells = append(cells, "does not answer", "", "", "")
		}
		if racks {
			cells = append(cells, cmp.Or(n.Rack, "-"))
		}
		table.row(cells...)
	}
	return table.Flush()
}

// names returns the nodes of the partition's replicas as text, such as "1*,2,+3". See replicaName
// for the marks.
func (p *partitionView) names() string {
	var names []string
	for _, r := range p.Replicas {
		names = append(names, replicaName(r.Node, r.Adding, r.Removing, r.Elected))
	}
	return strings.Join(names, ",")
}

// lags lists the lag of each follower, or its progress in copying the log.
func (p *partitionView) lags() string {
	if p.End == nil {
		return "?"
	}
	var lags []string
	for _, r := range p.Replicas {
		switch {
		case r.Node == p.Leader:
		case r.CopyBytes > 0:
			lags = append(lags, fmt.Sprintf("%d:copies %d%%", r.Node, 100*r.Copied/r.CopyBytes))
		default:
			lags = append(lags, fmt.Sprintf("%d:%s", r.Node, orUnknown(r.Lag)))
		}
	}
	return strings.Join(lags, " ")
}

func orUnknown[T any](value *T) string {
	if value == nil {
		return "?"
	}
	return fmt.Sprint(*value)
}
