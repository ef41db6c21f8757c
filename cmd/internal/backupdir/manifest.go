package backupdir

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// Manifest is all of a backup except its records.
type Manifest struct {
	// Cluster is the id of the cluster that was copied.
	Cluster string `json:"cluster"`
	// Time is when the partitions' ends were read.
	Time time.Time `json:"time"`
	// Run counts the finished runs of the folder. Older releases leave it at 0.
	Run int `json:"run,omitempty"`
	// Topics are sorted by name.
	Topics []Topic      `json:"topics"`
	Groups []Group      `json:"groups,omitempty"`
	Users  []User       `json:"users,omitempty"`
	ACLs   []*api.Acl   `json:"acls,omitempty"`
	Quotas []*api.Quota `json:"quotas,omitempty"`
	// Settings has those that are set for the whole cluster.
	Settings map[string]string `json:"settings,omitempty"`
	// GroupConfigs has the configs that groups set, by group.
	GroupConfigs map[string]map[string]string `json:"group_configs,omitempty"`
	// Incomplete is empty if the backup is one consistent moment of all its topics.
	Incomplete []Shortfall `json:"incomplete,omitempty"`
	// Earlier has what is kept of earlier runs, the newest first.
	Earlier []Earlier `json:"earlier,omitempty"`
}

// Shortfall is something that a backup or a restore has not achieved. Scripts rely on its JSON form.
type Shortfall struct {
	// Topic is empty if all topics are affected.
	Topic  string `json:"topic,omitempty"`
	Reason string `json:"reason"`
}

// Earlier is all or a part of an earlier run's manifest. It has no Earlier of its own.
type Earlier struct {
	Manifest
	// Replaced is the Time of the next run.
	Replaced time.Time `json:"replaced"`
	// Renewed is the Time of the last later run that has lost records which this one has, or zero.
	Renewed time.Time `json:"renewed,omitzero"`
	// Lost has the sorted names of the topics that are kept because the cluster has deleted them, or their records.
	Lost []string `json:"lost,omitempty"`
	// Whole: all of the run is kept, because it is complete and no later one is.
	Whole bool `json:"whole,omitempty"`
}

// KeptSince returns the time from which the expiry of the lost topics counts.
func (e *Earlier) KeptSince() time.Time {
	if e.Renewed.IsZero() {
		return e.Replaced
	}
	return e.Renewed
}

// Topic is the copy of a topic.
type Topic struct {
	Name string      `json:"name"`
	ID   api.TopicID `json:"id"`
	// Copy is a random id. It changes whenever a partition is copied anew.
	Copy     string `json:"copy"`
	Replicas int32  `json:"replicas"`
	// Spare: a Kafka client has asked for two replicas, and got three.
	Spare bool `json:"spare,omitempty"`
	// Configs has those that are set on the topic, and those that it takes from the cluster's settings.
	Configs map[string]string `json:"configs,omitempty"`
	// Inherited names the latter. An older release ignores it, and sets them on the topic.
	Inherited []string `json:"inherited,omitempty"`
	// Recoveries has the recovery term of each partition that was recovered before it was copied.
	Recoveries map[int]uint64 `json:"recoveries,omitempty"`
	// Partitions are indexed by their number. There is at least one.
	Partitions []Partition `json:"partitions"`
}

// RetentionBytes returns the topic's limit for each partition, and false if it sets none.
func (t *Topic) RetentionBytes() (int64, bool) {
	limit, err := strconv.ParseInt(t.Configs["retention.bytes"], 10, 64)
	return limit, err == nil && limit >= 0
}

// Partition has the committed records from Start up to, but not including, End.
type Partition struct {
	Start api.Offset `json:"start"`
	End   api.Offset `json:"end"`
	// Clean is the partition's clean point from before the first record was copied.
	Clean api.Offset `json:"clean,omitempty"`
	// Tail counts the last offsets, from the first transaction that was open at the cut. They have files of
	// their own. The next run replaces those, because the transaction may have committed since.
	Tail api.Offset `json:"tail,omitempty"`
	// Files ascend. The first may begin below Start.
	Files []File `json:"files,omitempty"`
}

