package oracle

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// field is one value in a saved state. No two fields of a state have the same name.
type field struct{ name, value string }

// fields decodes a raft group's saved state into named values. They are used only in failure
// messages, to show how two states differ.
//
// It does not use the broker's Restore, because a buggy Restore that drops a field would drop it
// from both states, and so hide the difference. The formats are documented in packages partition,
// meta and consumergroup.
func fields(id api.GroupID, data []byte) ([]field, error) {
	r := &fieldReader{in: codec.NewReader(data)}
	switch {
	case id == api.MetaGroup:
		r.meta()
	case consumergroup.IsState(data):
		r.shard()
	default:
		if r.partition(); len(data) > 0 && r.restored(data[0]) {
			r.cleaning()
		}
	}
	return r.list, r.in.Close()
}

// fieldReader decodes a saved state into a list of named fields. The "of" parameter of its methods
// is a suffix for the field names, such as " of producer 3".
type fieldReader struct {
	in   *codec.Reader
	list []field
	// stateLevel is the cluster level at which the state was saved. It decides which fields there are.
	stateLevel api.Level
}

func (r *fieldReader) add(name string, value any) {
	r.list = append(r.list, field{"the " + name, fmt.Sprint(value)})
}

func (r *fieldReader) numbers(of string, names ...string) {
	for _, name := range names {
		r.add(name+of, r.in.Uvarint())
	}
}

func (r *fieldReader) texts(of string, names ...string) {
	for _, name := range names {
		r.add(name+of, fmt.Sprintf("%q", r.in.Bytes()))
	}
}

// millis reads one time in milliseconds for each name. It formats them as "123ms", without a space,
// because package story would mistake a long bare number for a record's value.
func (r *fieldReader) millis(of string, names ...string) {
	for _, name := range names {
		r.add(name+of, fmt.Sprintf("%dms", int64(r.in.Uvarint())))
	}
}

// flags reads a byte with one bit for each name, the lowest bit first.
func (r *fieldReader) flags(of string, names ...string) byte {
	bits := r.in.Byte()
	for i, name := range names {
		r.add("flag "+name+of, bits>>i&1 == 1)
	}
	return bits
}

// limit reads a number that is stored plus 1, so that 0 can mean "no limit".
func (r *fieldReader) limit(name string) {
	if n := r.in.Uvarint(); n > 0 {
		r.add(name, n-1)
	} else {
		r.add(name, "unlimited")
	}
}

// count reads the length of a list.
func (r *fieldReader) count(things string) int {
	n := r.in.Count(1)
	r.add("number of "+things, n)
	return n
}

// level reads the format version of a saved state. From the version in the argument since on, the
// cluster level follows, and is read too. Older formats imply cluster level 0.
func (r *fieldReader) level(since byte) {
	if r.in.Byte() >= since {
		r.stateLevel = api.Level(r.in.Uvarint())
	}
	r.add("level", r.stateLevel)
}

func (r *fieldReader) clock() { r.millis(" of the log's clock", "last reading", "elapsed time") }

func (r *fieldReader) partition() {
	r.level(3)
	r.numbers("", "version of the settings", "segment size")
	r.limit("setting retention.ms")
	r.limit("setting retention.bytes")
	end := r.in.Uvarint()
	r.add("log start", end)
	r.numbers("", "next offset")
	if r.stateLevel >= api.TransactionLevel {
		r.ledger()
	}
	r.clock()
	r.millis("", "log's age")
	for i := range r.count("retention spans") {
		of := fmt.Sprintf(" of retention span %d", i+1)
		end += r.in.Uvarint()
		r.add("end offset"+of, end)
		r.millis(of, "first age", "last age")
		r.numbers(of, "size")
		r.millis(of, "latest timestamp")
	}
	if r.stateLevel >= api.TransactionLevel {
		for range r.count("fences") {
			of := fmt.Sprintf(" in the fence of producer %d", r.in.Uvarint())
			r.millis(of, "last use")
			r.numbers(of, "last ended transaction", "lowest epoch")
		}
	}
	for range r.count("producers") {
		of := fmt.Sprintf(" of producer %d", r.in.Uvarint())
		r.millis(of, "last use")
		r.numbers(of, "epoch", "oldest remembered sequence")
		for i := range r.count("remembered batches" + of) {
			r.numbers(fmt.Sprintf(" of remembered batch %d%s", i+1, of), "record count", "offset")
		}
	}
}

