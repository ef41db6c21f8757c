// Package journal is the node's write-ahead log: everything that raft asks to make durable, for all
// groups together. While one batch is written and synced, updates gather for the next one. So many
// updates share the price of one sync.
//
// The journal also keeps an image of each group in memory: the state that the group's updates add
// up to.
//
// The journal never interprets entries, applies none, and touches no segment file. A checkpoint
// lets the journal forget the entries that are synced in segments. A replica may write entries directly to
// its segment. The journal then stores only each entry's position there, an Extent.
//
// The segment is synced before the batch that has its extents, or that replaces them; see Holder. From
// an image's first extent on, a frame in the segments need not be applied, or even committed. Package
// segment has the rules for that.
//
// # Files
//
// The journal is a few files of equal size, "00", "01" and so on. They are filled with zeros when
// they are made, and reused from position 0. A batch stands in one file and begins at a sector of
// 512 bytes; a batch larger than a file makes its file larger. So an update is never split between
// files, and after a crash an update is there completely or not at all.
//
// # Batches
//
// A batch is a header, the records of its updates, and zeros up to the next multiple of 511 bytes.
// Each 511 bytes go into one sector, after a tag:
//
//	sector   0 'J'  1 first 511 bytes
//	         0 'j'  1 next 511 bytes
//	         ...
//
//	batch    0  "rpj2", or "rpj3" in version 3
//	         4  CRC-32C of the header from 8 on and the records; in version 3 its initial value is 3
//	         8  length of the records
//	        16  number    sequence number, from 1; all numbers are 8 bytes, little-endian
//	        24  salt      identifies the run (the time from one Open to the next): the count
//	                      of Opens so far (upper half), and random bits (lower half)
//	        32  start     sequence number of the run's first batch
//	        40  synced    last batch known to be synced when this one was written
//	        48  oldest    oldest batch that recovery needs once this one is synced
//	        56  size      minimum size of the file once this one is synced
//	        64  records
//
// The tags are needed because records hold data from clients, which may look like the beginning of
// a batch. No sector in the middle of a batch has the tag of a first sector.
//
// A record is one update. Numbers are uvarints (package codec); a field whose bit is not set in the
// field byte is left out:
//
//	group, fields (a byte)
//	install      0x01  replica, folder, index, term
//	hard state   0x02  term, vote, commit
//	entries      0x04  count, index of the first, and for each:
//	                   term, type (a byte), data (a length and bytes)
//	extents      0x80  only in version 3: count, and for each: index, segment, position,
//	                   length, CRC-32C. The data of these entries is empty
//	checkpoint   0x08  index, segment, length
//	destroyed    0x10  replica
//	forget       0x20
//	reset        0x40  the group's earlier records are void
//
// # Logs that are set aside
//
// The image of a replica that is set aside moves to a key that no group has:
//
//	bit 63 set, bits 56 to 62 a place below MaxAside, bits 0 to 55 the group
//
// There its replica is 0, and "destroyed" has its id. So a release before 0.6 takes the image for that of a
// group without a replica, and leaves it alone.
//
// # Torn or damaged
//
// A run is the journal's life from one opening to the next. Each run begins in a new file. Its salt
// is greater than the salt of every whole batch in the files. Batches of older runs are void if
// their number is the number of the run's first batch or higher.
//
// A run may leave no whole batch. Then the next run gets the same upper half of the salt, and only
// the random half distinguishes the two.
//
// Recovery takes the whole batches that are not void. In two steps it
//
//   - finds the end: it goes up from the last batch that is known to be synced, until a number is
//     missing. Nothing after that was promised;
//   - looks for damage: it goes down from the end to the oldest batch that matters. If one is
//     missing, it was synced: the journal is damaged, and the node cannot keep its promises.
//
// Recovery reads each file once, and replays the batches on its way. It reads the valid ones again
// only if the first batches of the files have misled it, for example because one of them is torn.
//
// Batches below the oldest are leftovers in reused files, and may be missing. When the journal has
// been quiet for a while it writes an empty batch, because only a later batch records that the last
// one with updates was synced.
//
// A file may also be lost as a whole, together with the proof that its batches were synced. So the
// journal keeps a proof in the previous file, the sync mark. It writes the mark after the last
// batch there, once the first batch of the new file is synced. A sync mark is a sector with the tag
// 'W'. It holds the header of the synced batch, but no records. Its field "synced" is the number of
// that batch.
//
// A truncated file is recognised by the file size in the headers of its batches. One loss is not
// noticed: if a file loses only batches after the last one known to be synced, that looks like a
// torn end.
//
// A new journal begins with an empty batch, so a journal without any batch was lost.
//
// Recovery may have read the last batch from the page cache alone, because the process died before
// the batch's sync ended, or because the sync failed. So recovery writes that batch again as it is,
// with the size of its file, and syncs it before the journal is used.
//
// # Recycling
//
// The journal reuses its oldest file when files run short. Some images (states of groups) still
// need updates from that file. The journal writes these images again as a whole, in the batch that
// opens the next file. The field "oldest" of that batch says that the oldest file is not needed.
// After the batch is synced, that file is free.
//
// Only such a batch may open the last free file. Because it frees the oldest file, the journal
// never runs out of files. While there are other free files, the journal waits for those images to
// become small. NeedCheckpoint lists the groups whose checkpoints would help. The journal rewrites such a
// group's image right after the checkpoint. Many busy groups are never small at the same time, and one batch
// with all their entries would hold up every write of the node.
//
// # Conversion
//
// A journal stays at version 2 until a group first asks to use extents. A release that knows only
// version 2 says "another version" if it finds no batch of its own. If it finds some, it takes the
// newer batches for a torn end or for damage. So before the first extent, the journal replaces every
// file that has a batch of version 2; see convert.go.
//
// This package is not a stable API.
package journal
