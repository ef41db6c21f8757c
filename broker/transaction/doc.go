// Package transaction is the replicated state of a transaction coordinator: who holds each
// transactional id, and the participants and the decision of its transaction. It is part of a shard's
// state. It sends nothing: package coordinator delivers the markers.
//
//	Empty --add--> Ongoing --end--> PrepareCommit --markers applied--> CompleteCommit
//	                  |
//	                  +--end, init or interrupt--> PrepareAbort --markers applied--> CompleteAbort
//
// An add also opens the next transaction after a complete one. docs/design/transactions.md has the
// whole protocol.
//
// # Formats
//
// A command has the same fields whatever its action. Package consumergroup puts a header before them.
//
//	byte     action: 1 init, 2 add, 3 end, 4 interrupt, 5 advance
//	bytes    transactional id
//	uvarint  clock, in milliseconds
//	uvarint  number of the transaction whose markers are all applied, 0 for none
//	producer the sender
//	byte     1 in version 1 of the protocol
//	byte     1 for a commit
//	uvarint  timeout, token, number to interrupt, epochs of a producer id, spare producer id
//	list     of participants
//
// A producer is its id and its epoch, and a list is its length and the ids of raft groups, all as
// uvarints. A saved state is
//
//	uvarint  clock
//	uvarint  last number given out
//	uvarint  number of transactional ids, then of each, the longest idle first
//	  bytes    name
//	  producer the holder, the previous one, and that of the markers
//	  byte     phase, in the order of the constants
//	  byte     why the previous epoch ended, in the order of the constants
//	  uvarint  number, token, timeout
//	  uvarint  when the transaction began, by the wall clock and by the clock
//	  uvarint  last use, by the clock
//	  list     of participants, ascending
//
// This package is not a stable API.
package transaction
