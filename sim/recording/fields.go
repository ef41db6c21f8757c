package recording

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Call has the fields of a request or a response. Those that the message lacks are zero.
type Call struct {
	// Request is the kind of the request, also in its response.
	Request  Request `json:"request"`
	Response bool    `json:"response,omitempty"`
	// Code is the error code of a response.
	Code api.Code `json:"code,omitempty"`
	// Name is the topic or the user that a request is about.
	Name      string        `json:"name,omitempty"`
	Partition api.Partition `json:"partition,omitempty"`
	Group     api.GroupID   `json:"group,omitempty"`
	Nodes     []api.NodeID  `json:"nodes,omitempty"`
	Member    uint64        `json:"member,omitempty"`
	// Session is the session timeout that a member asks for.
	Session env.Time `json:"session,omitempty"`
	// Transactor is the transactional id of a request, and Producer its holder. Commit is the decision
	// in an end or a marker.
	Transactor string         `json:"transactor,omitempty"`
	Producer   api.ProducerID `json:"producer,omitempty"`
	Commit     bool           `json:"commit,omitempty"`
}

// Request is the kind of a request: the name of its field in the body of an api.Request.
type Request string

// The kinds of requests that tools tell apart.
const (
	Ping           Request = "ping" // a request without a body
	Produce        Request = "produce"
	Fetch          Request = "fetch"
	Metadata       Request = "metadata"
	CopySegment    Request = "copy_segment"
	DeleteRecords  Request = "delete_records"
	CreateTopic    Request = "create_topic"
	DeleteTopic    Request = "delete_topic"
	MoveReplica    Request = "move_replica"
	ElectLeader    Request = "elect_leader"
	ReplicaChanged Request = "replica_changed"
	UpdateNode     Request = "update_node"
	JoinGroup      Request = "join_group"
	Beat           Request = "beat"
	LeaveGroup     Request = "leave_group"
	CommitOffsets  Request = "commit_offsets"
	FetchOffsets   Request = "fetch_offsets"
	PutUser        Request = "put_user"
	DeleteUser     Request = "delete_user"
	CreateACLs     Request = "create_acls"
	DeleteACLs     Request = "delete_acls"

	InitTransactor   Request = "init_transactor"
	AddToTransaction Request = "add_to_transaction"
	EndTransaction   Request = "end_transaction"
	AbortTransaction Request = "abort_transaction"
	WriteMarker      Request = "write_marker"
)

// String returns the kind in words, such as "list offsets".
func (r Request) String() string { return strings.ReplaceAll(string(r), "_", " ") }

// Asks reports whether e sends a request of a kind.
func (e *Event) Asks(kind Request) bool {
	return e.Call != nil && e.Call.Request == kind && !e.Call.Response
}

// Responds reports whether e sends the response to a request of a kind.
func (e *Event) Responds(kind Request) bool {
	return e.Call != nil && e.Call.Request == kind && e.Call.Response
}

// Succeeds reports whether e sends a response without an error.
func (e *Event) Succeeds() bool {
	return e.Call != nil && e.Call.Response && e.Call.Code == api.Code_OK
}

// File is the file that a disk operation changes.
type File struct {
	Name string    `json:"name"`
	Op   disk.Kind `json:"op"`
	// Bytes is the length of a write.
	Bytes int `json:"bytes,omitempty"`
}

// In reports whether the file has a path, or is in the folder with that path.
func (f *File) In(path string) bool { return path != "" && strings.HasPrefix(f.Name, path) }

// IsJournal reports whether the file belongs to the journal.
func (f *File) IsJournal() bool { return f.In("journal/") }

// Segment returns the raft group and the first index of a segment file, and false for other files.
// A segment's name is groups/<group>/<replica>-<folder>/<index>.seg.
func (f *File) Segment() (api.GroupID, api.Index, bool) {
	parts := strings.Split(f.Name, "/")
	if len(parts) != 4 || parts[0] != "groups" {
		return 0, 0, false
	}
	group, badGroup := strconv.ParseUint(parts[1], 10, 64)
	index, badIndex := strconv.ParseUint(strings.TrimSuffix(parts[3], ".seg"), 10, 64)
	return api.GroupID(group), api.Index(index), badGroup == nil && badIndex == nil
}

// GroupOfPath returns the raft group of a replica's file or folder, and false for other paths.
func GroupOfPath(path string) (api.GroupID, bool) {
	var group api.GroupID
	_, err := fmt.Sscanf(path, "groups/%d/", &group)
	return group, err == nil
}

// Fault is a fault that strikes. Event.Host is its target.
type Fault struct {
	Kind     plan.Kind `json:"kind"`
	Strength int64     `json:"strength,omitempty"`
}

// Tag says what a Part contains, besides entries and records.
type Tag string

// The tags of parts.
const (
	TagHeartbeat    Tag = "heartbeat"    // a raft heartbeat, or its answer
	TagVote         Tag = "vote"         // a request for a vote, its answer, or a vote in the journal
	TagHandOver     Tag = "hand-over"    // a leader tells a follower to take over
	TagCheckpoint   Tag = "checkpoint"   // a checkpoint mark in the journal
	TagLevel        Tag = "level"        // an entry that raises the log's level
	TagReconfigures Tag = "reconfigures" // an entry that changes the voters or learners
	TagFirstPiece   Tag = "first-piece"  // a request for the first bytes of a segment
	TagKeeps        Tag = "keeps"        // see Keeps
	TagGives        Tag = "gives"        // see Gives
	TagGiven        Tag = "given"        // see Given
)

// Has reports whether the part has a tag.
func (p *Part) Has(tag Tag) bool { return slices.Contains(p.Tags, tag) }

// tagged returns the part with one more tag.
func (p Part) tagged(tag Tag) Part {
	if !p.Has(tag) {
		p.Tags = append(p.Tags, tag)
	}
	return p
}

// IsNode reports whether a host's short name is that of a node of the cluster, such as n3.
func IsNode(name string) bool {
	number, ok := strings.CutPrefix(name, "n")
	_, err := strconv.ParseUint(number, 10, 64)
	return ok && err == nil
}

// OfTopic reports whether a partition, such as orders.2/0, belongs to a topic that was created under
// a name, such as orders. The ".2" tells topics of one name apart.
func OfTopic(partition, name string) bool {
	return strings.HasPrefix(partition, name+"/") || strings.HasPrefix(partition, name+".")
}

// NumberOf returns the number of a partition in its topic, or -1 if the name is not a partition's.
func NumberOf(partition string) api.Partition {
	number, err := strconv.ParseInt(partition[strings.LastIndex(partition, "/")+1:], 10, 32)
	if err != nil {
		return -1
	}
	return api.Partition(number)
}