// Format versions of a partition's state: with a cleaning, and with restored offsets.
const cleaningVersion, restoredVersion = 5, 6

// restored reads what a state has of a restore, and reports whether a cleaning follows.
func (r *fieldReader) restored(version byte) bool {
	if version < restoredVersion {
		return version == cleaningVersion
	}
	r.numbers(" of the restore", "source", "end")
	return r.in.Bool()
}

func (r *fieldReader) cleaning() {
	r.flags("", `"compaction is on"`)
	r.millis("", "setting delete.retention.ms", "setting min.compaction.lag.ms", "setting max.compaction.lag.ms", "setting segment.ms")
	r.numbers("", "dirty ratio", "end of the log at the last pass", "clean point", "first tombstone", "first tombstone of the pass", "newest piece")
	r.numbers(" of the pass", "number", "end", "cursor", "end of the expired tombstones")
	r.numbers(" after the last pass", "clean point", "age")
	for i := range r.count("stamps") {
		r.numbers(fmt.Sprintf(" of stamp %d", i+1), "offset", "age")
	}
	for i := range r.count("pieces") {
		r.numbers(fmt.Sprintf(" of piece %d", i+1), "distance from the previous piece", "length", "index", "size", "latest timestamp")
	}
}

func (r *fieldReader) ledger() {
	r.flags("", `"the last command was a roll"`)
	r.numbers("", "end of the committed records", "end of the archived markers")
	for range r.count("open transactions") {
		of := fmt.Sprintf(" of the open transaction of producer %d", r.in.Uvarint())
		r.numbers(of, "epoch", "number", "first offset", "preceding committed end")
		for i := range r.count("batch ends" + of) {
			r.numbers(of, fmt.Sprint("batch end ", i+1))
		}
	}
	for i := range r.count("aborted transactions") {
		r.numbers(fmt.Sprintf(" of aborted transaction %d", i+1), "producer id", "distance from the previous marker", "length")
	}
	for i := range r.count("gaps") {
		r.numbers(fmt.Sprintf(" of gap %d", i+1), "first offset", "end")
	}
}

func (r *fieldReader) meta() {
	r.level(4)
	r.texts("", "cluster id")
	r.numbers("", "segment size")
	r.clock()
	r.numbers("", "last node id", "last topic id", "last raft group id", "last producer id",
		"node id of meta's preferred leader", "index of meta's last configuration")
	for range r.count("nodes") {
		of := fmt.Sprintf(" of node %d", r.in.Uvarint())
		r.texts(of, "address", "token")
		if r.stateLevel > 0 {
			r.numbers(of, "address revision")
		}
		const hasRack = 4
		if r.flags(of, "Voter", "Removing", "has a rack", "attracts groups", "Draining")&hasRack != 0 {
			r.texts(of, "rack")
		}
	}
	for range r.count("topics") {
		r.topic()
	}
	r.numbers("", "highest epoch of forgotten producers")
	for range r.count("producers") {
		of := fmt.Sprintf(" of producer %d", r.in.Uvarint())
		r.millis(of, "last use")
		r.numbers(of, "epoch")
	}
	r.access()
	if r.stateLevel >= api.IdempotencyLevel {
		for i := range r.count("recorded answers") {
			of := fmt.Sprintf(" of recorded answer %d", i+1)
			r.texts(of, "key")
			r.numbers(of, "code")
			r.texts(of, "result")
		}
	}
}

