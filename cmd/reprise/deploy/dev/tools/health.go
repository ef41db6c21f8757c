package main

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the scripts that health checks call.

// apiVersions is kafka-broker-api-versions.sh. Like that script, it succeeds even if a broker cannot be reached
// at its advertised address, which may be valid only outside the container.
func apiVersions(ctx context.Context, c *call) error {
	if err := c.parse(""); err != nil {
		return err
	}
	if _, err := c.connect(ctx); err != nil {
		return err
	}
	m, err := c.brokers(ctx)
	if err != nil {
		return err
	}
	for _, broker := range m.Brokers {
		rack := "null"
		if broker.Rack != nil {
			rack = *broker.Rack
		}
		fmt.Fprintf(c.out, "%s (id: %d rack: %s) -> ", net.JoinHostPort(broker.Host, fmt.Sprint(broker.Port)), broker.NodeID, rack)
		q := kmsg.NewPtrApiVersionsRequest()
		q.ClientSoftwareName = "reprise"
		q.ClientSoftwareVersion = "1"
		answer, err := q.RequestWith(ctx, c.client.Broker(int(broker.NodeID)))
		if err != nil {
			fmt.Fprintf(c.out, "ERROR: %v\n", err)
			continue
		}
		var lines []string
		for _, key := range answer.ApiKeys {
			lines = append(lines, fmt.Sprintf("\t%s(%d): %d to %d", kmsg.NameForKey(key.ApiKey), key.ApiKey, key.MinVersion, key.MaxVersion))
		}
		fmt.Fprintf(c.out, "(\n%s\n)\n", strings.Join(lines, ",\n"))
	}
	return nil
}

// cluster is kafka-cluster.sh.
func cluster(ctx context.Context, c *call) error {
	if err := c.parse("cluster-id"); err != nil {
		return err
	}
	if _, err := c.connect(ctx); err != nil {
		return err
	}
	m, err := c.brokers(ctx)
	if err == nil {
		fmt.Fprintln(c.out, "Cluster ID:", *m.ClusterID)
	}
	return err
}

// metadataQuorum is kafka-metadata-quorum.sh.
func metadataQuorum(ctx context.Context, c *call) error {
	status := c.Bool("status", false, "show the state of the quorum")
	if err := c.parse("describe"); err != nil {
		return err
	}
	if !*status {
		return usagef("describe needs --status")
	}
	if _, err := c.connect(ctx); err != nil {
		return err
	}
	m, err := c.brokers(ctx)
	if err != nil {
		return err
	}
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	answer, err := q.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, topic := range answer.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
			fmt.Fprintf(c.out, "ClusterId:              %s\nLeaderId:               %d\nLeaderEpoch:            %d\nHighWatermark:          %d\n",
				*m.ClusterID, p.LeaderID, p.LeaderEpoch, p.HighWatermark)
		}
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// brokers returns the metadata without topics. It has a cluster id.
func (c *call) brokers(ctx context.Context) (*kmsg.MetadataResponse, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	m, err := q.RequestWith(ctx, c.client)
	if err == nil && m.ClusterID == nil {
		m.ClusterID = new("")
	}
	return m, err
}
