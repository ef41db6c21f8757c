package restore

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// Configs that depend on the number of replicas.
const (
	factorConfig = "replication.factor"
	inSyncConfig = "min.insync.replicas"
)

const sizeConfig = "retention.bytes"

// topic is a topic of the backup, and what the cluster has of it.
type topic struct {
	backupdir.Topic
	// replicas is the replication factor for this cluster.
	replicas int32
	// existing is nil until the cluster has a topic of this name.
	existing *api.TopicInfo
	// logs has the latest answer of each partition, or nil.
	logs []*api.RestoreRecordsResponse
	// unfinished: this run or an interrupted one has marked the topic; see markUnfinished.
	unfinished bool
}

// request returns a request for a partition, with an empty range.
func (t *topic) request(number int) *api.RestoreRecordsRequest {
	source := fnv.New64a()
	source.Write([]byte(t.Copy))
	return &api.RestoreRecordsRequest{
		Topic: &api.TopicRef{Name: t.Name, Id: t.existing.GetId()}, Partition: int32(number),
		Source: source.Sum64(), LogStart: int64(t.Partitions[number].Start),
	}
}

// planTopics sets r.topics, and returns an error if one of them cannot be restored.
func (r *run) planTopics(ctx context.Context, selected []backupdir.Topic, cluster *api.MetadataResponse) error {
	leaves := func(n *api.NodeInfo) bool { return n.Removing || n.Draining }
	nodes := int32(len(slices.DeleteFunc(slices.Clone(cluster.Nodes), leaves)))
	if r.Replicas > nodes {
		return fmt.Errorf("%d replicas need as many nodes, and the cluster has %d", r.Replicas, nodes)
	}
	for _, t := range selected {
		t.Name = cmp.Or(r.As, t.Name)
		t.Spare = t.Spare && r.Replicas == 0 && api.Level(cluster.Level) >= api.SettingsLevel
		r.topics = append(r.topics, &topic{
			Topic: t, replicas: cmp.Or(r.Replicas, min(t.Replicas, nodes)), logs: make([]*api.RestoreRecordsResponse, len(t.Partitions)),
		})
		r.sum.Topics++
		r.sum.Partitions += len(t.Partitions)
	}
	for _, info := range cluster.Topics {
		if t := r.find(info.Name); t != nil {
			t.existing = info
		}
	}
	if err := r.checkNodes(cluster); err != nil {
		return err
	}
	var conflicts []error
	for _, t := range r.topics {
		if err := r.askLogs(ctx, t); err != nil {
			return err
		}
		if err := r.checkTopic(t, cluster.ClusterId); err != nil {
			conflicts = append(conflicts, err)
		}
	}
	return joinFirst(conflicts)
}

// checkNodes returns an error if a topic would be created with fewer replicas only because nodes have yet to join.
func (r *run) checkNodes(cluster *api.MetadataResponse) error {
	missing, size := meta.MissingNodesIn(cluster)
	if missing == 0 || r.Replicas != 0 {
		return nil
	}
	for _, t := range r.topics {
		if t.existing == nil && t.replicas < t.Replicas {
			return fmt.Errorf("%d of the cluster's %d nodes are missing, so topic %q would get %d of its %d replicas; "+
				"wait until the nodes have joined, lower the setting cluster.size, or give --replicas", missing, size, t.Name, t.replicas, t.Replicas)
		}
	}
	return nil
}

// checkTopic returns an error if a topic cannot be restored, and reports what will be left out of it.
func (r *run) checkTopic(t *topic, cluster string) error {
	const advice = "with --topic, a restore fills its empty partitions, and with --as it writes the backup under another name"
	switch what := t.conflict(); {
	case what == "":
	case len(r.Topics) > 0 && t.canFill() && t.keepsLayout():
		for number := range t.logs {
			if t.occupied(number) {
				r.lacks(t.Name, "topic %q partition %d has other records, and was left as it is; --as restores the topic under another name", t.Name, number)
			}
		}
	case cluster == r.backup.Cluster && api.TopicID(t.existing.Id) == t.ID:
		return fmt.Errorf("the backup was taken from this cluster, which still has topic %q; check --bootstrap; %s", t.Name, advice)
	default:
		return fmt.Errorf("topic %q exists, and %s; %s", t.Name, what, advice)
	}
	return r.checkSize(t)
}