func (r *fieldReader) topic() {
	id, name := r.in.Uvarint(), r.in.String()
	of := " of topic " + name
	r.add("id"+of, id)
	if r.stateLevel > 0 {
		r.numbers(of, "level")
	}
	r.numbers(of, "first segment size", "config version")
	for range r.count("configs" + of) {
		r.limit("config " + meta.Config(r.in.Byte()).String() + of)
	}
	for p := range r.count("partitions" + of) {
		of := fmt.Sprintf(" of %s/%d", name, p)
		r.numbers(of, "raft group id", "last replica id", "index of the last configuration")
		for i := range r.count("founders" + of) {
			r.numbers(of, fmt.Sprint("node id of founder ", i+1))
		}
		for range r.count("replicas" + of) {
			of := fmt.Sprintf("%s on node %d", of, r.in.Uvarint())
			r.numbers(of, "replica id")
			r.flags(of, "Adding", "Removing", "Elected", "Former")
		}
		if r.stateLevel >= api.IntegrityLevel {
			r.recovery(of)
		}
	}
	if r.stateLevel >= api.IntegrityLevel {
		r.add("replication factor to grow back to"+of, r.in.Byte())
	}
}

func (r *fieldReader) recovery(of string) {
	count := r.in.Uvarint()
	r.add("number of recoveries"+of, count)
	if count > 0 {
		of = " of the last recovery" + of
		r.numbers(of, "surviving replica", "term", "highest earlier replica id")
		r.flags(of, "Pending")
	}
}

func (r *fieldReader) access() {
	r.numbers("", "version of users and ACLs")
	r.texts("", "decoy key")
	for range r.count("users") {
		of := " of user " + r.in.String()
		r.texts(of, "salt")
		r.numbers(of, "iteration count")
		r.texts(of, "stored key", "server key")
	}
	for i := range r.count("ACLs") {
		of := fmt.Sprintf(" of ACL %d", i+1)
		r.texts(of, "principal")
		r.numbers(of, "operation", "resource type")
		r.texts(of, "resource name")
		r.numbers(of, "pattern", "permission")
	}
}

func (r *fieldReader) shard() {
	r.in.Byte() // skip the type byte by which consumergroup.IsState recognizes this format
	r.level(4)
	r.numbers("", "segment size", "next offset", "log start", "next log start", "size of the log's tail")
	r.clock()
	r.numbers("", "last member id")
	if r.stateLevel > 0 {
		r.numbers("", "last member epoch")
	}
	for range r.count("consumer groups") {
		r.consumerGroup(fmt.Sprintf(" of group %q", r.in.String()))
	}
	if r.stateLevel >= api.TransactionLevel {
		r.transactionalIDs()
		r.stagedOffsets()
	}
}

func (r *fieldReader) transactionalIDs() {
	r.millis("", "clock of transactions")
	r.numbers("", "last transaction number")
	for range r.count("transactional ids") {
		of := fmt.Sprintf(" of transactional id %q", r.in.String())
		r.numbers(of, "producer id", "epoch", "previous producer id", "previous epoch", "markers' producer id", "markers' epoch")
		r.numbers(of, "phase", "cause of the epoch", "transaction number", "token")
		r.millis(of, "timeout", "start by the wall clock", "start", "last use")
		for i := range r.count("participants" + of) {
			r.numbers(of, fmt.Sprint("participant ", i+1))
		}
	}
}

func (r *fieldReader) stagedOffsets() {
	for range r.count("fences") {
		of := fmt.Sprintf(" of producer %d", r.in.Uvarint())
		r.millis(of, "time of the fence")
		r.numbers(of, "fence")
	}
	for range r.count("transactions with staged offsets") {
		of := fmt.Sprintf(" of producer %d", r.in.Uvarint())
		r.numbers(of, "epoch", "open transaction")
		for range r.count("groups" + of) {
			r.stagedInGroup(fmt.Sprintf("%s for group %q", of, r.in.String()))
		}
	}
}

