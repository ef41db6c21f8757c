package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

func (r *run) readAccess(ctx context.Context) (users []backupdir.User, acls []*api.Acl, err error) {
	list, err := r.cluster.ExportUsers(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, u := range list {
		users = append(users, backupdir.User{Name: u.Name, SHA256: u.Credential, SHA512: u.CredentialSha512})
	}
	acls, err = r.cluster.DescribeAcls(ctx, nil)
	return users, acls, err
}

func (r *run) readGroupConfigs(ctx context.Context, level api.Level) (map[string]map[string]string, error) {
	if level < api.ShareLevel {
		return nil, nil
	}
	groups, _, err := r.cluster.GroupConfigs(ctx, "")
	byGroup := make(map[string]map[string]string)
	for _, g := range groups {
		byGroup[g.Group] = make(map[string]string)
		for _, c := range g.Configs {
			byGroup[g.Group][c.Name] = c.Value
		}
	}
	return byGroup, err
}

// readMetadata lists all topics that have records, by name.
func (r *run) readMetadata(ctx context.Context) (*api.MetadataResponse, error) {
	m, err := r.cluster.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	m.Topics = slices.DeleteFunc(m.Topics, func(t *api.TopicInfo) bool { return t.Name == api.GroupsTopic })
	slices.SortFunc(m.Topics, func(a, b *api.TopicInfo) int { return cmp.Compare(a.Name, b.Name) })
	return m, nil
}

func (r *run) selects(topic string) bool {
	return len(r.Topics) == 0 || slices.Contains(r.Topics, topic)
}

// checkSelection refuses a run that names an unknown topic, or would remove a live topic from the backup.
func (r *run) checkSelection(m *api.MetadataResponse) error {
	held := r.folder.Complete.AllTopics()
	for _, name := range r.Topics {
		if !slices.ContainsFunc(m.Topics, func(t *api.TopicInfo) bool { return t.Name == name }) &&
			!slices.ContainsFunc(held, func(t backupdir.Topic) bool { return t.Name == name }) {
			return fmt.Errorf("there is no topic %q to back up; see 'reprise topic list'", name)
		}
	}
	for _, t := range m.Topics {
		if r.folder.Complete.Topic(t.Name) != nil && !r.selects(t.Name) {
			return fmt.Errorf("the backup has topic %q, and would lose it; name it with --topic too, or use another folder", t.Name)
		}
	}
	return nil
}

// planTopics returns a manifest of the selected topics, with the records that earlier has of them.
func (r *run) planTopics(metadata *api.MetadataResponse, earlier *backupdir.Manifest) *backupdir.Manifest {
	m := &backupdir.Manifest{Cluster: earlier.Cluster, Time: time.Now().UTC().Truncate(time.Second), Settings: map[string]string{}}
	for _, s := range metadata.Settings {
		// The size belongs to the machines, and a restore may have others.
		if s.Node == 0 && s.Name != string(meta.ClusterSize) {
			m.Settings[s.Name] = s.Value
		}
	}
	for _, info := range metadata.Topics {
		if !r.selects(info.Name) {
			continue
		}
		t := newTopic(info)
		if old := earlier.Topic(t.Name); old != nil && old.ID == t.ID {
			t.Copy = old.Copy
			copy(t.Partitions, old.Partitions)
			dropTails(&t)
			dropRecovered(&t, old)
		}
		m.Topics = append(m.Topics, t)
	}
	return m
}

// dropRecovered empties the partitions that were recovered since an old copy, because their offsets may
// have other records now.
func dropRecovered(t, old *backupdir.Topic) {
	for n := range t.Partitions {
		if t.Recoveries[n] != old.Recoveries[n] {
			t.Partitions[n], t.Copy = backupdir.Partition{}, rand.Text()
		}
	}
}

func newTopic(info *api.TopicInfo) backupdir.Topic {
	t := backupdir.Topic{
		Name: info.Name, ID: api.TopicID(info.Id), Copy: rand.Text(), Configs: map[string]string{},
		Partitions: make([]backupdir.Partition, len(info.Partitions)), Recoveries: map[int]uint64{},
	}
	for _, c := range info.Configs {
		if c.FromCluster {
			t.Inherited = append(t.Inherited, c.Name)
		}
		if !c.IsDefault || c.FromCluster {
			t.Configs[c.Name] = c.Value
		}
	}
	if limit, lifted := backupdir.IntendedLimit(t.Configs["retention.bytes"]); lifted {
		t.Configs["retention.bytes"] = limit
	}
	for n, p := range info.Partitions {
		if p.RecoveryTerm > 0 {
			t.Recoveries[n] = p.RecoveryTerm
		}
	}
	// Throttles belong to a reassignment in this cluster.
	delete(t.Configs, "leader.replication.throttled.replicas")
	delete(t.Configs, "follower.replication.throttled.replicas")
	t.Replicas, t.Spare = intendedReplicas(info, t.Configs), slices.ContainsFunc(info.Partitions, (*api.PartitionInfo).GetSpare)
	return t
}

// intendedReplicas returns the replication factor that a topic has once its moves and recoveries are over.
func intendedReplicas(info *api.TopicInfo, configs map[string]string) (count int32) {
	if factor, _ := strconv.Atoi(configs["replication.factor"]); factor > 0 {
		return int32(factor)
	}
	for _, p := range info.Partitions {
		staying := slices.DeleteFunc(slices.Clone(p.Replicas), (*api.ReplicaInfo).GetRemoving)
		count = max(count, int32(len(staying))+p.LostReplicas)
	}
	return count
}

// group has a group's offsets as the cluster reports them.
type group struct {
	name    string
	share   bool
	offsets []*position
}

// position is how far a group is in a partition.
type position struct {
	topic api.TopicID
	saved backupdir.Offset
	// The rest is for a share. lags: it has unfinished records. unknown: not even its start offset was read.
	lags, unknown bool
	// failure says why its progress beyond the start offset was not read, or is nil.
	failure error
}

func positionsOf(offsets []*api.GroupOffset) (list []*position) {
	for _, o := range offsets {
		p := o.GetPartition()
		list = append(list, &position{
			topic: api.TopicID(p.GetTopicId()), lags: o.Lag > 0, unknown: o.Unavailable,
			saved: backupdir.Offset{Topic: p.GetTopic(), Partition: p.GetPartition(), Offset: api.Offset(o.Offset), Metadata: o.Metadata},
		})
	}
	return list
}

func (o *position) partition() client.TopicPartition {
	return client.TopicPartition{Topic: o.saved.Topic, ID: o.topic, Partition: api.Partition(o.saved.Partition)}
}

// topicIn returns the position's topic, or nil if m lacks the partition.
func (o *position) topicIn(m *backupdir.Manifest) *backupdir.Topic {
	if t := m.Topic(o.saved.Topic); t != nil && t.ID == o.topic && int(o.saved.Partition) < len(t.Partitions) {
		return t
	}
	return nil
}

func (r *run) readGroups(ctx context.Context, shard int32) ([]*group, error) {
	return r.readGroupsOf(ctx, shard, false, func(ctx context.Context, g *group) error {
		// FetchOffsets would wait for the transactions that have staged offsets.
		d, err := r.cluster.DescribeGroup(ctx, g.name)
		if g.offsets = positionsOf(d.GetOffsets()); errors.Is(err, client.ErrUnknownGroup) {
			return nil
		}
		return err
	})
}

// readGroupsOf reads either the share groups or the consumer groups of a shard.
func (r *run) readGroupsOf(ctx context.Context, shard int32, share bool, read func(context.Context, *group) error) ([]*group, error) {
	list, err := r.cluster.ListShardGroups(ctx, shard)
	if err != nil {
		return nil, err
	}
	var groups []*group
	for _, g := range list {
		if g.Mode.GetShare() == share {
			groups = append(groups, &group{name: g.Group, share: share})
		}
	}
	return groups, each(ctx, max(1, askers/len(r.shardErrors)), groups, read)
}

// groupsOf returns the offsets of a backup as its cluster has reported them.
func groupsOf(m *backupdir.Manifest) (groups []*group) {
	for _, saved := range m.Groups {
		g := &group{name: saved.Name, share: saved.Share}
		for _, o := range saved.Offsets {
			g.offsets = append(g.offsets, &position{topic: m.Topic(o.Topic).ID, saved: o})
		}
		groups = append(groups, g)
	}
	return groups
}

// clampGroups returns the offsets that are committed in the partitions of m, lowered to their ends.
func clampGroups(groups []*group, m *backupdir.Manifest) (list []backupdir.Group) {
	for _, g := range groups {
		var offsets []backupdir.Offset
		for _, o := range g.offsets {
			if t := o.topicIn(m); t != nil && o.saved.Offset >= 0 {
				offsets = append(offsets, o.saved.Below(t.Partitions[o.saved.Partition].End))
			}
		}
		if len(offsets) > 0 {
			list = append(list, backupdir.Group{Name: g.name, Share: g.share, Offsets: offsets})
		}
	}
	slices.SortStableFunc(list, func(a, b backupdir.Group) int { return cmp.Compare(a.Name, b.Name) })
	// A consumer group may have taken the name of a share group during the run. No cluster can restore both.
	return slices.CompactFunc(list, func(a, b backupdir.Group) bool { return a.Name == b.Name })
}
