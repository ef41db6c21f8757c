package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// clusterView is the output of 'cluster status'. Its JSON is for scripts.
type clusterView struct {
	Cluster string `json:"cluster"`
	// State is the worst health found among the nodes, the meta group and the partitions.
	State health `json:"state"`
	// Problems lists what is wrong.
	Problems []string `json:"problems"`
	// Failures lists the problems of single partitions that need an operator, each with its remedy.
	Failures []failureView `json:"failures,omitempty"`
	// Works describes what the cluster can still do.
	Works string `json:"works"`
	// Level is the cluster's feature level, like Kafka's metadata.version. Nodes write only what
	// this level allows, so that nodes of an older release can read it.
	Level      uint64          `json:"level"`
	Meta       metaView        `json:"meta_group"`
	Nodes      []nodeView      `json:"nodes"`
	Partitions []partitionView `json:"partitions"`
	Placement  placementView   `json:"placement"`
	// MissingNodes is how many more nodes the cluster needs for its setting cluster.size.
	MissingNodes int `json:"missing_nodes,omitempty"`
	// DeadLinks leaves out the links to nodes that are down.
	DeadLinks []linkView `json:"dead_links,omitempty"`
	// Strangers are nodes that answer at one of the asked addresses, but do not belong to the
	// cluster.
	Strangers []strangerView `json:"strangers,omitempty"`

	// blocking is the subset of Problems that other commands print when they wait unusually long
	// (see missingMajority). It has every problem about a missing majority or leader. It also has
	// Problems[0], which usually names the unreachable nodes.
	blocking []string
	// size is the setting cluster.size.
	size int
	// diskProblems is the subset of Problems that names slow or hanging disks.
	diskProblems []string
}

// metaView is the meta group, which manages topics, nodes, users and ACLs.
type metaView struct {
	State  health `json:"state"`
	Leader uint64 `json:"leader"` // 0: none
	Voters int    `json:"voters"`
	Answer int    `json:"voters_that_answer"`
	// behind: a voter has yet to catch up.
	behind bool
}

type nodeView struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack,omitempty"`
	// Draining: the node is drained, or being drained, and gets no new replica.
	Draining bool `json:"draining,omitempty"`
	// ReplacedBy is the node that takes this node's place. It is known from cluster level 12 on.
	ReplacedBy uint64 `json:"replaced_by,omitempty"`
	// Demoted: the node leads only what no other node can.
	Demoted bool `json:"demoted,omitempty"`
	// Meta is the node's role in the meta group: leader, voter or learner.
	Meta string `json:"meta"`
	// Answers is true if the node answered, and so has reported the fields after Error.
	Answers bool `json:"answers"`
	// Error says why the node did not answer.
	Error string `json:"error,omitempty"`
	// AnswersAt is the address at which the node answers, if that is not Address.
	AnswersAt string `json:"answers_at,omitempty"`
	Version   string `json:"version,omitempty"`
	// HighestLevel is the highest feature level that the node's release supports.
	HighestLevel uint64 `json:"highest_level"`
	Replicas     int    `json:"replicas"`
	Leads        int    `json:"leads"`
	// CutOff: the node is out of touch with the leader of the meta group.
	CutOff bool `json:"cut_off,omitempty"`
	// Unconfirmed: the node has no lease from the meta group, so it serves no partition.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// LowSpace: the node takes no new records, because its disk has less room than its reserve.
	LowSpace bool `json:"low_space,omitempty"`
	// Disk is left out if the node's release does not report it.
	Disk diskView `json:"disk,omitzero"`
}

type strangerView struct {
	At      string `json:"at"`
	Cluster string `json:"cluster"`
	Node    uint64 `json:"node"`
}