func (r *fieldReader) stagedInGroup(of string) {
	offsets := make([]string, r.count("staged offsets"+of))
	for i := range offsets {
		offsets[i] = of + " in " + r.partitionName()
		r.numbers(offsets[i], "staged offset")
		r.texts(offsets[i], "staged metadata")
	}
	for _, offset := range offsets {
		r.numbers(offset, "staged leader epoch")
	}
}

func (r *fieldReader) consumerGroup(of string) {
	r.numbers(of, "generation")
	r.flags(of, `"an assignment is due"`)
	r.millis(of, "time of the last member's leaving")
	r.numbers(of, "catalogue version")
	topics := make([]string, r.count("topics"+of))
	for i := range topics {
		topics[i] = " of topic " + r.in.String() + of
		r.numbers(topics[i], "id", "partition count")
	}
	members := make([]string, r.count("members"+of))
	for i := range members {
		members[i] = fmt.Sprintf(" of member %d", r.in.Uvarint())
		r.member(members[i])
	}
	for range r.count("owned partitions" + of) {
		r.numbers(of+" in "+r.partitionName(), "owning member", "owner's first epoch", "owner's last confirmed epoch")
	}
	offsets := make([]string, r.count("committed offsets"+of))
	for i := range offsets {
		offsets[i] = of + " in " + r.partitionName()
		r.numbers(offsets[i], "committed offset")
		r.texts(offsets[i], "commit metadata")
	}
	if r.stateLevel > 0 {
		r.numbers(of, "last raft group id at the beginning")
		for _, topic := range topics {
			r.numbers(topic, "number of added partitions")
		}
	}
	if r.stateLevel >= api.KafkaLevel {
		for _, offset := range offsets {
			r.numbers(offset, "committed leader epoch")
		}
		r.kafkaGroup(of, members)
	}
}

func (r *fieldReader) kafkaGroup(of string, members []string) {
	const classic = 2
	kind := r.in.Byte()
	r.add("kind"+of, kind)
	if kind == classic {
		r.numbers(of, "phase")
		r.texts(of, "protocol type", "protocol")
		r.numbers(of, "leading member")
		for range r.count("reserved member ids" + of) {
			r.millis(fmt.Sprintf(" of %q%s", r.in.String(), of), "end of the reservation")
		}
	}
	for _, member := range members {
		if r.in.Bool() {
			r.kafkaMember(member, kind == classic)
		}
	}
}

func (r *fieldReader) kafkaMember(of string, classic bool) {
	r.texts(of, "client id", "client host", "client rack")
	if classic {
		for i := range r.count("protocols" + of) {
			r.texts(fmt.Sprintf(" of protocol %d%s", i+1, of), "name", "metadata")
		}
		r.texts(of, "assignment")
		r.flags(of, `"has joined or synced"`)
		return
	}
	for _, list := range []string{"named topic", "matched topic"} {
		for i := range r.count(list + "s" + of) {
			r.texts(of, fmt.Sprint(list, " ", i+1))
		}
	}
	r.texts(of, "pattern")
	r.numbers(of, "last used epoch")
	r.flags(of, `"is away"`)
}

func (r *fieldReader) member(of string) {
	r.texts(of, "token", "instance name")
	r.millis(of, "session timeout", "rebalance timeout")
	r.numbers(of, "assignor")
	for i := range r.count("subscriptions" + of) {
		r.texts(of, fmt.Sprint("subscription ", i+1))
	}
	r.numbers(of, "epoch", "number of heartbeats", "last commit sequence")
	for i := range r.count("assigned partitions" + of) {
		r.add(fmt.Sprintf("assignment %d%s", i+1, of), r.partitionName())
	}
}

func (r *fieldReader) partitionName() string {
	topic, number := r.in.Uvarint(), r.in.Uvarint()
	return fmt.Sprintf("partition %d of topic %d", number, topic)
}
