package recording

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// reader says in words what messages and log entries contain.
type reader struct {
	// numbered returns the values of a batch. It is nil if the records carry their values.
	numbered func(batch []byte) []histories.Value
	codecs   batch.Codecs
	topics   TopicNames
	// batches caches the decoded record values of each batch by checksum, because the same batch is
	// sent many times.
	batches map[uint32][]histories.Value
	// The map asked has the requests that were not answered yet.
	asked map[call]request
}

// request is an api.Request with the sequence number that the simulated network gave its message.
type request struct {
	*api.Request
	number uint64
}

// call identifies a request.
type call struct {
	by, to env.Endpoint
	id     uint64
}

func newReader(codecs batch.Codecs, topics TopicNames) reader {
	return reader{codecs: codecs, topics: topics, batches: make(map[uint32][]histories.Value), asked: make(map[call]request)}
}

// message returns the event in which a message is sent. It says in words what the message contains.
func (r *reader) message(from, to env.Endpoint, m *api.Message, number uint64) Event {
	e := Event{Kind: Sent, Host: Name(from), Peer: Name(to), Message: number}
	switch body := m.GetBody().(type) {
	case *api.Message_Peer:
		for group, m := range peerbatch.Messages(body.Peer) {
			e.Parts = append(e.Parts, tagRaft(r.raft(group, m), m.GetType()))
		}
	case *api.Message_Request:
		r.asked[call{from, to, body.Request.GetId()}] = request{body.Request, number}
		e.Text, e.Parts = r.request(body.Request)
		e.Call, e.Detail = requestCall(body.Request), sequenceOf(body.Request.GetProduce().GetBatch())
	case *api.Message_Response:
		key := call{to, from, body.Response.GetId()}
		q := r.asked[key]
		delete(r.asked, key)
		e.Text, e.Parts = r.response(q.Request, body.Response)
		e.Answers, e.Call, e.Detail = q.number, responseCall(q.Request, body.Response), outcome(body.Response)
	case *api.Message_Probe: // like an empty batch, it has nothing to tell
	case *api.Message_Detour:
		if e.Text = "a forwarded message of " + Name(env.Endpoint(body.Detour.GetFrom())); body.Detour.GetTo() != "" {
			e = r.message(from, env.Endpoint(body.Detour.GetTo()), body.Detour.GetMessage(), number)
			e.Peer, e.Text = Name(to), strings.TrimSpace(e.Text+" (on a detour to "+e.Peer+")")
		}
	default:
		e.Text = "an empty message"
	}
	return e
}

// outcome says in words how a request ended.
func outcome(a *api.Response) string {
	if e := a.GetError(); e != nil {
		return fmt.Sprintf("%v %s", e.GetCode(), e.GetMessage())
	}
	return "done" + details(a.ProtoReflect())
}

// maxDetails is the length in bytes at which the description of a message's fields is truncated.
// Some requests have lists of any length.
const maxDetails = 160

// details returns the fields in the body of a request or response, such as " (node id 3, revision
// 2)".
func details(m protoreflect.Message) string {
	body := bodyOf(m)
	if body == nil {
		return ""
	}
	text := strings.Join(fieldsOf(m.Get(body).Message()), ", ")
	if text == "" {
		return ""
	}
	if len(text) > maxDetails {
		text = strings.ToValidUTF8(text[:maxDetails], "") + "..."
	}
	return " (" + text + ")"
}

// alwaysShown are the fields whose zero means something, such as offset 0 or an abort.
var alwaysShown = map[string]bool{"commit": true, "before": true, "log start": true, "offset": true}

// fieldsOf returns the fields of a message that are set, each with its name. It leaves out bytes,
// such as tokens.
func fieldsOf(m protoreflect.Message) (list []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		name, value := strings.ReplaceAll(string(f.Name()), "_", " "), m.Get(f)
		switch {
		case !m.Has(f) && !alwaysShown[name] || f.Kind() == protoreflect.BytesKind || f.IsMap():
		case f.IsList() && name == "offsets" && f.Message() != nil && value.List().Len() == 1:
			list = append(list, fieldsOf(value.List().Get(0).Message())...)
		case f.IsList():
			list = append(list, fmt.Sprintf("%s: %d", name, value.List().Len()))
		case f.Message() != nil:
			list = append(list, fieldsOf(value.Message())...)
		case f.Enum() != nil && f.Enum().Values().ByNumber(value.Enum()) != nil:
			list = append(list, fmt.Sprintf("%s %s", name, f.Enum().Values().ByNumber(value.Enum()).Name()))
		default:
			list = append(list, fmt.Sprintf("%s %v", name, value.Interface()))
		}
	}
	return list
}

