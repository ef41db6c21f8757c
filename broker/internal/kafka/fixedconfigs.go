package kafka

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// fixed describes the broker configs that consoles and tools read, and that no request can change.
func (b brokerConfigs) fixed() (list []describedConfig) {
	add := func(name, value string, typ meta.ConfigType, source kmsg.ConfigSource, note string) {
		c := describedBy([]synonym{{Name: name, Value: &value, Source: source}}, typ, note)
		c.ReadOnly = true
		list = append(list, c)
	}
	const static, builtIn = kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig
	add("broker.id", fmt.Sprint(b.brokerID(b.NodeId)), meta.IntConfig, static, "the id of the node")
	add("node.id", fmt.Sprint(b.brokerID(b.NodeId)), meta.IntConfig, static, "the id of the node")
	add("offset.metadata.max.bytes", fmt.Sprint(consumergroup.MaxMetadata), meta.IntConfig, builtIn, "the longest metadata of a committed offset")
	add("auto.leader.rebalance.enable", "true", meta.BooleanConfig, builtIn, "a preferred replica leads again soon after it has caught up")
	add("delete.topic.enable", "true", meta.BooleanConfig, builtIn, "topics can be deleted")
	add("log.dirs", logDir, meta.StringConfig, static, "stands for the node's data folder")
	add("process.roles", "broker,controller", meta.ListConfig, static, "every node takes admin requests")
	add("socket.request.max.bytes", fmt.Sprint(MaxProduceBytes), meta.IntConfig, builtIn, "the largest produce")
	add("fetch.max.bytes", fmt.Sprint(maxFetchBytes), meta.IntConfig, builtIn, "the records in the answer to a fetch, apart from one larger batch")
	add("max.request.partition.size.limit", fmt.Sprint(maxPagePartitions), meta.IntConfig, builtIn, "the partitions in an answer to DescribeTopicPartitions")
	add("remote.log.storage.system.enable", "false", meta.BooleanConfig, builtIn, "there is no tiered storage")
	add("sasl.enabled.mechanisms", strings.Join(b.conn.cfg.Mechanisms, ","), meta.ListConfig, static, "what this connection may use")
	release, protocols := "4.2", "classic,consumer,share"
	if api.Level(b.Level) < api.ShareLevel {
		release, protocols = "4.0", "classic,consumer"
	}
	add("inter.broker.protocol.version", release, meta.StringConfig, builtIn, "for consoles: the closest release of Kafka")
	add("group.coordinator.rebalance.protocols", protocols, meta.ListConfig, builtIn, "the kinds of groups")
	for _, n := range b.Nodes {
		if n.GetId() == b.NodeId {
			add("advertised.listeners", b.conn.securityProtocol()+"://"+n.GetAddress(), meta.ListConfig, static, "the listener of this connection")
		}
		if n.GetId() == b.NodeId && n.GetRack() != "" {
			add("broker.rack", n.GetRack(), meta.StringConfig, static, "the flag --rack")
		}
	}
	return list
}

// securityProtocol is also the name of the listener, as is usual in Kafka.
func (c *Conn) securityProtocol() string {
	transport := "PLAINTEXT"
	if c.cfg.TLS {
		transport = "SSL"
	}
	if c.login.mechanism != "" {
		return "SASL_" + transport
	}
	return transport
}
