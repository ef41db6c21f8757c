package main

import (
	"fmt"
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