func (r *reader) request(q *api.Request) (string, []Part) {
	switch body := q.GetBody().(type) {
	case *api.Request_Produce:
		p := r.records(body.Produce.GetBatch())
		p.Partition, p.Offset = r.place(body.Produce.GetTopic(), body.Produce.GetPartition()), histories.NoOffset
		if sequence := sequenceOf(body.Produce.GetBatch()); sequence != "" {
			p.Text += ", " + sequence
		}
		return "produce", []Part{p}
	case *api.Request_Fetch:
		return "fetch", []Part{{
			Partition: r.place(body.Fetch.GetTopic(), body.Fetch.GetPartition()),
			Offset:    api.Offset(body.Fetch.GetOffset()), Text: fmt.Sprintf("(topic id %d) from offset %d", body.Fetch.GetTopic().GetId(), body.Fetch.GetOffset()),
		}}
	case *api.Request_CopySegment:
		p := groupPart(api.GroupID(body.CopySegment.GetGroup()), "segment %d from byte %d", body.CopySegment.GetSegment(), body.CopySegment.GetPosition())
		if body.CopySegment.GetPosition() == 0 {
			p = p.tagged(TagFirstPiece)
		}
		return "copy segment", []Part{p}
	}
	return kind(q).String() + details(q.ProtoReflect()), append(r.target(q), r.memberParts(q.GetBeat().GetGiven(), TagGiven, Given)...)
}

// target returns the partition whose offsets a request lists, whose records it deletes, or to which it appends
// with a condition.
func (r *reader) target(q *api.Request) []Part {
	if l := q.GetListOffsets(); l != nil {
		return []Part{{Partition: r.place(l.GetTopic(), l.GetPartition()), Offset: histories.NoOffset}}
	}
	if a := q.GetAppendAt(); a != nil {
		return []Part{{Partition: r.place(a.GetTopic(), a.GetPartition()), Offset: histories.NoOffset}}
	}
	if d := q.GetDeleteRecords(); d != nil {
		return []Part{{Partition: r.place(d.GetTopic(), d.GetPartition()), Offset: histories.NoOffset}}
	}
	return nil
}

// sequenceOf describes a batch's producer id and sequence, by which the leader recognizes a retry.
func sequenceOf(data []byte) string {
	switch b, err := batch.Parse(data); {
	case err != nil:
		return ""
	case b.Producer == 0:
		return "without a producer id"
	case b.Epoch > 0:
		return fmt.Sprintf("sequence %d of producer %d in epoch %d", b.Sequence, b.Producer, b.Epoch)
	default:
		return fmt.Sprintf("sequence %d of producer %d", b.Sequence, b.Producer)
	}
}

func (r *reader) response(q *api.Request, a *api.Response) (string, []Part) {
	var part Part
	var more []Part
	switch body := q.GetBody().(type) {
	case *api.Request_Produce:
		part = r.records(body.Produce.GetBatch())
		part.Partition = r.place(body.Produce.GetTopic(), body.Produce.GetPartition())
		part.Offset = api.Offset(a.GetProduce().GetBaseOffset())
		part.Text += fmt.Sprintf(" acknowledged at offset %d", part.Offset)
	case *api.Request_Fetch:
		parts := r.fetched(body.Fetch, a.GetFetch())
		part, more = parts[0], parts[1:]
	default:
		return fmt.Sprintf("%v: %s", kind(q), outcome(a)), append(r.target(q), r.membership(a.GetMembership())...)
	}
	if a.GetError() != nil {
		part.Offset, part.Text = histories.NoOffset, outcome(a)
	}
	return kind(q).String() + " answered", append([]Part{part}, more...)
}

// place returns the name of a partition.
func (r *reader) place(t *api.TopicRef, partition int32) string {
	return fmt.Sprintf("%s/%d", cmp.Or(r.topics(api.TopicID(t.GetId())), t.GetName()), partition)
}