type partitionView struct {
	Topic     string        `json:"topic"`
	Partition int32         `json:"partition"`
	Leader    uint64        `json:"leader"` // 0: none
	Replicas  []replicaView `json:"replicas"`
	// Spare: two replicas were asked for, so Kafka's clients are shown two of the three.
	Spare bool `json:"spare,omitempty"`
	// LostReplicas is how many replicas wait for new nodes, since a recovery or the topic's creation.
	LostReplicas int32 `json:"lost_replicas,omitempty"`
	// Start and End are null if the leader does not report them.
	Start *int64 `json:"start"`
	End   *int64 `json:"end"`
	// State is only set by 'cluster status'.
	State health `json:"state,omitempty"`
	// Compaction is set if the partition is compacted, and its leader reports on it.
	Compaction *compactionView `json:"compaction,omitempty"`
}

type replicaView struct {
	Node     uint64 `json:"node"`
	Adding   bool   `json:"adding,omitempty"`
	Removing bool   `json:"removing,omitempty"`
	// Elected: an operator chose this node as the partition's leader. Then automatic balancing does
	// not move the leadership to another node.
	Elected bool `json:"elected,omitempty"`
	// Lag is the number of entries that the leader has committed and this replica has not applied. It
	// is null if the leader or the replica does not answer.
	Lag *uint64 `json:"lag"`
	// Copied is how many bytes of the log a new replica has copied so far. CopyBytes is how many bytes
	// it must copy in total.
	Copied    int64 `json:"copied_bytes,omitempty"`
	CopyBytes int64 `json:"copy_bytes,omitempty"`
}

// Exit codes of 'cluster status --exit-code'.
const (
	exitDegraded   = 3
	exitNoMajority = 4
)

type statusFlags struct {
	connection
	json, watch, exitCode bool
}

func newStatus() *cobra.Command {
	var f statusFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the nodes and partitions",
		Long: `Show the cluster's health: which nodes answer, whether each partition has a majority of its replicas,
which node leads it, and how far its replicas lag. Run this first when something is wrong. The command
answers within 2 seconds, even if the cluster has lost its majority.

By default, the exit code is 0 if the meta group has a majority, and otherwise 1. The meta group is
the raft group that stores the cluster's metadata. For monitoring, --exit-code tells you more:

  0  The cluster is healthy. Notes about replicas that are unevenly spread or share a rack do not
     change that.
  3  The cluster is degraded. A node, a link between nodes or a replica is missing, a disk is slow,
     hangs or is short of space, a replica is behind, damage remains unrepaired, or a compaction has
     stalled.
  4  No node answers, or a partition or the meta group has no majority, or elects no leader while the
     command runs. A replica does not count while its node's disk has held up all writes for over
     10 seconds.`,
		Example: `  reprise cluster status

  # In a cron job: print the status only if something is wrong.
  reprise cluster status --exit-code >status.txt || cat status.txt`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := f.run(cmd)
			if f.exitCode && noAnswer(err) {
				return cli.Exit(exitNoMajority, err)
			}
			return err
		},
	}
	f.register(cmd)
	registerJSON(cmd, &f.json)
	flags := cmd.Flags()
	flags.BoolVar(&f.watch, "watch", false, "keep running, and print the status again whenever it changes")
	flags.BoolVar(&f.exitCode, "exit-code", false, "report the cluster's health in the exit code: 0, 3 or 4")
	timeout := flags.Lookup("timeout")
	f.timeout, timeout.DefValue, timeout.Usage = surveyTime, surveyTime.String(), "how long to wait for the first answer of a node ($"+timeoutVariable+")"
	return cmd
}

func (f *statusFlags) run(cmd *cobra.Command) error {
	s, err := f.newSurvey()
	if err != nil {
		return err
	}
	defer s.inquiry.close()
	if f.watch {
		return f.follow(cli.WhileRead(cmd), s, cmd.OutOrStdout())
	}
	v, err := s.view(cmd.Context())
	if err != nil {
		return err
	}
	if err := show(cmd.OutOrStdout(), f.json, v, v.table); err != nil {
		return err
	}
	return f.outcome(v)
}

