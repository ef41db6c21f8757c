package appjudge

// cause is a mistake and its fix. In the text, {} stands for the process.
type cause struct{ text, fix string }

const useTransactions = "write results and offsets in one transaction, or expect 'at least once' and deduplicate downstream"

// noResend is the fix of a repeated send if the producer is idempotent already.
const noResend = "do not send again after a timeout; if the records are meant to differ, identify them by another part"

// unlessOutbox follows the fix of an early commit, because the judge cannot see a database.
const unlessOutbox = "; or, if the work is safe in a database by then, end the rule with ', via outbox'"

// Causes of missing results and early commits.
var (
	commitFirst = cause{
		"commit before the work: {} committed the offset while the result was not yet acknowledged",
		"produce, flush, then commit; turn auto-commit off (enable.auto.commit=false)",
	}
	commitFirstNoFlush = cause{
		"commit before the work, and no flush at shutdown: {} exited with a committed record's result unsent",
		"turn auto-commit off (enable.auto.commit=false); flush before each commit, also on SIGTERM",
	}
	commitPastUnfinished = cause{
		"commit past unfinished work: {} finished a later record first, and committed that one's offset",
		"in a pool, commit each partition only up to its oldest unfinished record",
	}
	commitOutsideTransaction = cause{
		"offsets outside the transaction: {} committed the offset apart from the result's transaction",
		"commit offsets only in the result's transaction (sendOffsetsToTransaction); turn auto-commit off",
	}
	resultOutsideTransaction = cause{
		"result outside the transaction: {} committed the offset in a transaction that lacked the result",
		"write the result, or the state from which it follows, in the transaction that has the offset",
	}
	reusedSequence = cause{
		"reused sequence number: {} sent two different batches with one number, so a broker takes one for a retry",
		"upgrade the client library; until then, wait for each send before the next",
	}
	commitUnread = cause{
		"commit of unread records: {} committed an offset beyond what the group had fetched",
		"commit the offset of the last finished record plus one, for its own partition; check any seek",
	}
	noFlush = cause{
		"no flush at shutdown: {} was told to stop, and committed without waiting for the result",
		"on SIGTERM, finish the work and flush the producer before the consumer commits or closes",
	}
	noAcks = cause{
		"acks=0: {} does not learn whether a write is stored",
		"set acks=all, and wait for each acknowledgement",
	}
	ignoredError = cause{
		"ignored produce error: the write failed, and {} went on without it",
		"check the outcome of each produce; after an error, retry or exit without a commit",
	}
	noRewind = cause{
		"no rewind after an abort: the result's transaction failed, and {} went on with later records",
		"after an abort, seek back to the committed offsets",
	}
	dropped = cause{
		"dropped record: {} went past it, and no result reached a node",
		"look for an ignored produce error, a swallowed exception or a missing flush; a filter needs 'as without faults'",
	}
	skippedTombstone = cause{
		"skipped tombstone: {} went past a record with a null value",
		"if tombstones need no result, match 'by field PATH' or 'by value', which ignore them, or feed none",
	}
	lostInOutbox = cause{
		"lost in the outbox: {} committed the offset, and the result never followed",
		"save the entry before the commit, delete it only after the acknowledgement, and send the rest after a restart",
	}
	startAtLatest = cause{
		"start at the latest offset: {} began at the end of the partition, after this record",
		"set auto.offset.reset=earliest (KafkaJS: fromBeginning)",
	}
	deadLetter = cause{
		"dead letter: {} wrote the record to %s, and no result",
		"if that is intended, add %s to the rule's outputs; otherwise retry for longer",
	}
	unknownRelay = cause{
		"unknown: the work of {} may have passed through %s, which the rule does not cover",
		"look at the step that reads %s; a rule for each step narrows it down",
	}
)

