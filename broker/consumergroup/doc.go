// Package consumergroup is the replicated state machine of a group coordinator: consumer groups,
// their members, the partitions that each member may read, and the committed offsets. All its
// decisions follow from the commands and the state alone, so all replicas decide the same.
//
// Package coordinator does the rest on the leader. It answers requests, watches the members'
// sessions, and proposes the command that removes a member whose session ran out.
//
// # One owner
//
// The coordinator itself assigns partitions, as in Kafka's KIP-848. Members only say which topics
// they want and which partitions they have given up. Unlike in KIP-429, members do not wait for
// each other at a barrier, so a slow member does not hold up the others.
//
// A rebalance becomes due when a member joins, leaves, changes its subscription or is removed. The
// leader then proposes a command with the group's topics. It also does so when one of these topics
// is created, extended or deleted. The command begins a new generation: beginGeneration, in
// rebalance.go, decides which member is to own each partition. That member is called the target.
// Members that join or leave together share one generation. From there a partition moves like this:
//
//	a member owns a partition whose target is another member
//	   | the answer to its next heartbeat says which partitions it may keep
//	   v
//	the owner stops reading, commits, and says what it has given up (Sync)
//	   | the partition is free
//	   v
//	the coordinator grants the partition to its target, in the same step
//
// So a partition has one owner at any time, and a member keeps the partitions that it need not give
// up. A member that does not give up partitions in time is removed, like one that sends no
// heartbeats.
//
// A client that joins under the name of a static member takes that member's place immediately, as
// in Kafka's KIP-345. Commits of the older client are refused from then on. The older client cannot
// take its place back: when it joins, it says which member it was before, and is refused because
// another member has the name by now. Otherwise two clients with one name would replace each other
// without end.
//
// # Fencing
//
// A member's epoch changes whenever its partitions do. A commit names the epoch that the client
// knew. It is accepted if the member has owned the partition without a break since that epoch.
// (Kafka asks for the present epoch, so an unrelated change can make a commit fail there.)
//
// A Sync, the command by which a member gives up partitions, names an epoch, too. It has no effect
// on partitions that the member got, or was told to keep after all, in a later epoch.
//
// A member numbers its commits. A commit is refused if a later one was accepted before, so a
// delayed copy sets no offset back. A consumer that seeks back commits a lower offset under a
// higher number. (Kafka accepts commits in the order in which they arrive.)
//
// From cluster level 1 on, all members of a coordinator share one count of epochs. So an external
// store can fence former owners of a partition by epoch, too; see epochs.
//
// # When a group began
//
// A group that starts at "latest" must still read all records written since the group began. So it
// reads partitions that were added later from their start. To recognise these partitions, the group
// notes the highest raft group id when it begins (from cluster level 1 on). Each partition is a
// raft group, and newer ones have higher ids.
//
// # Kafka's clients
//
// A client of KIP-848 is a member like the others, and may share a group with them. heartbeat.go
// translates its one request. Its member id is the member's token, and its epoch is the member's
// epoch in 31 bits.
//
// In a classic group a member assigns, and the coordinator only runs the barrier (phases.go):
//
//	empty --first join--> gathering --timeout--> completing --leader's sync--> stable
//	                                              ^      |                       |
//	                  all have joined, or timeout |      v   a join or a leave   |
//	                                             preparing <---------------------+
//
// Every join, sync and timeout is a command, so a rebalance goes on under the next coordinator.
//
// From api.SettingsLevel on, a join by KIP-848 converts a classic group of consumers (convert.go). Its
// classic members go on as guests (guests.go), and it is classic again when only guests are left.
//
// # Share groups
//
// The members of a share group (KIP-932) join as by KIP-848, but own nothing, so nothing is revoked
// (shareassign.go). The group's progress is in the partitions' own logs. The group lists the partitions
// that it has assigned, so that a deletion finds all its shares (share.go).
//
// # Transactions
//
// A shard has two parts in transactions. It coordinates some transactional ids, whose state is that of
// package transaction. And it is a participant of each transaction that stages offsets in one of its
// groups (staged.go).
//
// # Formats
//
// A command is the common header (command.Head), the group's name in bytes, then by kind
//
//	1 join     uvarint member, 0 for a new one; bytes token; bytes instance, "" for none;
//	           uvarint former member, 0 for none; uvarint session, uvarint rebalance, in milliseconds; byte assignor;
//	           uvarint number of topics, then the name of each in bytes
//	2 sync     uvarint member; uvarint epoch; uvarint number of partitions given up,
//	           then each
//	3 leave    uvarint member
//	4 expire   uvarint member; uvarint number of joins and syncs that the leader has seen from it
//	5 topics   begins a generation if one is due, or the topics changed;
//	           uvarint version, the index of the meta log;
//	           uvarint number, then of each, ascending by id: bytes name, uvarint id,
//	           uvarint partitions;
//	           uvarint number of deleted topics, then the id of each
//	6 commit   uvarint member, 0 for none; uvarint epoch; uvarint sequence, 0 for none;
//	           uvarint number, then of each: partition, uvarint offset, bytes metadata
//	7 reset    uvarint number, then of each: partition, uvarint offset + 1, 0 to forget it
//	8 delete
//	9 catalogue replaces "topics" from cluster level 1 on. It has two more fields, after the
//	           topics that exist: uvarint newest raft group that there was when the consumer
//	           group began; of each topic the uvarint number of its partitions that came later
//	200 level  of package command; it has no group's name
//
// where a partition is its topic's id and its number, each a uvarint. Every command, valid or not,
// takes an offset of the log, as a record does in a partition's log. So the log can be trimmed by
// the count of commands (State.LogStart).
//
// These commands need api.KafkaLevel:
//
//	10 classic join    sender; byte admission; client; int32 session, int32 rebalance, in
//	                   milliseconds; bytes protocol type; list of bytes protocol, bytes metadata
//	11 classic sync    sender; bytes protocol type; bytes protocol;
//	                   list of bytes member id, bytes assignment
//	12 timeout         uvarint generation; byte 1 for its joins, 0 for its syncs
//	13 remove members  list of senders
//	14 Kafka's commit  sender; list of partition, uvarint offset in two's complement, bytes metadata;
//	                   of each the uvarint leader epoch + 1
//	15 delete offsets  list of partition, bytes topic
//	16 heartbeat       sender; client; int32 rebalance; then four fields, each after a byte that is
//	                   1 if it is there: int32 assignor; list of bytes topic; bytes pattern with a
//	                   list of bytes topic; list of owned partition, bytes topic
//
// These need api.TransactionLevel. In the last two, the group's name is empty.
//
//	17 stage        uvarint producer id, epoch, transaction number; offsets as in 14;
//	                byte 1 and a sender, or byte 0 and uvarint member, epoch, sequence
//	18 marker       uvarint producer id, transaction number; byte 1 for a commit
//	19 transaction  a command of package transaction
//
// and from cluster level 8 on, without a group's name
//
//	30 truncation   uvarint raft group; partition; uvarint end of its log
//	31 reopen       uvarint floor of member ids, epochs and transaction numbers
//
// and from cluster level 9 on, without a group's name
//
//	45 settings     uvarint version; uvarint retention of offsets, in milliseconds
//
// These need api.ShareLevel:
//
//	50 share heartbeat  as 16
//	51 reset shares     list of partition, uvarint start offset in two's complement, empty bytes
//	52 delete shares    as 15
//	53 shares changed   uvarint epoch of the change
//
// This needs api.ProductionLevel:
//
//	54 capped join      as 50; uvarint most members
//
// A list begins with its uvarint length. An int32 is the uvarint of its 32 bits. A sender is bytes
// member id, bytes instance, int32 generation or epoch. A client is bytes id, host and rack.
//
// A saved state is as follows. Everything in it is in ascending order.
//
//	byte     'G'; the saved state of a partition never begins with it
//	byte     format version: 3 at cluster level 0, 4 above it, 5 at api.KafkaLevel, 6 from
//	         api.TransactionLevel on, 7 from api.SettingsLevel on, and 8 from api.ShareLevel on
//	uvarint  level, from version 4 on
//	uvarint  segment bytes
//	uvarint  number of commands so far
//	uvarint  start: offset of the first command that retention by size keeps
//	uvarint  half: the next start
//	uvarint  tail: bytes of the commands from half on
//	clock    of package logclock
//	uvarint  last id of a member given out
//	uvarint  last epoch given out, from version 4 on
//	uvarint  number of groups, then of each
//	  bytes    name
//	  uvarint  generation
//	  byte     1 if a new generation is due, else 0
//	  uvarint  when the last member left, by the clock
//	  uvarint  version of its catalogue
//	  topics   as in the command
//	  uvarint  number of members, then of each
//	    uvarint  id
//	    bytes    token
//	    bytes    instance
//	    uvarint  session, uvarint rebalance, in milliseconds
//	    byte     assignor
//	    uvarint  number of topics, then the name of each in bytes
//	    uvarint  epoch
//	    uvarint  number of its joins and syncs
//	    uvarint  sequence of its last commit, 0 for none
//	    uvarint  number of partitions of its target, then each
//	  uvarint  number of partitions that are owned, then of each
//	    partition, uvarint owner, uvarint the owner's epoch when it was granted,
//	    uvarint its epoch when it was last told to keep it
//	  uvarint  number of offsets, then of each
//	    partition, uvarint offset, bytes metadata
//	  uvarint  from version 4 on, the newest raft group that there was when the group began, 0 if
//	           that is not known; then of each topic the uvarint number of its partitions
//	           that came later
//	  and from version 5 on
//	  uvarint  of each offset its leader epoch + 1
//	  byte     kind: 0 our own, 1 with members by KIP-848, 2 classic, and from version 8 on 3 share
//	  in a classic group
//	    byte     phase: 0 empty, 1 gathering, 2 preparing, 3 completing, 4 stable
//	    bytes    protocol type, bytes protocol, uvarint leader
//	    list     of bytes reserved member id, uvarint its end, by the clock
//	  byte     of each member: 1 for a Kafka client, which is followed by its client, and
//	    in a classic group  list of bytes protocol, bytes metadata, the preferred one first;
//	                        bytes assignment; byte 1 if it has joined or synced in this phase
//	    in others           list of bytes named topic; list of bytes matched topic; bytes pattern;
//	                        uvarint newest epoch that it has used; byte 1 if it is away
//	  in a share group
//	    list     of each member: its partitions
//	    list     of the partitions that may have a share
//	    byte     1 during a change, which follows: uvarint epoch; offsets as in command 51; byte 1 if it
//	             deletes the group, 2 if it begins added partitions, else 0
//	  and from version 7 on
//	    in a classic group  byte 1 if its last assignments were more than partitions
//	    in others           list of reserved member ids, as above
//	  byte     of each member: 1 for a guest, which is followed by the fields of a classic group's
//	           member, byte 1 if it has to sync, int32 generation and uvarint epoch before its last
//	           join; then, of any classic member, the uvarint number of generations that it is behind
//	and from version 6 on
//	state    of package transaction
//	list     of fences, the oldest first: uvarint producer id, time, transaction number
//	list     of transactions with staged offsets: uvarint producer id, epoch, transaction number;
//	         list of bytes group, offsets as in command 14
//	and from version 7 on, the changes (changes.go)
//	change   of each offset of each group: uvarint position, uvarint time
//	list     of deletions, by position: bytes group, partition, change
//	uvarint  position of the next change
//	settings as in command 45
//
// Package codec has the encoding of uvarint and bytes. Equal states give equal bytes.
//
// This package is not a stable API.
package consumergroup