// outcome returns an error that has the exit code for the cluster's state. Without --exit-code,
// only the state of the meta group matters.
func (f *statusFlags) outcome(v *clusterView) error {
	switch {
	case !f.exitCode && !v.Meta.State.serves():
		return cli.ErrSilent
	case !f.exitCode || v.State == healthy:
		return nil
	case v.State == degraded:
		return cli.Exit(exitDegraded, cli.ErrSilent)
	}
	return cli.Exit(exitNoMajority, cli.ErrSilent)
}

// watchPause is the pause between two checks of --watch.
const watchPause = time.Second

// follow shows the cluster until ctx ends. On a terminal it prints after each check, and elsewhere
// only after a change.
func (f *statusFlags) follow(ctx context.Context, s *survey, out io.Writer) error {
	terminal, last := cli.IsTerminal(out), ""
	for {
		v, err := s.view(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !noAnswer(err):
			return err
		}
		if now := v.shape(err); terminal || now != last {
			last = now
			if err := f.print(out, terminal, v, err); err != nil {
				return err
			}
		}
		select {
		case <-time.After(watchPause):
		case <-ctx.Done():
			return nil
		}
	}
}

// clearScreen clears a terminal and moves the cursor to the top left.
const clearScreen = "\x1b[H\x1b[2J\x1b[3J"

// print shows the result of one check by --watch: the cluster, or that no node answers.
func (f *statusFlags) print(out io.Writer, terminal bool, v *clusterView, silent error) error {
	if terminal {
		fmt.Fprint(cli.Raw(out), clearScreen)
	}
	if !f.json {
		fmt.Fprintf(out, "%s  ", time.Now().Format(time.DateTime))
	}
	switch {
	case silent == nil:
		return show(out, f.json, v, v.table)
	case f.json:
		return show(out, true, clusterView{State: noMajority, Problems: []string{silent.Error()}, Works: nothingWorks}, nil)
	}
	_, err := fmt.Fprintln(out, silent)
	return err
}

// describing completes a command that shows what describe finds out about the command's one argument.
func describing[View interface{ table(io.Writer) error }](
	describe func(context.Context, *client.Client, *explanation, string) (View, error), cmd *cobra.Command,
) *cobra.Command {
	var c connection
	var asJSON bool
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
			v, err := describe(cmd.Context(), cl, c.outlook, args[0])
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), asJSON, v, v.table)
		})
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}

func registerJSON(cmd *cobra.Command, asJSON *bool) {
	cmd.Flags().BoolVar(asJSON, "json", false, "print JSON instead of tables, for scripts")
}

// show prints a value as JSON or as tables.
func show(out io.Writer, asJSON bool, v any, tables func(io.Writer) error) error {
	if !asJSON {
		return tables(out)
	}
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// viewPartition builds the view of a partition that the given node leads. groups[node][id] is the
// status that a node has reported for its replica of raft group id.
func viewPartition(topic string, p *api.PartitionInfo, leader uint64, groups map[uint64]map[uint64]*api.GroupStatus) partitionView {
	v := partitionView{Topic: topic, Partition: p.Partition, Leader: leader, LostReplicas: p.LostReplicas, Spare: p.Spare}
	lead := groups[leader][p.Group]
	if lead != nil {
		v.Start, v.End = &lead.LogStart, &lead.LogEnd
		v.Compaction = viewCompaction(lead.Compaction)
	}
	for _, r := range sortedReplicas(p) {
		replica := replicaView{Node: r.Node, Adding: r.Adding, Removing: r.Removing, Elected: r.Elected}
		g := groups[r.Node][p.Group]
		if g != nil && lead != nil {
			// The leader has deleted the entries before its first index. They do not count as lag.
			applied := max(g.Applied, max(lead.FirstIndex, 1)-1)
			lag := max(lead.Commit, applied) - applied
			replica.Lag = &lag
		}
		replica.Copied, replica.CopyBytes = g.GetCopiedBytes(), g.GetCopyBytes()
		v.Replicas = append(v.Replicas, replica)
	}
	return v
}

func metaRole(node *api.NodeInfo, leader uint64) string {
	switch {
	case leader == node.Id:
		return "leader"
	case node.MetaVoter:
		return "voter"
	}
	return "learner"
}