// keepsLayout reports whether the existing topic has the backup's partitions, or is in use and has grown
// since. Filling any other would change the partitions of its keys, or leave it without its configs.
func (t *topic) keepsLayout() bool {
	more := len(t.existing.Partitions) - len(t.Partitions)
	return more == 0 || more > 0 && t.hasRecords()
}

// checkSize lifts the size limit of a table whose copy exceeds it, because retention would delete live keys.
func (r *run) checkSize(t *topic) error {
	limit, limited := t.RetentionBytes()
	policy := t.Configs["cleanup.policy"]
	if !limited || !strings.Contains(policy, "compact") || !strings.Contains(policy, "delete") ||
		!slices.ContainsFunc(t.Partitions, func(p backupdir.Partition) bool { return p.Bytes() > limit }) {
		return nil
	}
	if t.hasRecords() && slices.ContainsFunc(t.existing.Configs, limitsSize) {
		if t.complete() {
			return nil
		}
		return fmt.Errorf("the copy of topic %q exceeds its %s, so it would lose keys; first lift the limit by setting it to %s", t.Name, sizeConfig, backupdir.LiftLimit(limit))
	}
	t.Configs = maps.Clone(t.Configs)
	t.Configs[sizeConfig] = backupdir.LiftLimit(limit)
	r.lacks(t.Name, "topic %q lacks its %s=%d, because its copy is larger and would lose keys; set it once compaction has shrunk each partition below that", t.Name, sizeConfig, limit)
	return nil
}

func limitsSize(c *api.TopicConfig) bool {
	_, lifted := backupdir.IntendedLimit(c.Value)
	return c.Name == sizeConfig && c.Value != "-1" && !lifted
}

// find returns the selected topic of a name, or nil.
func (r *run) find(name string) *topic {
	i, ok := slices.BinarySearchFunc(r.topics, name, func(t *topic, name string) int { return cmp.Compare(t.Name, name) })
	if !ok {
		return nil
	}
	return r.topics[i]
}

// askLogs finds out how far the existing partitions of a topic are restored.
func (r *run) askLogs(ctx context.Context, t *topic) (err error) {
	count := min(len(t.logs), len(t.existing.GetPartitions()))
	var asked []answer
	for number := range count {
		for len(asked) < min(count, number+maxRequests) {
			asked = append(asked, r.client.RestoreRecords(ctx, t.request(len(asked))))
		}
		if t.logs[number], err = asked[number](); err != nil {
			return err
		}
	}
	return nil
}

// conflict says why the existing topic cannot take the backup, or returns "". Records that were produced
// after a complete restore are no conflict, because nothing is left to write.
func (t *topic) conflict() string {
	if have := len(t.existing.GetPartitions()); have > len(t.Partitions) {
		return fmt.Sprintf("has %d partitions instead of %d", have, len(t.Partitions))
	}
	if t.complete() {
		return ""
	}
	for number, log := range t.logs {
		if log.GetLogEnd() > min(log.GetRestoredEnd(), int64(t.Partitions[number].End)) {
			return fmt.Sprintf("partition %d has had records that are not from this backup", number)
		}
	}
	return ""
}

func (t *topic) complete() bool {
	return slices.EqualFunc(t.logs, t.Partitions, func(log *api.RestoreRecordsResponse, p backupdir.Partition) bool {
		return log != nil && log.RestoredEnd == int64(p.End)
	})
}

// occupied reports whether other records keep a partition from getting those of the backup.
func (t *topic) occupied(number int) bool {
	log, end := t.logs[number], int64(t.Partitions[number].End)
	return log.GetRestoredEnd() != end && log.GetLogEnd() > min(log.GetRestoredEnd(), end)
}

func (t *topic) canFill() bool {
	for number, p := range t.Partitions {
		if p.End > 0 && !t.occupied(number) {
			return true
		}
	}
	return false
}

