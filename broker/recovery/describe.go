package recovery

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/reprise-mq/reprise/broker/meta"
)

const warnings = `
Warnings:
- Whatever only the lost nodes had is lost, even if it was acknowledged.
- Offsets leap, so that no reader skips a new record. New records get offsets from %d on.
- If the data folder of a lost node still exists, include it now. It cannot be added later.
- Topics, users and ACLs are as node %d last knew them. A deleted user or an old password may be back.
- Each partition keeps one replica, and gets the others back when there are nodes for them.
  Until then, a topic refuses records if it sets min.insync.replicas above 1.
- A lost node that returns exits when it reaches the new cluster. If a majority of the lost nodes is
  still running, or reaches no new node, it is the old cluster, and can serve old clients.
- All clients must be restarted. A recovery cannot be undone: copy the data folders first if you can.
`

// Describe writes what the plan keeps and what may be lost, for the operator who has to confirm it.
func (p *Plan) Describe(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(out, "old cluster:\t%s\nnew cluster:\t%s\nsurvivors:\t%s\nlost nodes:\t%s\n", p.Former, p.Cluster, nodeList(p.Survivors), nodeList(p.Lost))
	p.describePartitions(out)
	p.describeTransactions(out)
	lost := 0
	for _, part := range p.Partitions {
		if part.Log == nil {
			lost++
		}
	}
	fmt.Fprintf(out, "\nPartitions kept: %d. Partitions lost: %d. Open transactions ended: %d.\n",
		len(p.Partitions)-lost, lost, len(p.Transactions))
	fmt.Fprintf(out, warnings, p.Floor, p.source.node)
	for _, note := range p.notes {
		fmt.Fprintf(out, "- %s\n", note)
	}
	for _, part := range p.Partitions {
		if l := part.Log; l != nil && l.LostTail && !surveyOf(p.surveys, part.Node).LostJournal() {
			fmt.Fprintf(out, "- %s is DAMAGED. The recovery deletes the part of its log that the damage cuts off.\n", part.Name)
		}
		if l := part.Log; l != nil && l.Rebuilt {
			fmt.Fprintf(out, "- %s is DAMAGED. Its intact records are copied to a new log, at their offsets. Node %d needs about %d MiB for the copy.\n", part.Name, part.Node, l.CopyBytes>>20+1)
		}
	}
	return out.Flush()
}

func nodeList(nodes []meta.Survivor) string {
	if len(nodes) == 0 {
		return "none"
	}
	var names []string
	for _, n := range nodes {
		names = append(names, fmt.Sprintf("node %d at %s", n.ID, n.Address))
	}
	return strings.Join(names, ", ")
}

func (p *Plan) describePartitions(out io.Writer) {
	if len(p.Partitions) > 0 {
		fmt.Fprint(out, "\nPARTITION\tFROM NODE\tKEEPS\tUNCONFIRMED\tMAY BE LOST\n")
	}
	for _, part := range p.Partitions {
		switch l := part.Log; {
		case l == nil:
			fmt.Fprintf(out, "%s\t-\tnothing\t-\tEVERYTHING: no replica survives, so it comes back empty\n", part.Name)
		case part.shard:
			fmt.Fprintf(out, "%s\t%d\tgroup offsets\t-\t%s\n", part.Name, part.Node, part.risk())
		case l.Start == l.End:
			fmt.Fprintf(out, "%s\t%d\tno records\t0\t%s\n", part.Name, part.Node, part.risk())
		default:
			fmt.Fprintf(out, "%s\t%d\toffsets %d-%d\t%d\t%s\n", part.Name, part.Node, l.Start, l.End-1, l.End-l.Committed, part.risk())
		}
	}
}

// MayLackEnd reports whether writes may have been acknowledged after the last one that is kept.
func (p *Partition) MayLackEnd() bool { return !p.complete || p.Log.LostTail }

// risk says what a partition with a surviving log may lose.
func (p *Partition) risk() string {
	l := p.Log
	text := fmt.Sprintf("offsets from %d", l.End)
	switch {
	case !p.MayLackEnd():
		text = "no later writes: a majority survives"
	case p.shard:
		text = "later commits"
	}
	if l.LostTail {
		text += " (damaged)"
	}
	for _, g := range p.Lost {
		text += fmt.Sprintf("; offsets %d-%d are LOST (damaged)", g.From, g.To-1)
	}
	return text
}

func (p *Plan) describeTransactions(out io.Writer) {
	if len(p.Transactions) > 0 {
		fmt.Fprint(out, "\nTRANSACTION\tPRODUCER\tENDS WITH\tOPEN IN\n")
	}
	for _, t := range p.Transactions {
		name, end := "unknown", "abort"
		if t.Name != "" {
			name = strconv.Quote(t.Name)
		}
		if t.Commit {
			end = "commit (may lack lost records)"
		} else if t.Forgotten {
			end = "abort (MAY HAVE COMMITTED elsewhere)"
		}
		fmt.Fprintf(out, "%s\t%d\t%s\t%s\n", name, t.Producer, end, strings.Join(t.OpenIn, ", "))
	}
}
