// Package meta is the replicated state machine of group 0. It knows the nodes, the topics, the
// nodes of each partition's replicas, the producer ids and epochs given out, and the users and
// ACLs.
//
// It decides from a command and the state alone, so every replica decides the same. It says which
// replicas are wanted, but does not move them. The nodes do that, and tell the meta group when raft
// has committed the change.
//
// Nodes, topics, groups, replicas and producers are numbered from 1, ascending, and
// no number is given out twice.
//
// A command consists of the common header (see package command), then the fields of its request, in
// the encodings of broker/codec:
//
//	1 create topic     name, partitions, replication factor, segment bytes, configs,
//	                   silent nodes
//	2 delete topic     topic
//	3 init producer    producer id, epoch
//	4 join             token, address
//	5 update node      node, token, address
//	6 move replica     topic, partition, from, to
//	7 elect leader     topic, partition, node
//	8 remove node      node
//	9 replica changed  group, index, voters, learners
//	60 alter topic     topic, configs to set, names of those to unset
//	61 add partitions  topic, number of partitions, silent nodes
//	62 spread leader   topic, partition, node
//	70 put user        name, salt, iterations, stored key, server key, 1 if it is new
//	                   or else 0, decoy
//	71 delete user     name
//	72 create ACLs     ACLs
//	73 delete ACLs     filters
//	80 raise level     level, the highest node id that the leader knows
//
// and from cluster level 1 on
//
//	81 join            token, address, highest level that the node knows
//	82 update node     node, token, address, revision of the address
//
// and from cluster level 3 on
//
//	83 set factor      as 60, with replication.factor among the configs to set; silent nodes
//	84 replica changed as 9; revision of the partition's replicas
//	85 grow groups     silent nodes
//	90 with token      idempotency token, one byte with the kind of another command, its fields
//
// and from cluster level 4 on
//
//	130 create topic   as 1, with a list of nodes for each partition in place of the silent nodes
//	131 add partitions as 61, with a list of nodes for each new partition in their place
//	132 reassign       topic, partition, nodes (none to cancel), 1 to keep their number or else 0
//
// and from cluster level 6 on
//
//	150 renew lost     as move replica, then the id of the replica that has lost its log
//
// and for a node that has a rack, from cluster level 7 on
//
//	160 join           as 81; rack
//	161 update node    as 82, which leaves the node without a rack; rack
//
// and from cluster level 8 on
//
//	180 drain node     node, 1 to undo or else 0
//	181 recover        topic, partition, node, replica (0 for an empty log), term, revision
//	182 end recovery   group, term
//
// and for settings, from cluster level 9 on
//
//	185 alter settings node (0 for the cluster), configs to set, names of those to unset
//	210 with spare     one byte with the kind 1, 130 or 132, its fields; within 90 if there is a token
//
// and from cluster level 10 on
//
//	220 demote node    node, 1 to undo or else 0
//
// and from cluster level 12 on
//
//	240 replace node   node, its successor
//
// and for users, from cluster level 4 on
//
//	140 put user         as 70; credential for SCRAM-SHA-512
//	141 alter credential name, name of the mechanism, credential, decoy
//
// Numbers are uvarints; names, tokens and addresses are bytes; a topic is its name and its id. A
// list is a count and its elements. Voters, learners and silent nodes are numbers. A config is its
// name and its value, as the client wrote them. An ACL or filter is its principal, operation,
// resource, name, pattern and permission, with the numbers of api.Acl. From level 4 on, the bytes
// of the principal may end in a zero byte and a host. A credential is its salt, iterations, stored
// key and server key, all empty or 0 if there is none.
//
// Kind 215, from level 9 on, has quotas: their number, and for each the user, whether that is the
// default, the same two for the client id, and both rates. A rate is 0 if absent, or else its value + 1.
//
// Kind 230, from level 11 on, has the name of a group, the configs to set, and the names to unset.
//
// Silent nodes are those that the leader has not heard from lately. The decoy is the secret from
// which fake credentials for unknown users are derived; see access.Decoy.
//
// A saved state is
//
//	byte     format version: 3 at level 0, 4 at levels 1 and 2, 5 at level 3, 6 at levels 4
//	         to 6, and from there on the level
//	uvarint  level, from version 4 on
//	bytes    cluster id
//	uvarint  default segment bytes
//	clock    of package logclock
//	uvarint  highest ids of a node, topic, group and producer given out (4 numbers)
//	uvarint  preferred leader of the meta group
//	uvarint  index of the meta group's latest configuration
//	uvarint  number of nodes, then for each, ascending by id
//	  uvarint  id
//	  bytes    address
//	  bytes    token
//	  uvarint  revision of the address, from version 4 on
//	  uvarint  the node that replaces it or 0, from version 12 on
//	  byte     flags: 1 voter, 2 removing, and from version 7 on 4 has a rack, 8 attracts
//	           replicas of the consumer groups, and from version 8 on 16 draining
//	  bytes    rack, if it has one
//	uvarint  number of topics, then for each, ascending by id
//	  uvarint  id
//	  bytes    name
//	  uvarint  level that its partitions begin with, from version 4 on
//	  uvarint  segment bytes that its partitions begin with
//	  uvarint  version of its configs
//	  uvarint  number of configs that are set, then for each, ascending
//	    byte     its number: 0 max.message.bytes, 1 retention.bytes, 2 retention.ms,
//	             3 segment.bytes, from level 3 on 4 replication.factor, and from level 4 on
//	             the other rows of the table in configtable.go
//	    uvarint  value + 1, in two's complement. The value of a word is its index in that
//	             table, and the value of a fraction is its bits (IEEE 754)
//	    bytes    only for a list of throttled replicas that is not empty, whose value is 1: its text
//	  uvarint  number of partitions, then for each, by number
//	    uvarint  group
//	    uvarint  highest replica id given out
//	    uvarint  index of the latest configuration
//	    uvarint  number of founders, then the node of each
//	    uvarint  number of replicas, then for each, in order of preference
//	      uvarint  node
//	      uvarint  replica
//	      byte     flags: 1 adding, 2 removing, 4 elected, and from level 4 on 8 wanted
//	               before the reassignment that is under way
//	    uvarint  number of its recoveries, from version 8 on; if above 0, then of the last
//	      uvarint  surviving replica, term, highest replica id before it (3 numbers)
//	      byte     flags: 1 pending
//	    uvarint  from version 9 on: 1 if it has a spare, plus twice the node of the spare
//	             before its latest reassignment
//	  byte     replication factor to grow back to, or 0: from version 8 on, and in
//	           version 7 if the highest producer id is at least 2^40
//	uvarint  the highest epoch of a producer that was forgotten
//	uvarint  number of producers with an epoch above 0, then for each, the longest
//	         idle first
//	  uvarint  id
//	  uvarint  time when the epoch was given out, by the clock
//	  uvarint  epoch
//	uvarint  number of changes of users and ACLs
//	bytes    decoy
//	uvarint  number of users, then for each, ascending by name
//	  bytes    name
//	  credential for SCRAM-SHA-256
//	  credential for SCRAM-SHA-512, from version 6 on
//	ACLs     as above, ascending by principal, resource, pattern, name, operation,
//	         permission and host
//	quotas   as above, from version 9 on, ascending by user and client id, defaults last
//	uvarint  number of demoted nodes, from version 10 on, then their ids, ascending
//	uvarint  number of groups with configs, from version 11 on, then for each, ascending
//	  bytes    name
//	  configs  as above, in the order of grouptable.go
//	uvarint  number of deleted topics, from version 11 on, then the id and name of each, the oldest first
//	uvarint  number of recorded answers, from version 5 on, then for each, the oldest first
//	  bytes    the first 16 bytes of the SHA-256 of the request's token, fields (without
//	           silent nodes) and kind
//	  uvarint  error code, 0 for none
//	  bytes    result: the id of a created topic, the deleted ACLs, or nothing
//	uvarint  version of the settings, from version 9 on, then for the cluster and for each node
//	  uvarint  number of settings that are set, then for each, ascending
//	    bytes    name
//	    uvarint  value + 1, as for a config
//	    bytes    the text, if the setting takes free text
//
// Equal states give equal bytes.
//
// This package is not a stable API.
package meta
