package backupdir

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// Manifest is all of a backup except its records.
type Manifest struct {
	// Cluster is the id of the cluster that was copied.
	Cluster string `json:"cluster"`
	// Time is when the partitions' ends were read. It is only shown, and decides nothing.
	Time time.Time `json:"time"`
	// Topics are sorted by name.
	Topics []Topic    `json:"topics"`
	Groups []Group    `json:"groups,omitempty"`
	Users  []User     `json:"users,omitempty"`
	ACLs   []*api.Acl `json:"acls,omitempty"`
}

// Topic is the copy of a topic.
type Topic struct {
	Name string      `json:"name"`
	ID   api.TopicID `json:"id"`
	// Copy is a random id. It changes whenever a partition is copied anew.
	Copy     string `json:"copy"`
	Replicas int32  `json:"replicas"`
	// Configs has those that are set on the topic.
	Configs map[string]string `json:"configs,omitempty"`
	// Partitions are indexed by their number. There is at least one.
	Partitions []Partition `json:"partitions"`
}

// Partition has the committed records from Start up to, but not including, End.
type Partition struct {
	Start api.Offset `json:"start"`
	End   api.Offset `json:"end"`
	// Clean is the partition's clean point from before the first record was copied.
	Clean api.Offset `json:"clean,omitempty"`
	// Files ascend. The first may begin below Start.
	Files []File `json:"files,omitempty"`
}

// File describes a record file. Its batches ascend, and belong to no transaction.
type File struct {
	Number uint64 `json:"number"`
	// First is the offset of the first record, and End the offset after the last.
	First api.Offset `json:"first"`
	End   api.Offset `json:"end"`
	Bytes int64      `json:"bytes"`
	CRC   uint32     `json:"crc32c"`
}

// Group has the committed offsets of a consumer group.
type Group struct {
	Name    string   `json:"name"`
	Offsets []Offset `json:"offsets"`
}

// Offset is committed in a partition of the backup, and is not above its End.
type Offset struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    api.Offset `json:"offset"`
	Metadata  string     `json:"metadata,omitempty"`
}

// User has a user's SCRAM credentials. One of them may be nil.
type User struct {
	Name   string               `json:"name"`
	SHA256 *api.ScramCredential `json:"sha256,omitempty"`
	SHA512 *api.ScramCredential `json:"sha512,omitempty"`
}

// Topic returns the topic of a name, or nil.
func (m *Manifest) Topic(name string) *Topic {
	i, ok := slices.BinarySearchFunc(m.Topics, name, func(t Topic, name string) int { return cmp.Compare(t.Name, name) })
	if !ok {
		return nil
	}
	return &m.Topics[i]
}

// Files yields all record files.
func (m *Manifest) Files(yield func(File) bool) {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Files, func(f File) bool { return !yield(f) }) {
				return
			}
		}
	}
}

// check holds a manifest to the comments on its fields, so that readers can rely on them.
func (m *Manifest) check() error {
	for i, t := range m.Topics {
		if i > 0 && t.Name <= m.Topics[i-1].Name || len(t.Partitions) == 0 || t.Replicas < 1 {
			return fmt.Errorf("topic %q is out of order, or has no partitions or replicas", t.Name)
		}
		if n := slices.IndexFunc(t.Partitions, Partition.disordered); n >= 0 {
			return fmt.Errorf("the offsets of topic %q partition %d do not ascend", t.Name, n)
		}
	}
	for _, g := range m.Groups {
		if slices.ContainsFunc(g.Offsets, m.lacks) {
			return fmt.Errorf("group %q has an offset beyond the records", g.Name)
		}
	}
	if slices.Contains(m.ACLs, nil) || slices.ContainsFunc(m.Users, func(u User) bool { return u.SHA256 == nil && u.SHA512 == nil }) {
		return errors.New("a user or an ACL is empty")
	}
	return nil
}

func (p Partition) disordered() bool {
	at := api.Offset(0)
	for _, f := range p.Files {
		if f.First < at || f.End <= max(f.First, p.Start) {
			return true
		}
		at = f.End
	}
	return p.Start < 0 || p.End < max(at, p.Start)
}

func (m *Manifest) lacks(o Offset) bool {
	t := m.Topic(o.Topic)
	return t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) || o.Offset < 0 || o.Offset > t.Partitions[o.Partition].End
}