// tagRaft tags the part for a raft message.
func tagRaft(p Part, t raftpb.MessageType) Part {
	switch t {
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		return p.tagged(TagHeartbeat)
	case raftpb.MsgVote, raftpb.MsgVoteResp:
		return p.tagged(TagVote)
	case raftpb.MsgTimeoutNow:
		return p.tagged(TagHandOver)
	}
	return p
}

// raft says what a raft message contains.
func (r *reader) raft(group api.GroupID, m *raftpb.Message) Part {
	switch m.GetType() {
	case raftpb.MsgApp:
		if len(m.GetEntries()) == 0 {
			return groupPart(group, "commit up to %d", m.GetCommit())
		}
		return r.entries(group, m.GetEntries())
	case raftpb.MsgAppResp:
		if m.GetReject() {
			return groupPart(group, "has not entry %d", m.GetIndex())
		}
		p := groupPart(group, "has up to %d", m.GetIndex())
		p.Last = api.Index(m.GetIndex())
		return p
	case raftpb.MsgHeartbeat:
		if len(m.GetContext()) > 0 {
			return groupPart(group, "heartbeat in term %d, to confirm reads", m.GetTerm())
		}
		return groupPart(group, "heartbeat in term %d", m.GetTerm())
	case raftpb.MsgHeartbeatResp:
		return groupPart(group, "heartbeat answered")
	case raftpb.MsgPreVote:
		return groupPart(group, "asks whether it could win term %d, its log ends at %d", m.GetTerm(), m.GetIndex())
	case raftpb.MsgPreVoteResp:
		if m.GetReject() {
			return groupPart(group, "would not elect it")
		}
		return groupPart(group, "would elect it in term %d", m.GetTerm())
	case raftpb.MsgVote:
		return groupPart(group, "asks for a vote in term %d, its log ends at %d", m.GetTerm(), m.GetIndex())
	case raftpb.MsgVoteResp:
		if m.GetReject() {
			return groupPart(group, "refuses its vote in term %d", m.GetTerm())
		}
		return groupPart(group, "votes for it in term %d", m.GetTerm())
	case raftpb.MsgSnap:
		return groupPart(group, "snapshot up to %d", m.GetSnapshot().GetMetadata().GetIndex())
	case raftpb.MsgTimeoutNow:
		return groupPart(group, "is to lead now")
	}
	return groupPart(group, "%s in term %d", strings.TrimPrefix(m.GetType().String(), "Msg"), m.GetTerm())
}

// entries says what log entries contain.
func (r *reader) entries(group api.GroupID, list []*raftpb.Entry) Part {
	p := groupPart(group, "")
	p.First, p.Last = api.Index(list[0].GetIndex()), api.Index(list[len(list)-1].GetIndex())
	for _, e := range list {
		if data, ok := partition.Batch(e.GetData()); ok && group != api.MetaGroup && e.GetType() == raftpb.EntryNormal {
			p.Values = append(p.Values, r.values(data)...)
		}
	}
	p.Text = fmt.Sprintf("entry %d", p.First)
	if p.Last > p.First {
		p.Text = fmt.Sprintf("entries %d to %d", p.First, p.Last)
	}
	if len(p.Values) > 0 {
		p.Text += " with " + Records(p.Values)
	}
	for _, e := range list {
		r.addWrite(&p, e)
		if change := confChange(e); change != "" {
			p.Text += change
			p = p.tagged(TagReconfigures)
		}
		if group == api.MetaGroup {
			p.Text += confReport(e)
		} else if piece, ok := partition.PieceOf(e.GetData()); ok && e.GetType() == raftpb.EntryNormal {
			p.Text += fmt.Sprintf(" (the piece of compaction pass %d for offsets %d to %d)", piece.Pass, piece.From, piece.To-1)
			p.Cleans = append(p.Cleans, [2]api.Offset{piece.From, piece.To})
		}
		in := codec.NewReader(e.GetData())
		if head, ok := command.Read(in); ok && head.Kind == command.KindLevel && e.GetType() == raftpb.EntryNormal {
			p.Text += fmt.Sprintf(" (%s %d)", RaisesLevel, in.Uvarint())
			p = p.tagged(TagLevel)
		}
	}
	return p
}

// RaisesLevel is the phrase in Part.Text for an entry that raises a log's format version to the
// cluster level; see command.KindLevel.
const RaisesLevel = "raising the log's level to"