// Bytes returns the size of the partition's files.
func (p Partition) Bytes() (sum int64) {
	for _, f := range p.Files {
		sum += f.Bytes
	}
	return sum
}

// File describes a record file. Its batches ascend, and belong to no transaction.
type File struct {
	Number uint64 `json:"number"`
	// First is the offset of the first record, and End the offset after the last.
	First api.Offset `json:"first"`
	End   api.Offset `json:"end"`
	Bytes int64      `json:"bytes"`
	CRC   uint32     `json:"crc32c"`
	// Since is a Unix time in seconds before which the cluster had none of the records, or 0 if none is known.
	Since int64 `json:"since,omitempty"`
	// Sparse: a batch has gaps between its records.
	Sparse bool `json:"sparse,omitempty"`
	// AppendTimes: a batch is marked as having the broker's timestamp.
	AppendTimes bool `json:"append_times,omitempty"`
}

// Group has the committed offsets of a consumer group, or the progress of a share group.
type Group struct {
	Name    string   `json:"name"`
	Share   bool     `json:"share,omitempty"`
	Offsets []Offset `json:"offsets"`
}

// Offset is a committed offset or a start offset in a partition of the backup. No part of it is above that End.
type Offset struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    api.Offset `json:"offset"`
	Metadata  string     `json:"metadata,omitempty"`
	// Unfinished has the records below Next that a share group has yet to finish. The ranges ascend from Offset.
	// Both fields are unset if the group has no progress beyond Offset.
	Unfinished []Range    `json:"unfinished,omitempty"`
	Next       api.Offset `json:"next,omitempty"`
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

// AllTopics returns the topics, followed by those that are kept of earlier runs.
func (m *Manifest) AllTopics() []Topic {
	all := slices.Clone(m.Topics)
	for _, e := range m.Earlier {
		all = append(all, e.Topics...)
	}
	return all
}

// Files yields the record files of AllTopics. A file that several runs share comes once for each.
func (m *Manifest) Files(yield func(File) bool) {
	for _, t := range m.AllTopics() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Files, func(f File) bool { return !yield(f) }) {
				return
			}
		}
	}
}

// check holds a manifest to the comments on its fields, so that readers can rely on them.
func (m *Manifest) check() error {
	for _, e := range m.Earlier {
		if len(e.Earlier) > 0 {
			return fmt.Errorf("run %d has earlier runs of its own", e.Run)
		}
		if err := e.check(); err != nil {
			return fmt.Errorf("run %d: %w", e.Run, err)
		}
	}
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
		if slices.ContainsFunc(g.Offsets, Offset.hasInvalidRanges) || !g.Share && g.hasRanges() {
			return fmt.Errorf("group %q has invalid ranges of unfinished records", g.Name)
		}
	}
	if slices.Contains(m.ACLs, nil) || slices.Contains(m.Quotas, nil) || slices.ContainsFunc(m.Users, func(u User) bool { return u.SHA256 == nil && u.SHA512 == nil }) {
		return errors.New("a user or an ACL is empty")
	}
	return nil
}

func (p Partition) disordered() bool {
	at, tail := api.Offset(0), p.End-p.Tail
	for _, f := range p.Files {
		if f.First < at || f.End <= max(f.First, p.Start) || f.First < tail && tail < f.End {
			return true
		}
		at = f.End
	}
	return p.Start < 0 || p.End < max(at, p.Start) || p.Tail < 0 || tail < p.Start
}

func (m *Manifest) lacks(o Offset) bool {
	t := m.Topic(o.Topic)
	return t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) || o.Offset < 0 || o.next() > t.Partitions[o.Partition].End
}
