package story

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/oracle"
)

// Case is the meaning of an internal failure that has a certain aspect.
type Case struct {
	Name   oracle.Name
	Aspect oracle.Aspect
	Meaning
}

// meaningOf returns the meaning of an internal failure: the case of its first aspect that has one, or
// else the meaning of its name.
func meaningOf(name oracle.Name, aspects []oracle.Aspect) Meaning {
	for _, aspect := range aspects {
		if i := slices.IndexFunc(Cases, func(c Case) bool { return c.Name == name && c.Aspect == aspect }); i >= 0 {
			return Cases[i].Meaning
		}
	}
	return Inside[string(name)]
}

// Cases has an entry for each rule that shares its name with other rules, and that the name's entry
// in Inside describes too loosely.
var Cases = []Case{
	{"promise-broken", oracle.Votes, Meaning{"a node sent a vote that its disk did not have yet, or took back a vote or a term",
		"a message that is sent before the journal is synced, a vote that was never written to the journal, or the term and vote that a replica loads at a restart"}},
	{"promise-broken", oracle.Syncs, Meaning{"a follower acknowledged entries or a term that its disk did not have yet",
		"an answer that is sent before the journal is synced, or an entry that was never written to the journal"}},
	{"promise-broken", oracle.DirectWrites, Meaning{"a node removed or overwrote a part of a segment that its synced journal still refers to",
		"who truncates or deletes the segment, which must wait until the journal has synced a checkpoint or the entries that replace these"}},
	{"not-fenced", oracle.Votes, Meaning{"a replica that a partition's recovery has removed has learned the new term",
		"which messages the survivor answers, also after a restart"}},
	{"not-fenced", oracle.Consumers, Meaning{"a partition took records before its recovery had ended, or at offsets that it had given out before",
		"where a leader checks that no recovery is pending, and the floor that a recovery sets"}},
	{"ack-not-durable", oracle.Replicas, Meaning{"a record was acknowledged on fewer disks than its topic's min.insync.replicas",
		"where a leader counts the voters of a partition that lacks replicas"}},
	{"two-leaders", oracle.Restarts, Meaning{"a replica leads in a term in which it led before its node restarted", "the term and the role that a replica loads at a restart"}},
	{"mark-not-durable", oracle.DirectWrites, Meaning{"a node wrote a frame where its disk still has the data of a replaced entry",
		"the truncation after a direct write was replaced, which must be synced before the next write"}},
	{"log-mismatch", oracle.Segments, Meaning{"a segment does not continue the committed log: a frame is missing, malformed or out of order",
		"what writes, rolls or repairs the segment, and where the log was opened after a restart or a snapshot"}},
	{"log-mismatch", oracle.Snapshots, Meaning{"a leader offered a snapshot whose index or term is not in the committed log",
		"where the leader takes the snapshot's index and term from"}},
	{"replica-mismatch", oracle.SavedState, Meaning{"two replicas saved different states for the same entry",
		"state that depends on more than the entries, or a field that is lost in a restart or a snapshot"}},
	{"replica-mismatch", oracle.Segments, Meaning{"a replica that has the whole log has no segment", "who deletes files, and which folder the replica uses"}},
	{"offset-mismatch", oracle.SavedState, Meaning{"a segment begins with a term or an offset that does not follow from the log", "what a new segment takes from the one before"}},
	{"promise-broken", oracle.Replicas, Meaning{"a node deleted a log that a majority still needs", "when a moved or renewed replica is given up"}},
	{"live-replay", oracle.Restarts, Meaning{"a state machine would be different after a restart",
		"the named field: Save or Restore leaves it out, or it is derived from others and the entry has not updated it"}},
	{"live-replay", oracle.SavedState, Meaning{"the state that a replica saved in a segment does not follow from its log",
		"how the state is saved and restored, and whether it is saved at the entry that the frame names"}},
	{"conf-mismatch", oracle.Snapshots, Meaning{"a leader offered a snapshot with other voters or learners than the log has there",
		"where the leader takes the snapshot's configuration from"}},
	{"conf-mismatch", oracle.SavedState, Meaning{"the configuration that a replica saved in a segment does not follow from its log",
		"which configuration is saved when a segment begins"}},
	{"above-level", oracle.DirectWrites, Meaning{"a node wrote an entry directly to a segment before the cluster's level allows that", "the check of the level before a direct write"}},
	{"above-level", oracle.Releases, Meaning{"a node stopped at a command that its release cannot read",
		"a level that was raised before every node's release knew it, or a node that could join with an older release"}},
	{"stale-address", oracle.Revisions, Meaning{"a node announced its address under a used or unsynced revision", "whether a node syncs the revision of its address before it announces it"}},
	{"misled", oracle.Clusters, Meaning{"a node served a request that names another cluster", "the check of the cluster id in a request"}},
	{"bad-input-taken", oracle.Retries, Meaning{"a batch that was sent again got another offset than the first time", "how the table of producers recognizes a retry and finds its offset"}},
	{"good-input-refused", oracle.Retries, Meaning{"a node refused the retry of a batch that it had acknowledged", "how many batches the table of producers remembers, also after a restart or a snapshot"}},
	{"lease-broken", oracle.Sessions, Meaning{"the coordinator removed a member, or took a partition from it, before its session was over",
		"how the coordinator counts the session and the rebalance timeout, also after a change of coordinator"}},
	{"lease-broken", oracle.Consumers, Meaning{"two members of the group read one partition at the same time",
		"a member that reads on after its session has run out, or a coordinator that grants the partition before that"}},
	{"lease-broken", oracle.Retries, Meaning{"a member that repeated its join became another member", "how the coordinator recognizes the token of a join"}},
	{"unbalanced", oracle.Leaders, Meaning{"a partition is not led by its preferred leader some time after the heal", "the leader, which has to hand over to the preferred one once that has caught up"}},
	{"unbalanced", oracle.Preferences, Meaning{"a node is the preferred leader of too many partitions some time after the heal", "how meta chooses preferred leaders"}},
	{"stuck", oracle.Founding, Meaning{"a new cluster did not become ready, although no fault had struck", "how nodes found and join a cluster, and how a new topic gets its replicas"}},
	{"stuck", oracle.Endless, Meaning{"the run has far more events than a run needs", "a retry or a timer without a pause, or two nodes that answer each other without end"}},
	{"stuck", oracle.Nodes, Meaning{"a node did not join, serve or leave in time", "what the node waits for when it starts, or the step of its removal that should follow the last one shown"}},
	{"stuck", oracle.Addresses, Meaning{"meta did not record a node's address in time", "how a node announces its address, and how it finds the others when theirs have changed too"}},
	{"stuck", oracle.Replicas, Meaning{"a move of replicas did not end, or a replica does not run where it should",
		"the step of a move or a snapshot copy that should follow the last one shown; or a step that came too early, such as deleting a replica that still votes"}},
	{"stuck", oracle.Votes, Meaning{"a raft group did not elect a leader in time", "the election timer, and what wakes a quiescent group"}},
	{"stuck", oracle.Commits, Meaning{"an entry of a raft log was never committed",
		"the voters that lack the entry or have not synced it; if a majority has synced it, their acknowledgements and how the leader counts them"}},
	{"stuck", oracle.Applies, Meaning{"a node did not apply an entry that is committed", "what the replica waits for before it applies, such as a read or write of its disk, and what should wake it"}},
	{"stuck", oracle.Followers, Meaning{"a replica fell behind its leader, and did not catch up", "what the leader waits for before it sends to that replica again, and whether its messages arrive"}},
	{"stuck", oracle.Snapshots, Meaning{"the copy of a log to a replica did not advance", "who offers the snapshot, and what should request its next piece, also after a rate limit or a new leader"}},
	{"stuck", oracle.Proposals, Meaning{"a write waited at a node, and got no answer", "what should write the proposal to the log, and what answers it once it is applied or its leader has stepped down"}},
	{"stuck", oracle.Reads, Meaning{"a read waited at a node, because no majority confirmed the leader", "the heartbeats that confirm a read, and the answers to them"}},
	{"stuck", oracle.Levels, Meaning{"a log did not reach the level that all nodes support", "who raises the cluster's level, and the leader, which then raises that of its log"}},
	{"stuck", oracle.Retention, Meaning{"retention did not delete records or files in time", "how the leader learns a topic's configs and looks for expired records, and when a replica removes segments"}},
	{"records-missing", oracle.Compaction, Meaning{"a replica's files lack a live piece, or records that are not compacted yet", "which segments a replica drops after a pass, and which ones a snapshot includes"}},
	{"stuck", oracle.Compaction, Meaning{"a compaction pass did not begin or end in time", "when a pass is due, who writes the log's age, and how a pass goes on after a failure or a new leader"}},
	{"stuck", oracle.Consumers, Meaning{"the consumer group did not finish its work in time", "a coordinator that must expire members and grant their partitions, or a member that must give one up, commit or close"}},
	{"stuck", oracle.Clients, Meaning{"a client got no answer in time", "a request that a node never answers, or a client that does not try again or keeps old metadata"}},
}
