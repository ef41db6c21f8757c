// Package histories defines the history of a run: what its clients saw. It records, reads and
// writes histories, and exports them to Jepsen. Package checker judges them.
//
// # Events
//
// A history is a list of events. A client process invokes an operation and later completes it in
// one of three ways:
//   - ok: the operation happened, and the event holds the answer
//   - fail: the operation did not happen and never will
//   - info: the outcome is unknown
//
// A process has at most one operation under way. After an info the process never acts again, and a
// new process takes its place. The index alone orders the events. It counts from 0 without gaps.
// Many events may have the same time.
//
// A history also has notes, such as faults and changes of leader. No client saw them, but drawings
// of the history show them.
//
// Every record has a value, which is a unique number. A produce is one record batch. Either all of
// its values are appended, at consecutive offsets, or none. A produce with acks=none always ends
// with info. The retries of an idempotent produce are part of one operation. If a topic is created
// again after its deletion, it has another name in the history.
//
// # Format
//
// A history is written as JSON Lines: one event per line. A line has at most MaxLine bytes. The
// order of the fields does not matter. Times are nanoseconds since the start of the run. A
// completion does not repeat the request: it belongs to the last invocation of its process.
//
// Reading also accepts what editors, shells and other programs make of a file: gzip and zstd,
// UTF-16, byte-order marks, blank lines, and 1000.0 for 1000. It ignores unknown fields.
//
// Produce: the values of one record batch. Producer, epoch and sequence are left out if the
// producer is not idempotent. The answer has the offset of the first value.
//
//	{"index":0,"time":1000,"process":3,"kind":"invoke","op":"produce","topic":"t0","partition":2,"values":[17,18],"acks":"all","producer":5,"epoch":0,"sequence":40}
//	{"index":1,"time":2500,"process":3,"kind":"ok","op":"produce","offset":34,"log_start":0}
//
// An operation that did not happen, and one whose outcome is unknown. The error is the last
// attempt's code in broker/api:
//
//	{"index":1,"time":2500,"process":3,"kind":"fail","op":"produce","error":"NOT_LEADER"}
//	{"index":1,"time":2500,"process":3,"kind":"info","op":"produce","error":"LEADERSHIP_LOST"}
//
// Fetch: a record is [offset,value], or [offset,value,"corrupt"] if its payload failed its
// checksum. In the place of "corrupt", "key", "headers", "timestamp" or "value" names another part that
// is not as it was sent. "continue" says that the fetch begins right after the last record that this
// process received, and the checker verifies that. Without "continue", the workload chose the offset.
//
// "final" marks the full read at the end of a run. It covers every partition from its log start to
// its end. The end is what a final list_offsets returned, or where a final fetch returned no
// records.
//
// A failed fetch may have an answer, too: the records received before the failure. Its high
// watermark or log start is -1 if the client did not learn it.
//
//	{"index":2,"time":3000,"process":4,"kind":"invoke","op":"fetch","topic":"t0","partition":2,"offset":34,"continue":true,"final":true}
//	{"index":3,"time":3900,"process":4,"kind":"ok","op":"fetch","records":[[34,17],[35,18,"corrupt"]],"high_watermark":36,"log_start":0}
//	{"index":3,"time":3900,"process":4,"kind":"fail","op":"fetch","error":"OFFSET_OUT_OF_RANGE","records":[],"high_watermark":20,"log_start":-1}
//
// List offsets: the end of a partition ("latest") or its log start ("earliest").
//
//	{"index":4,"time":4000,"process":5,"kind":"invoke","op":"list_offsets","topic":"t0","partition":2,"spec":"latest","final":true}
//	{"index":5,"time":4100,"process":5,"kind":"ok","op":"list_offsets","offset":36}
//
// Delete records below an offset; -1 deletes all records.
//
//	{"index":6,"time":5000,"process":5,"kind":"invoke","op":"delete_records","topic":"t0","partition":2,"before":20}
//	{"index":7,"time":5100,"process":5,"kind":"ok","op":"delete_records","log_start":20}
//
// Topics:
//
//	{"index":8,"time":6000,"process":5,"kind":"invoke","op":"create_topic","topic":"t1","partitions":4}
//	{"index":9,"time":6100,"process":5,"kind":"ok","op":"create_topic"}
//	{"index":10,"time":6200,"process":5,"kind":"invoke","op":"delete_topic","topic":"t1"}
//	{"index":11,"time":6300,"process":5,"kind":"ok","op":"delete_topic"}
//
// Producer ids: a call that asks for a new id has no producer and epoch. A call that asks for the
// next epoch of an id has both.
//
//	{"index":12,"time":7000,"process":3,"kind":"invoke","op":"init_producer","producer":5,"epoch":0}
//	{"index":13,"time":7100,"process":3,"kind":"ok","op":"init_producer","producer":5,"epoch":1}
//
// Notes have the process -1. A fault has the name and target of the fault plan. Its phase is begin
// or end, or point if the fault has no duration. A leader note says who was elected for a
// partition. Without topic and partition, it is about the meta group.
//
//	{"index":14,"time":8000,"process":-1,"kind":"note","op":"fault","name":"crash","target":"node 2","phase":"begin"}
//	{"index":15,"time":8500,"process":-1,"kind":"note","op":"leader","topic":"t0","partition":2,"term":7,"node":3}
//
// Retention: the broker may delete old records of the topic at any time of the run. Without a
// topic, this is true for all topics. Without this note, only a delete_records may remove records,
// unless an option of the checker allows more.
//
//	{"index":0,"time":0,"process":-1,"kind":"note","op":"retention","topic":"t0"}
//
// Open transactions: the final read does not wait for transactions to end. One without a known end may
// then hold back the stable offset, and the offsets that it staged.
//
//	{"index":90,"time":9000,"process":-1,"kind":"note","op":"open_transactions"}
//
// Allowed: the cluster's settings do not rule out an anomaly of package checker, in a topic or, without one,
// in all. The checker shows it, but it does not fail the history.
//
//	{"index":91,"time":9000,"process":-1,"kind":"note","op":"allowed","name":"stale-read","topic":"t0"}
//
// For end-offset-regress, "target" can limit the note to the old ends that Apache Kafka shows. "transient" allows
// them within 15 s of a change of the partition's leader, later unless the answer's "term" is that of the new
// leader, and in a committed read until a reader has passed the transaction. "unreplicated" is for acks=1: the
// end may also lack acknowledged records that no reader has seen. A partition's first leader note is no change.
//
//	{"index":91,"time":9000,"process":-1,"kind":"note","op":"allowed","name":"end-offset-regress","target":"transient"}
//
// Occasion: a client has put a promise of package checker to a test that the operations do not show, and the
// cluster has answered. The checker counts these notes for each promise and target. A target is a plural, which
// a report prints after that count.
//
//	{"index":92,"time":9000,"process":-1,"kind":"note","op":"occasion","name":"unique","target":"batches sent again"}
//
// Load ended: clients begin no new work. The note is optional. It lets a report tell that an outage
// outlasted the load.
//
//	{"index":93,"time":9000,"process":-1,"kind":"note","op":"load_ended"}
//
// Recovered: a partition without a majority serves again. Its recovery has given up the offsets from "offset" to
// just below "next", where new records begin. The checker expects nothing of records there, and a deletion from before
// the note may be undone. But no produce that begins after the note may get such an offset. If both offsets are equal,
// nothing is lost, and the partition's offsets only have a gap. The note does not cover
// what a recovery does to transactions, share groups, compaction, or the stored offsets of groups.
//
//	{"index":94,"time":9000,"process":-1,"kind":"note","op":"recovered","topic":"t0","partition":2,"offset":30,"next":70000000000}
//
// Time stamps: a produce has the time stamps of its records, if they are known. A list_offsets with
// spec "at_time" asks for the first record after the log start whose time stamp is "at" or later.
// If there is no such record, "found" is left out, and "offset" is the end. With "may_stamp", the broker
// may replace the times of a produce by its own, which the answer then has as "stamp".
//
//	{"index":16,"time":9000,"process":3,"kind":"invoke","op":"produce","topic":"t0","partition":2,"values":[19,20],"times":[1700,1650],"acks":"all"}
//	{"index":17,"time":9100,"process":3,"kind":"ok","op":"produce","offset":36,"log_start":20}
//	{"index":18,"time":9200,"process":5,"kind":"invoke","op":"list_offsets","topic":"t0","partition":2,"spec":"at_time","at":1660}
//	{"index":19,"time":9300,"process":5,"kind":"ok","op":"list_offsets","offset":36,"found":true,"stamp":1700,"log_start":20}
//
// The spec "highest_time" asks for a record with the highest time stamp. "next" is an end that the same broker
// had told just before, so the search has covered the records below it. Kafka finds nothing while that record
// is not replicated yet, so an answer without "found" tells only the end.
//
//	{"index":18,"time":9200,"process":5,"kind":"invoke","op":"list_offsets","topic":"t0","partition":2,"spec":"highest_time"}
//	{"index":19,"time":9300,"process":5,"kind":"ok","op":"list_offsets","offset":36,"found":true,"stamp":1700,"next":38}
//
// Consumer groups: a commit sets all of its offsets or none. It has no member if a client outside
// the group commits. A fetch_offset reads a committed offset, or -1 if there is none. Notes say
// what a member does with a partition:
//   - assigned: it starts to read; "committed" says that it starts at the group's committed offset, and
//     "stale" that a fault lets it start after its successor, so that it must not commit
//   - processed: it has processed the records below the offset
//   - revoked: it gives the partition up
//   - lost: the partition was taken from it
//
// The records that a member receives are recorded as a fetch with the member's id. Whenever a
// member gets a partition, it reads the partition as a new process.
//
//	{"index":20,"time":9400,"process":-1,"kind":"note","op":"assigned","group":"g","member":7,"topic":"t0","partition":2,"offset":34,"committed":true}
//	{"index":21,"time":9500,"process":6,"kind":"invoke","op":"fetch","topic":"t0","partition":2,"offset":34,"continue":true,"group":"g","member":7}
//	{"index":22,"time":9600,"process":6,"kind":"ok","op":"fetch","records":[[34,17]],"high_watermark":36,"log_start":0}
//	{"index":23,"time":9650,"process":-1,"kind":"note","op":"processed","group":"g","member":7,"topic":"t0","partition":2,"offset":35}
//	{"index":24,"time":9700,"process":7,"kind":"invoke","op":"commit","group":"g","member":7,"offsets":[["t0",2,35]]}
//	{"index":25,"time":9800,"process":7,"kind":"ok","op":"commit"}
//	{"index":26,"time":9900,"process":-1,"kind":"note","op":"revoked","group":"g","member":7,"topic":"t0","partition":2}
//	{"index":27,"time":9950,"process":5,"kind":"invoke","op":"fetch_offset","group":"g","topic":"t0","partition":2}
//	{"index":28,"time":9980,"process":5,"kind":"ok","op":"fetch_offset","offset":35}
//	{"index":29,"time":9990,"process":-1,"kind":"note","op":"lost","group":"g","member":8,"topic":"t0","partition":3}
//
// Transactions: a produce, fetch or commit names its transaction in "txn". An ok then says that the
// batch is in the log, or that the offsets are staged. They count only if an end_txn commits. An
// end_txn that is ok has all its markers applied. An abort may also stand for a successor that takes the
// transactional id, or for an expiry. No write or commit that begins after an abort may be ok.
// "from" has the input of each value: the value of the record from which it was made. Each input must
// then have exactly one committed output.
//
//	{"index":30,"time":10000,"process":3,"kind":"invoke","op":"produce","topic":"t2","partition":0,"values":[21],"acks":"all","txn":1,"from":[18]}
//	{"index":31,"time":10100,"process":3,"kind":"ok","op":"produce","offset":0,"log_start":0}
//	{"index":32,"time":10200,"process":3,"kind":"invoke","op":"commit","group":"g","offsets":[["t0",2,36]],"txn":1}
//	{"index":33,"time":10300,"process":3,"kind":"ok","op":"commit"}
//	{"index":34,"time":10400,"process":3,"kind":"invoke","op":"end_txn","txn":1,"commit":true}
//	{"index":35,"time":10500,"process":3,"kind":"ok","op":"end_txn"}
//
// A fetch or list_offsets may have Kafka's "isolation": read_committed or read_uncommitted. Without
// one it sees what gRPC shows: committed records, a high watermark that is the stable offset, and a
// "latest" just after the last committed record. "records" never has markers. "stable" is the last
// stable offset. "next" is where the reader goes on, if the answer ended with markers, or with
// aborted or compacted records.
//
//	{"index":36,"time":10600,"process":4,"kind":"invoke","op":"fetch","topic":"t2","partition":0,"offset":0,"isolation":"read_committed"}
//	{"index":37,"time":10700,"process":4,"kind":"ok","op":"fetch","records":[[0,21]],"high_watermark":2,"log_start":0,"stable":2,"next":2}
//
// Compaction: from this note on, the broker may compact the topic, or all topics if none is named.
// A tombstone stays for at least "delete_retention" nanoseconds; of several notes the lowest counts.
// "keys" has a number for the key of each value, or 0 for none. "tombstones" lists the values that
// delete their keys. So a tombstone has a value in the history, which its record may carry in a header.
//
//	{"index":38,"time":10700,"process":-1,"kind":"note","op":"compaction","topic":"t3","delete_retention":5000}
//	{"index":39,"time":10800,"process":3,"kind":"invoke","op":"produce","topic":"t3","partition":0,"values":[22,23],"acks":"all","keys":[1,2],"tombstones":[23]}
//	{"index":40,"time":10900,"process":3,"kind":"ok","op":"produce","offset":0,"log_start":0}
//
// Share groups: an acquire returns records, each with the broker's count of its deliveries. One whose
// answer is lost ends with info, because it may have used up a delivery. An acknowledge accepts, releases,
// rejects or renews offsets. "member" names a share session, so a client takes a new number when it
// reconnects. "term" is optional: the node confirmed that it leads in this term, after the invocation
// and before it got the request. After a reset_share, any record may come again or be skipped.
//
// The share note has the group's limit on deliveries, and the nanoseconds that a lock lasts. Both are
// optional, and several notes give a range. Locks are judged only with "lock" and "term". The drained note says
// that a group which began at the log start has nothing left to deliver below an offset.
//
//	{"index":41,"time":11000,"process":-1,"kind":"note","op":"share","group":"q","delivery_limit":5,"lock":30000}
//	{"index":42,"time":11100,"process":8,"kind":"invoke","op":"acquire","group":"q","member":1,"topic":"t0","partition":2,"isolation":"read_uncommitted"}
//	{"index":43,"time":11200,"process":8,"kind":"ok","op":"acquire","records":[[34,17],[35,18]],"deliveries":[2,1],"term":7}
//	{"index":44,"time":11300,"process":8,"kind":"invoke","op":"acknowledge","group":"q","member":1,"topic":"t0","partition":2,"offsets":[[34,"accept"],[35,"release"]]}
//	{"index":45,"time":11400,"process":8,"kind":"ok","op":"acknowledge","term":7}
//	{"index":46,"time":11500,"process":-1,"kind":"note","op":"drained","group":"q","topic":"t0","partition":2,"offset":35}
//	{"index":47,"time":11600,"process":5,"kind":"invoke","op":"reset_share","group":"q","topic":"t0","partition":2}
//	{"index":48,"time":11700,"process":5,"kind":"ok","op":"reset_share"}
//
// A schema registry: "request" is register, look_up, get_schema, list_versions, delete_version, delete_subject,
// set_level or get_level. A number stands for each schema, and schemas of one "family" are compatible. An answer
// that finds nothing or rejects a change is ok, with the registry's error code in "refused". With "may_be_stale", a
// get_schema may return a schema that is deleted by now.
//
//	{"index":49,"time":11800,"process":9,"kind":"invoke","op":"registry","request":"register","subject":"s1","schema":7,"family":1}
//	{"index":50,"time":11900,"process":9,"kind":"ok","op":"registry","id":3,"version":2}
//	{"index":51,"time":12000,"process":9,"kind":"invoke","op":"registry","request":"get_schema","id":3,"may_be_stale":true}
//	{"index":52,"time":12100,"process":9,"kind":"ok","op":"registry","schema":7}
//	{"index":53,"time":12200,"process":9,"kind":"invoke","op":"registry","request":"delete_version","subject":"s1","version":2,"permanent":true}
//	{"index":54,"time":12300,"process":9,"kind":"ok","op":"registry","refused":40407}
//	{"index":55,"time":12400,"process":9,"kind":"invoke","op":"registry","request":"list_versions","subject":"s1","final":true}
//	{"index":56,"time":12500,"process":9,"kind":"ok","op":"registry","versions":[1,2]}
//	{"index":57,"time":12600,"process":9,"kind":"invoke","op":"registry","request":"set_level","subject":"s1","level":"NONE"}
//	{"index":58,"time":12700,"process":9,"kind":"ok","op":"registry"}
//
// # Jepsen
//
// The function Read also accepts histories in EDN, from WriteEDN or from Jepsen's kafka workload.
// docs/guides/histories.md says how Jepsen's operations are converted, and testdata/jepsen.txt has an
// example of each. A translated history ends with this note. Its offsets may have gaps, its values
// are unique only within a partition, and somebody must read every acknowledged record.
//
//	{"index":59,"time":12700,"process":-1,"kind":"note","op":"jepsen"}
//
// # Payload
//
// The payload of a record carries its value, and a checksum to prove that it arrived whole:
//
//	0       4               12
//	+-------+---------------+------------------------+
//	| crc   | value         | filler, of any length  |
//	+-------+---------------+------------------------+
//
// crc is the CRC-32C of what follows. Both numbers are little-endian. The filler is determined by
// the value, and does not compress.
package histories
