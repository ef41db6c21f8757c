package main

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// fragileTopics lists the topics with a partition that has no majority without one of its nodes.
func fragileTopics(m *api.MetadataResponse) (names []string) {
	for _, t := range m.Topics {
		if slices.ContainsFunc(t.Partitions, func(p *api.PartitionInfo) bool { return countVoters(p) < 3 }) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}

func countVoters(p *api.PartitionInfo) int {
	return len(slices.DeleteFunc(slices.Clone(p.GetReplicas()), (*api.ReplicaInfo).GetAdding))
}

func fragileRemedy(topic string) string {
	return fmt.Sprintf("with 3 nodes or more, run 'reprise topic config %s --set replication.factor=3'", topic)
}

// warnOfTwo warns if a command has left partitions with two replicas, because users of Kafka expect those to
// survive a node. Nobody expects that of one.
func (c *connection) warnOfTwo(topic string, replicas int) {
	if replicas == 2 {
		fmt.Fprintf(c.says(), "warning: a partition with 2 replicas is offline while either node is stopped, because its majority is both; %s\n", fragileRemedy(topic))
	}
}

// warnOfGivenUpReplicas warns of the topics that have stopped waiting for a replica, as they do when a removal
// lowers the cluster's size. Nothing else would tell the operator, because their status turns healthy.
func (c *connection) warnOfGivenUpReplicas(before, after *api.MetadataResponse) {
	awaited := make(map[uint64]int)
	for _, t := range before.Topics {
		if slices.ContainsFunc(t.Partitions, func(p *api.PartitionInfo) bool { return p.LostReplicas > 0 }) {
			awaited[t.Id] = intendedReplicas(t)
		}
	}
	var names []string
	for _, t := range after.Topics {
		if intendedReplicas(t) < awaited[t.Id] {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	fmt.Fprintf(c.says(), "warning: the cluster's size has gone down, so these topics no longer wait for a missing replica: %s; "+
		"when a further node has joined, raise the replication.factor of each with 'reprise topic config'\n", firstOf(names))
}

// intendedReplicas returns how many replicas each partition of a topic has at least, once the missing ones are there.
func intendedReplicas(t *api.TopicInfo) int {
	least := math.MaxInt
	for _, p := range t.Partitions {
		staying := slices.DeleteFunc(slices.Clone(p.Replicas), (*api.ReplicaInfo).GetRemoving)
		least = min(least, len(staying)+int(p.LostReplicas))
	}
	return least
}