// Causes of stalls.
var (
	notFetching = cause{
		"stalled consumer: {} has the partition, but has not fetched the record",
		"look for a hang or a paused partition; a program that pauses needs a longer quiet time",
	}
	notBack = cause{
		"stalled consumer: {} lost the partition and never came back, and nobody took over",
		"when the consumer fails, start a new one, or exit with an error to be restarted",
	}
	holdsUpRebalance = cause{
		"stalled consumer: {} does not join the rebalance, and the other members wait for it",
		"look for a hang between two polls; if a call of the client hangs, give it a timeout and exit with an error",
	}
	exitedEarly = cause{
		"early exit: {} ended without an error before its work was done, so it was not restarted",
		"when the consumer fails, exit with an error",
	}
	stuckInTransaction = cause{
		"open transaction: {} ran on, but neither committed nor aborted",
		"end the transaction on every path; if a call of the client hangs, give it a timeout and exit with an error",
	}
	stuck = cause{
		"stalled consumer: {} fetched the record, but nobody finished or committed it",
		"look in the program's output for a hang or a repeated error; a program that pauses needs a longer quiet time",
	}
	unread = cause{
		"stalled consumer: no process fetched the record",
		"check the subscription; keep polling after errors and rebalances, or exit with an error to be restarted",
	}
	leftOpen = cause{
		"open transaction: {} neither committed nor aborted, so read_committed consumers wait for its timeout",
		"end the transaction on every path, also at shutdown; keep the transactional.id across restarts",
	}
)

// Causes of surplus and reordered results.
var (
	retry = cause{
		"retry without idempotence: {} got no acknowledgement, and sent a stored batch again",
		"set enable.idempotence=true",
	}
	overtakenRetry = cause{
		"retry without idempotence: a write of {} failed or was delayed, and a later one overtook it",
		"set enable.idempotence=true, or max.in.flight.requests.per.connection=1",
	}
	zombie = cause{
		"zombie writer: {} was expelled from its group, and still wrote",
		"write results and offsets in one transaction, with the consumer's current group metadata",
	}
	staleState = cause{
		"state kept across a rebalance: {} wrote a result for a record from before it lost the partition",
		"when partitions are revoked or lost, finish or drop their buffered records and state",
	}
	uncommittedRead = cause{
		"uncommitted read: {} fetches with read_uncommitted, which delivers aborted records",
		"set isolation.level=read_committed",
	}
	redeliveryAfterCrash = cause{
		"redelivery after a crash: {} wrote the result, and died before the offset was committed",
		useTransactions,
	}
	redeliveryAfterStop = cause{
		"redelivery after a shutdown: {} wrote the result, and stopped without committing the offset",
		"on SIGTERM, flush and commit; against crashes, write results and offsets in one transaction",
	}
	redelivery = cause{
		"redelivery after a rebalance or seek: {} wrote the result, but had not committed the offset",
		useTransactions,
	}
	refetched = cause{
		"fetched twice: {} fetched the record again without a rebalance, and wrote a result each time",
		"never seek behind finished work; if the program does not seek, its client library lost the position: upgrade it",
	}
	noOffsets = cause{
		"offsets outside the transaction: {} committed the result's transaction without any offsets",
		commitOutsideTransaction.fix,
	}
	shortOffsets = cause{
		"wrong offsets in the transaction: those of {} did not cover the record, so it came again",
		"send the offset of the last finished record plus one, for each partition",
	}
	unstableOffsets = cause{
		"read during a transaction: the record was fetched again before {} had committed its result and offset",
		"resume only at stable offsets (read_committed, in a client for Kafka 2.5 or later)",
	}
	twoWriters = cause{
		"two writers: {} wrote what another running process had written",
		"let only one process do each piece of work, or expect 'at least once' and deduplicate downstream",
	}
	rewound = cause{
		"redelivery of a committed record: {} began below an offset that the group had committed",
		"resume at the committed offset; never commit an older one, such as one kept across a rebalance",
	}
	twoReaders = cause{
		"no common group: {} and another consumer read the partition independently",
		"give all instances the same group.id, also across restarts",
	}
	restarted = cause{
		"repeat after a restart: {} wrote what an earlier process had written; idempotence ends with a process",
		"save the progress in the same transaction, or expect 'at least once' and deduplicate downstream",
	}
	sentAgain = cause{
		"repeated send: {} sent it again as a new record, which idempotence cannot recognize",
		"leave retries to an idempotent producer; if the records are meant to differ, identify them by another part",
	}
	concurrent = cause{
		"work out of order: {} sent the later record's result first",
		"handle the records of a partition one after the other, retries included",
	}
)

// Causes in the rule.
var (
	fanOut = cause{
		"inputs share an identity, and some have several results, which count for those that have none",
		uniqueIdentity,
	}
	noIdentity = cause{
		"the rule ignores records that lack the part which it compares",
		"identify records by a part that all of them have",
	}
)
