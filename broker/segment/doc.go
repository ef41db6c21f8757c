// Package segment keeps the committed log of one raft group on one node. Its segments are the same,
// byte for byte, on every replica of the group.
//
// The package reads and writes the segment files of one folder, recovers them after a crash, and
// copies them to other replicas. The log gets only committed entries, so no entry has to be removed
// again. The caller decides when to make a checkpoint, begin a segment, or drop old ones.
//
// # Files
//
// A segment is a file <folder>%020d.seg. The number is the index of the last entry before the
// segment. The file begins with a state frame, which has the state of the group's state machine at
// that entry. Then there is one frame for each entry that follows.
//
//	00000000000000000001.seg   state(1)    2    3 ... 1000
//	00000000000000001000.seg   state(1000) 1001 1002 ... 2417
//	00000000000000002417.seg   state(2417) 2418 ...            the active segment
//
// # Frame
//
// Integers are little-endian.
//
//	0        4        8        12       16                24
//	+--------+--------+--------+--------+-----------------+
//	| header | data   | data   | count  | index           |
//	| crc    | crc    | length |        |                 |
//	+--------+--------+--------+--------+-+---------------+
//	| term            | base            |k|t| data ...
//	+-----------------+-----------------+-+-+-----------
//	24                32                40  42
//
// header crc is the CRC-32C of the group's id, in 8 bytes, and of bytes 4 to 42. Because of the id,
// a file from another group's log is invalid here. data crc is the CRC-32C of the data. k is the
// kind of the frame, and t is raft's type of the entry.
//
//	kind       index, term          base               count
//	1 state    the last entry       the next offset    the number of entries
//	           before the segment                      of the previous segment
//	2 entry    the entry's          the next offset    0
//	3 records  the entry's          the offset of its  the number of its records
//	                                first record
//	4 leap     the entry's          its first offset   its offsets, divided by 2^31
//
// From cluster level 7 on, an entry of a restore also takes the offsets of the gaps between its
// records. Only such an entry can be a leap.
//
// The header has a checksum of its own, so it can be trusted without the data. That is why a node
// that starts reads only the headers of old segments.
//
// The count in a state frame shows whether the previous segment is missing. If the oldest segment
// is missing, no other file shows it; see Store.Missing.
//
// # Data of a state frame
//
// In the primitives of broker/codec:
//
//	uvarint  number of terms that began in the previous segment, and for each of them:
//	  uvarint index of its first entry  \ as differences from the term before it, or for the
//	  uvarint term                      / first one from the previous segment's state frame
//	4 times  voters, learners, outgoing voters, next learners:
//	  uvarint number of raft ids
//	    uvarint id   ascending, as the difference from the previous id
//	byte     1 if the joint configuration is left automatically
//	bytes    the state machine's state
//
// # Summary
//
// The file <folder>summary lets Open skip the active segment up to a checkpoint. It differs between
// replicas, and may be missing, torn or outdated. It begins with one frame, which has the header of the
// state frame that a roll at the checkpoint would have written, and this data:
//
//	bytes    the data of that state frame
//	uvarint  index of the last change of the configuration
//	uvarint  length of the segment
//	uvarint  spacing of its sparse index
//	uvarint  number of points of that index, and for each of them:
//	  uvarint position, index, offset   as differences from the previous point
//
// # Writing ahead
//
// An entry that is not committed yet may be written beyond the log's end, at the place that it will
// have; see Store.WriteAhead. Such entries follow each other without gaps. Each has either an empty
// header, which is zeros and stops a reader, or a forecast: the header that it gets if the state machine
// accepts all these entries. Append writes only the headers that are empty or wrong.
//
//	state(2417)  2418  2419  |  empty header, data of 2420  forecast, data of 2421  ...
//	                         end of the log
//
// A forecast looks like an applied frame. So the caller must keep these rules, which
// broker/replica/direct.go does:
//
//   - An entry gets a forecast only if the journal gets its extent, and already has an earlier one.
//     So whatever a crash leaves of the journal, each forecast is behind an empty header, or not before
//     the journal's first extent.
//   - Before the journal loses extents that no checkpoint covers, the header of the first one is durably
//     erased: by Extent.Hide at a start, and by Store.HideAhead if a leader replaces entries.
//   - What is cut off is durably gone before another frame takes its place; see Store.CutAhead and
//     Store.SyncCut.
//
// A tool that may not write sets Log.Hidden instead. Without a journal, it has to check the count of
// each frame that MayBeForecast, and cannot know whether that entry is committed.
//
// # Recovery
//
// The journal knows up to which Position the log was synced.
//
//   - Before this position, a wrong or unreadable byte is damage. If Open reads it, Open returns
//     ErrDamaged, and changes nothing.
//   - After this position, Open removes everything from the first gap or bad frame on. The journal
//     must have the data of those entries, also of those that were written ahead.
//
// Open writes the valid frames after the position again. The reason: a sync may have failed in an
// earlier run. The operating system then still shows the unsynced bytes, but may never write them
// to the disk, even if a later sync succeeds.
//
// # Repair
//
// Other replicas have the same files, so a damaged or missing file is copied from them:
//
//  1. Open, a read or Scrub finds the damage.
//  2. segmentRepair, in broker/replica/repair.go, requests the bytes from another replica.
//  3. Store.Copy reads the bytes there.
//  4. Repair checks the bytes, and writes them to the file.
//
// This package is not a stable API.
package segment