// fetched says what the answer to a fetch contains.
func (r *reader) fetched(q *api.FetchRequest, a *api.FetchResponse) []Part {
	parts := r.runs(a.GetBatches())
	for i := range parts {
		parts[i].Partition = r.place(q.GetTopic(), q.GetPartition())
	}
	parts[0].Text += fmt.Sprintf(" from offset %d, and the end is %d", q.GetOffset(), a.GetHighWatermark())
	if a != nil && a.StableOffset != nil {
		parts[0].Text += fmt.Sprintf(", stable below %d", a.GetStableOffset())
	}
	return parts
}

// records says what the batch of a produce contains.
func (r *reader) records(data []byte) Part { return r.runs(data)[0] }

// runs says what record batches contain, in at least one part. A gap in the offsets begins a new part.
func (r *reader) runs(batches []byte) []Part {
	parts := []Part{{Offset: histories.NoOffset}}
	for len(batches) > 0 {
		first, rest, err := batch.Next(batches)
		if err != nil {
			break
		}
		if batch.IsSparse(first) {
			if dense, err := batch.AppendDense(nil, first, r.codecs, 0, batch.MaxBytes); err == nil {
				batches = append(dense, rest...)
				continue
			}
		}
		base := api.Offset(binary.BigEndian.Uint64(first))
		switch p, values := &parts[len(parts)-1], slices.Clone(r.values(first)); {
		case len(p.Values) == 0:
			p.Offset, p.Values = base, values
		case len(values) > 0 && base > p.Offset+api.Offset(len(p.Values)):
			parts = append(parts, Part{Offset: base, Values: values})
		default:
			p.Values = append(p.Values, values...)
		}
		batches = rest
	}
	for i := range parts {
		parts[i].Text = Records(parts[i].Values)
	}
	return parts
}

// values returns the values of the records in one batch.
func (r *reader) values(data []byte) []histories.Value {
	if batch.IsControl(data) {
		return nil
	}
	if r.numbered != nil {
		return r.numbered(data)
	}
	sum := crc32.ChecksumIEEE(data[min(len(data), 8):]) // skip the base offset: the broker sets it
	if known, ok := r.batches[sum]; ok {
		return known
	}
	var values []histories.Value
	if all, err := batch.Records(data, r.codecs); err == nil && !slices.ContainsFunc(all, isOfRegistry) {
		for i := range all {
			values = append(values, workloads.ParseRecord(0, all[i]).Value)
		}
	}
	r.batches[sum] = values
	return values
}

// isOfRegistry reports whether a record is a schema registry's. Such a record has no value in the history.
func isOfRegistry(r batch.Record) bool { return bytes.HasPrefix(r.Key, []byte(`{"keytype":`)) }

// RecordName returns the short name of a record. c5.30 is the record that client 5 sent in its
// operation 30, and c5.30+2 is the third record of that operation. If another program made the
// record, its name is the plain value.
func RecordName(v histories.Value) string {
	client, operation, nth := workloads.SentBy(v)
	switch {
	case client < 0:
		return ByValue(v)
	case nth > 0:
		return fmt.Sprintf("c%d.%d+%d", client+1, operation, nth)
	}
	return fmt.Sprintf("c%d.%d", client+1, operation)
}

// Records returns the names of several records, such as "records c5.30 and the next 2, c1.7".
func Records(values []histories.Value) string { return Naming(RecordName).Records(values) }

// Records returns the names of several records.
func (name Naming) Records(values []histories.Value) string {
	const most = 4 // how many ranges of records are named
	if len(values) == 0 {
		return "no record"
	}
	var runs []string
	for i := 0; i < len(values); {
		end := i + 1
		for end < len(values) && values[end] == values[end-1]+1 {
			end++
		}
		switch run := name(values[i]); end - i {
		case 1:
			runs = append(runs, run)
		case 2:
			runs = append(runs, run+" and the next")
		default:
			runs = append(runs, fmt.Sprintf("%s and the next %d", run, end-i-1))
		}
		i = end
	}
	word := "records "
	if len(values) == 1 {
		word = "record "
	}
	if more := len(runs) - most; more > 0 {
		return fmt.Sprintf("%s%s and others, %d in all", word, strings.Join(runs[:most], ", "), len(values))
	}
	return word + strings.Join(runs, ", ")
}