func (t *topic) hasRecords() bool {
	return slices.ContainsFunc(t.logs, func(log *api.RestoreRecordsResponse) bool { return log.GetLogEnd() > 0 })
}

// prepareTopics gives the cluster all topics and partitions.
func (r *run) prepareTopics(ctx context.Context) error {
	for _, t := range r.topics {
		prepare := r.adopt
		if t.existing == nil {
			prepare = r.create
		}
		if err := prepare(ctx, t); err != nil {
			return err
		}
		if err := r.markUnfinished(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) create(ctx context.Context, t *topic) error {
	options := client.TopicOptions{Partitions: int32(len(t.Partitions)), Replicas: t.replicas, Configs: r.fitConfigs(t)}
	if t.Spare && t.replicas == 3 {
		options.Replicas, options.Spare = 2, true
	}
	if err := r.client.CreateTopic(ctx, t.Name, options); err != nil {
		return err
	}
	created, err := r.client.Metadata(ctx, t.Name)
	if err == nil {
		t.existing = created.Topics[0]
	}
	return err
}

// adopt completes an existing topic. A client may have created it with default configs, by asking for
// it, or an earlier run of the backup may have had fewer partitions.
func (r *run) adopt(ctx context.Context, t *topic) error {
	t.replicas = int32(len(slices.DeleteFunc(slices.Clone(t.existing.Partitions[0].Replicas), (*api.ReplicaInfo).GetRemoving)))
	if r.Replicas != 0 && r.Replicas != t.replicas {
		r.notef("topic %q exists, so --replicas does not apply; 'reprise topic config' changes its %s", t.Name, factorConfig)
	}
	if err := r.alignConfigs(ctx, t); err != nil || len(t.existing.Partitions) >= len(t.Partitions) {
		return err
	}
	return r.client.AddPartitions(ctx, t.Name, int32(len(t.Partitions)))
}

// alignConfigs gives an existing topic the backup's configs if it is empty. A topic with records keeps
// its own, because a shorter retention would delete them.
func (r *run) alignConfigs(ctx context.Context, t *topic) error {
	differing := r.fitConfigs(t)
	growing := slices.ContainsFunc(t.existing.Partitions, func(p *api.PartitionInfo) bool { return p.LostReplicas > 0 })
	if growing {
		delete(differing, factorConfig) // it would keep the topic at the replicas that it has now
	}
	for _, c := range t.existing.Configs {
		if growing && c.Name == factorConfig {
			continue
		}
		if value, ok := differing[c.Name]; ok && value == c.Value {
			delete(differing, c.Name)
		} else if !ok && !c.IsDefault {
			r.notef("topic %q keeps its %s, which the backup does not set", t.Name, c.Name)
		}
	}
	names := slices.Sorted(maps.Keys(differing))
	switch {
	case len(names) == 0:
		return nil
	case t.hasRecords(), len(t.existing.Partitions) > len(t.Partitions): // further partitions may have records
		r.notef("topic %q keeps its configs %q, which differ from the backup's", t.Name, names)
		return nil
	}
	r.notef("topic %q exists and is empty; it gets the backup's configs %q", t.Name, names)
	return r.client.AlterTopic(ctx, t.Name, client.TopicChange{Set: differing})
}

// fitConfigs returns the backup's configs for the topic's replicas in this cluster.
func (r *run) fitConfigs(t *topic) map[string]string {
	if t.replicas != t.Replicas && t.replicas != r.Replicas {
		r.notef("topic %q has replication factor %d in this cluster, and %d in the backup", t.Name, t.replicas, t.Replicas)
	}
	configs := r.ownConfigs(t)
	if configs[factorConfig] != "" {
		configs[factorConfig] = fmt.Sprint(t.replicas)
	}
	majority := int(t.replicas)/2 + 1
	if least, _ := strconv.Atoi(configs[inSyncConfig]); least > majority {
		r.notef("topic %q has %s=%d in this cluster, and %d in the backup", t.Name, inSyncConfig, majority, least)
		configs[inSyncConfig] = fmt.Sprint(majority)
	}
	return configs
}
