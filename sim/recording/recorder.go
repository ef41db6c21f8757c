package recording

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Recorder makes the recording of a run. The simulator tells it everything that happens, by calling
// its methods. A nil Recorder records nothing.
type Recorder struct {
	now       func() env.Time
	recording Recording
	reader    reader
	// senders[m] is the host that sent message m. The message itself has only the sender's address.
	senders map[uint64]string
	// states[host][group] is the latest state of a replica.
	states map[string]map[api.GroupID]State
	// stacks maps a call stack to its position in Recording.Stacks, counted from 1.
	stacks map[callers]int
	// homeless holds the indexes of the recorded events whose host is not known yet; see
	// Recorder.Operation.
	homeless []int
	// direct holds the produce commands of direct writes to segments, keyed by their CRC-32C. The
	// recorder needs them because the journal has only the extent of such a command.
	direct map[uint32][]byte
}

// TopicNames returns the name that a topic has in the clients' history, or "" if it is unknown.
type TopicNames func(api.TopicID) string

// New makes a recorder. It gets the virtual time from the function now, and decodes batches with
// the codecs of the run's clients.
func New(now func() env.Time, codecs batch.Codecs, topics TopicNames) *Recorder {
	return &Recorder{
		now: now, recording: Recording{Nodes: make(map[api.NodeID]string)}, reader: newReader(codecs, topics), stacks: make(map[callers]int),
		senders: make(map[uint64]string), states: make(map[string]map[api.GroupID]State),
		direct: make(map[uint32][]byte),
	}
}

// NumberRecordsBy sets the function that returns the values of a batch, for a run whose records do not
// carry them.
func (r *Recorder) NumberRecordsBy(values func(batch []byte) []histories.Value) {
	if r != nil {
		r.reader.numbered = values
	}
}

// End returns the finished recording. The caller says when the cluster was ready, and which names
// the raft groups have.
func (r *Recorder) End(ready env.Time, names map[api.GroupID]string) *Recording {
	if r == nil {
		return nil
	}
	r.recording.Ready, r.recording.Names = ready, names
	for i := range r.recording.Events {
		for j := range r.recording.Events[i].Parts {
			if p := &r.recording.Events[i].Parts[j]; p.Partition == "" {
				p.Partition = r.recording.Partition(p.Group)
			}
		}
	}
	return &r.recording
}

func (r *Recorder) add(e Event) {
	if len(r.recording.Events) == MaxEvents {
		r.recording.Omitted++
		return
	}
	e.At = r.now()
	r.recording.Events = append(r.recording.Events, e)
}

// Sent adds an event: a message leaves its sender.
func (r *Recorder) Sent(from, to env.Endpoint, m *api.Message, number uint64) {
	if r == nil {
		return
	}
	e := r.reader.message(from, to, m, number)
	if m.GetResponse() != nil {
		e.Stack = r.stack()
	}
	r.senders[number] = Name(from)
	r.add(e)
}

// Delivered adds an event: a message reaches its receiver.
func (r *Recorder) Delivered(to env.Endpoint, number uint64) {
	if r != nil {
		r.add(Event{Kind: Arrived, Host: Name(to), Peer: r.senders[number], Message: number})
	}
}

// Called adds an event: a process writes to its disk, or creates, truncates or removes a file.
func (r *Recorder) Called(host env.Endpoint, op disk.Operation) {
	if r == nil || op.Kind == disk.Sync {
		return
	}
	text := fmt.Sprintf("%s %s", op.Kind, op.Name)
	if op.Kind == disk.Write {
		text = fmt.Sprintf("%s, %d bytes at %d", text, len(op.Data), op.Position)
		command := op.Data[min(segment.FrameBytes(nil), int64(len(op.Data))):]
		if partition.OnlyAppends(command) {
			r.direct[crc32.Checksum(command, crc32.MakeTable(crc32.Castagnoli))] = command
		}
	}
	r.add(Event{Kind: Wrote, Host: Name(host), Text: text, File: fileOf(op), Parts: r.journalParts(op)})
}

// Durable adds an event: from now on, a write survives power failures.
func (r *Recorder) Durable(host env.Endpoint, op disk.Operation) {
	if r != nil {
		text := fmt.Sprintf("%s, %d bytes at %d", op.Name, len(op.Data), op.Position)
		r.add(Event{Kind: Synced, Host: Name(host), Text: text, File: fileOf(op), Parts: r.journalParts(op)})
	}
}

func fileOf(op disk.Operation) *File { return &File{Name: op.Name, Op: op.Kind, Bytes: len(op.Data)} }

// Mark begins the Part.Text of a checkpoint in the journal.
const Mark = "checkpoint mark"

