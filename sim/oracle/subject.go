package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Subject says what a violation is about. Tools read these fields, and never the violation's
// message. A judge sets the fields that it knows:
//
//	About(Syncs).On(host).In(group).At(index)
type Subject struct {
	// Aspects are the parts of the system that are involved, the most specific one first.
	Aspects []Aspect `json:"aspects,omitempty"`
	// Hosts are the nodes and clients that are involved.
	Hosts []env.Endpoint `json:"hosts,omitempty"`
	// Groups are the raft groups that are involved. The first is the one that the rule was broken in.
	Groups []api.GroupID `json:"groups,omitempty"`
	// Index is an entry in the log of the first group, 0 if there is none.
	Index api.Index `json:"index,omitempty"`
	// Offset is that of a record in the first group, nil if there is none.
	Offset *api.Offset `json:"offset,omitempty"`
	// Members are the ids of members of the consumer group.
	Members []uint64 `json:"members,omitempty"`
	// Path is a file on the disk of the first host, or a folder if it ends in a slash.
	Path string `json:"path,omitempty"`
	// User is the name of a user of the cluster.
	User string `json:"user,omitempty"`
	// Events are the events of the clients' history that show the violation.
	Events []histories.Index `json:"events,omitempty"`
	// Symptoms are further findings for people, which probably follow from the violation.
	Symptoms []string `json:"symptoms,omitempty"`
}

// Aspect is a part of the system that a violation involves. It decides which events explain the
// violation. If a Name covers several rules, the aspect also tells them apart.
type Aspect string

// The aspects of violations.
const (
	Votes        Aspect = "votes"         // elections and terms
	Restarts     Aspect = "restarts"      // what a node did before its last start
	Syncs        Aspect = "syncs"         // what is durable when
	Segments     Aspect = "segments"      // the contents of segment files
	DirectWrites Aspect = "direct-writes" // entries that the journal refers to, and does not hold
	Snapshots    Aspect = "snapshots"     // the snapshots that leaders offer
	SavedState   Aspect = "saved-state"   // the state frame with which a segment begins
	Replicas     Aspect = "replicas"      // the voters and learners of a raft group
	Commits      Aspect = "commits"       // an entry that is not committed yet
	Applies      Aspect = "applies"       // a committed entry that is not applied yet
	Followers    Aspect = "followers"     // a replica that lacks committed entries
	Proposals    Aspect = "proposals"     // a write that waits at a node
	Reads        Aspect = "reads"         // a read that waits at a node
	Retention    Aspect = "retention"     // the deletion of old records
	Compaction   Aspect = "compaction"    // passes and their pieces
	Levels       Aspect = "levels"        // the cluster level
	Releases     Aspect = "releases"      // the release that a node runs
	Leaders      Aspect = "leaders"       // whether the preferred leader leads
	Preferences  Aspect = "preferences"   // which leaders meta prefers
	Nodes        Aspect = "nodes"         // nodes that join, serve or leave
	Addresses    Aspect = "addresses"     // the addresses of nodes
	Revisions    Aspect = "revisions"     // the number that a node gives to its own address
	Clusters     Aspect = "clusters"      // the id of the cluster in a request
	Retries      Aspect = "retries"       // a request that is sent again
	Consumers    Aspect = "consumers"     // the consumer group
	KafkaGroup   Aspect = "kafka-group"   // with Consumers: the group is that of Kafka's clients
	Sessions     Aspect = "sessions"      // the sessions of the consumer group's members
	Clients      Aspect = "clients"       // operations that wait for an answer
	Waiting      Aspect = "waiting"       // something that did not happen in time
	Founding     Aspect = "founding"      // the time before the cluster is ready
	Endless      Aspect = "endless"       // the number of events in the run
)

// About returns a Subject with some aspects, or none. Its methods return copies with more fields.
func About(aspects ...Aspect) Subject { return Subject{Aspects: aspects} }

// With adds aspects.
func (s Subject) With(aspects ...Aspect) Subject {
	s.Aspects = slices.Concat(s.Aspects, aspects)
	return s
}

// On adds hosts.
func (s Subject) On(hosts ...env.Endpoint) Subject {
	s.Hosts = slices.Concat(s.Hosts, hosts)
	return s
}

// In adds raft groups.
func (s Subject) In(groups ...api.GroupID) Subject {
	s.Groups = slices.Concat(s.Groups, groups)
	return s
}

// At sets the log entry.
func (s Subject) At(index api.Index) Subject {
	s.Index = index
	return s
}

// Of adds members of the consumer group.
func (s Subject) Of(members ...uint64) Subject {
	s.Members = slices.Concat(s.Members, members)
	return s
}

// File sets the file or folder.
func (s Subject) File(path string) Subject {
	s.Path = path
	return s
}

// ShownBy adds events of the clients' history.
func (s Subject) ShownBy(events ...histories.Index) Subject {
	s.Events = slices.Concat(s.Events, events)
	return s
}

// Has reports whether s has an aspect.
func (s Subject) Has(a Aspect) bool { return slices.Contains(s.Aspects, a) }

// Violation returns a violation that is about s.
func (s Subject) Violation(name Name, at env.Time, format string, args ...any) *Violation {
	return &Violation{Name: name, Message: fmt.Sprintf(format, args...), At: at, About: &s}
}