// journalParts returns the entries, votes and marks that a write to the journal contains. If op
// creates or removes a segment file, the result names that segment and its raft group.
func (r *Recorder) journalParts(op disk.Operation) (parts []Part) {
	file := fileOf(op)
	if group, index, ok := file.Segment(); ok && (op.Kind == disk.Remove || op.Kind == disk.Create) {
		return []Part{groupPart(group, "segment %d", index)}
	}
	if op.Kind != disk.Write || !file.IsJournal() {
		return nil
	}
	for data := op.Data; len(data) > 0; {
		b, rest, err := journal.DecodeBatch(data)
		if err != nil {
			break
		}
		for i := range b.Updates {
			u := &b.Updates[i]
			for _, x := range u.Extents {
				u.Entries[uint64(x.Index)-u.Entries[0].GetIndex()].Data = r.direct[x.Sum]
			}
			if len(u.Entries) > 0 {
				parts = append(parts, r.reader.entries(u.Group, u.Entries))
			}
			if u.Hard != nil && u.Hard.Vote != 0 {
				parts = append(parts, groupPart(u.Group, "vote for replica %d in term %d", u.Hard.Vote, u.Hard.Term).tagged(TagVote))
			}
			if c := u.Checkpoint; c != nil {
				parts = append(parts, groupPart(u.Group, "%s: all is durable up to byte %d of segment %d", Mark, c.Length, c.Segment).tagged(TagCheckpoint))
			}
		}
		data = rest
	}
	return parts
}

// Process adds an event: the process of a host begins or ends.
func (r *Recorder) Process(host env.Endpoint, kind Kind) {
	if r == nil {
		return
	}
	delete(r.states, Name(host)) // the next process reports its replicas again
	r.add(Event{Kind: kind, Host: Name(host)})
}

// Failed marks the latest event as the point at which the run failed, and saves the call stack.
// Calls after the first are ignored.
func (r *Recorder) Failed(stack func() string) {
	if r.recording.Found == 0 {
		r.recording.Found, r.recording.Code = len(r.recording.Events), Functions(stack())
	}
}

// Note adds an event about a host, or about the whole cluster if host is "". The text is also the
// event's name.
func (r *Recorder) Note(host env.Endpoint, text string) { r.NoteAs(text, host, text) }

// NoteAs is Note for a text that differs among the notes of one name.
func (r *Recorder) NoteAs(name string, host env.Endpoint, text string) {
	if r != nil {
		r.add(Event{Kind: Noted, Host: Name(host), Name: name, Text: text})
	}
}

// Struck adds an event: a fault strikes a target, which need not be a host. The detail describes the
// fault.
func (r *Recorder) Struck(target string, f *plan.Fault, detail string) {
	if r != nil {
		r.add(Event{Kind: Noted, Host: Name(env.Endpoint(target)), Text: "fault: " + detail, Detail: detail, Fault: &Fault{f.Kind, f.Strength}})
	}
}

// SpeaksKafka notes that a client has opened a connection for Kafka's protocol.
func (r *Recorder) SpeaksKafka(client env.Endpoint) {
	if r != nil && !slices.Contains(r.recording.KafkaClients, Name(client)) {
		r.recording.KafkaClients = append(r.recording.KafkaClients, Name(client))
	}
}

// Identified notes the id of the node on a host, unless it is 0.
func (r *Recorder) Identified(host env.Endpoint, id api.NodeID) {
	if r != nil && id != 0 {
		r.recording.Nodes[id] = Name(host)
	}
}

// Traced adds an event that a node reported in its trace.
func (r *Recorder) Traced(host env.Endpoint, e trace.Event) {
	if r == nil {
		return
	}
	text := e.Name
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	noted := Event{Kind: Noted, Host: Name(host), Name: e.Name, Text: text, Detail: e.Detail, Traced: true, Level: e.Level}
	if e.Replica != 0 || e.Group != api.MetaGroup {
		noted.Parts = []Part{{Group: e.Group, Offset: histories.NoOffset, Term: e.Term, First: e.Index, Last: e.Index}}
		if e.Term != 0 {
			noted.Parts[0].Text = fmt.Sprintf("in term %d", e.Term)
		}
	}
	r.add(noted)
}

// Replica adds an event if the state of a replica has changed.
func (r *Recorder) Replica(host env.Endpoint, s State) {
	if r == nil {
		return
	}
	name := Name(host)
	if r.states[name] == nil {
		r.states[name] = make(map[api.GroupID]State)
	}
	if r.states[name][s.Group] != s {
		r.states[name][s.Group] = s
		r.add(Event{Kind: Changed, Host: name, State: &s})
	}
}

// Operation adds an event of the clients' history. At that time, the recorder does not know on
// which host the event happened. The simulator names the host later, when it calls Returned.
func (r *Recorder) Operation(e *histories.Event) {
	if r == nil {
		return
	}
	kind := Told
	switch e.Op {
	case histories.Assigned, histories.Processed, histories.Revoked, histories.Lost:
		kind = Owned
	case histories.Fault, histories.Leader, histories.Retention, histories.Compaction, histories.OpenTransactions, histories.Share, histories.Drained,
		histories.Recovered:
		return
	}
	if e.Kind == histories.Invoke {
		kind = Asked
	}
	before := len(r.recording.Events)
	r.add(Event{Kind: kind, Index: e.Index})
	if len(r.recording.Events) > before {
		r.homeless = append(r.homeless, before)
	}
}

// Returned is called when a host's process has finished handling a call. The events that Operation
// has added during the call have no host yet, and are attributed to this one.
func (r *Recorder) Returned(host env.Endpoint) {
	if r == nil {
		return
	}
	for _, i := range r.homeless {
		r.recording.Events[i].Host = Name(host)
	}
	r.homeless = r.homeless[:0]
}
