package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/bench/internal/loop"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// StartReprise starts a cluster of the given binary.
func StartReprise(ctx context.Context, binary string, setup Setup) (*Cluster, error) {
	id, err := setup.identity()
	if err != nil {
		return nil, err
	}
	help, err := exec.CommandContext(ctx, binary, "serve", "--help").Output()
	if err != nil {
		return nil, fmt.Errorf("%s serve --help: %w", binary, err)
	}
	addresses, err := freeAddresses(3 * Size)
	if err != nil {
		return nil, err
	}
	c, err := newCluster(setup, addresses[:Size])
	if err != nil {
		return nil, err
	}
	c.system = repriseSystem{id}
	c.syncs = true
	for i, address := range c.addresses {
		role := "--init"
		if i > 0 {
			role = "--join=" + c.proxies.advertised(addresses[0])
		}
		args := launch.ServeArgs(c.dataOf(i), address, "--advertise", c.proxies.advertised(address), role)
		command := slices.Concat([]string{binary}, args, id.repriseFlags())
		if bytes.Contains(help, []byte("--pprof")) { // older releases lack it
			node := loop.Node{Monitor: addresses[Size+i], Pprof: addresses[2*Size+i]}
			c.Loops, command = append(c.Loops, node), append(command, "--monitor", node.Monitor, "--pprof", node.Pprof)
		}
		c.Nodes = append(c.Nodes, machine.NewProcess(c.fileOf(i, ".log"), command...))
	}
	return c.launch(ctx)
}

// StartRepriseAsKafka is StartReprise with Kafka's client and its settings.
func StartRepriseAsKafka(ctx context.Context, binary string, setup Setup) (*Cluster, error) {
	c, err := StartReprise(ctx, binary, setup)
	if err == nil {
		c.system = kafkaSystem{c.system.(repriseSystem).config, c.proxies}
	}
	return c, err
}

type repriseSystem struct{ identity }

func (s repriseSystem) ready(ctx context.Context, addresses []string) error {
	c, err := client.New(client.Config{Bootstrap: addresses, Credentials: s.credentials})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	for _, address := range addresses {
		if _, err := c.DescribeNode(ctx, address); err != nil {
			return err
		}
	}
	m, err := c.Metadata(ctx)
	if err != nil {
		return err
	}
	if len(m.Nodes) < Size || slices.ContainsFunc(m.Nodes, func(n *api.NodeInfo) bool { return !n.MetaVoter }) {
		return errNodeMissing
	}
	return nil
}

func (s repriseSystem) createTopic(ctx context.Context, addresses []string, name string, options TopicOptions) (Topic, error) {
	c, err := client.New(client.Config{Bootstrap: addresses, Credentials: s.credentials})
	if err != nil {
		return nil, err
	}
	if err := c.CreateTopic(ctx, name, client.TopicOptions{Partitions: options.Partitions, Replicas: Size}); err != nil {
		return nil, errors.Join(err, c.Close(ctx))
	}
	return &repriseTopic{client: c, name: name, addresses: addresses, window: options.window()}, nil
}

type repriseTopic struct {
	client    *client.Client
	name      string
	addresses []string
	window    int
}

func (t *repriseTopic) Produce(ctx context.Context, partition int32, value []byte) error {
	_, err := t.client.Produce(ctx, t.name, partition, client.Record{Value: value})
	return err
}

func (t *repriseTopic) Stream(ctx context.Context, records Records) error {
	send := func(partition int32, value []byte) (*client.Produced, error) {
		return t.client.ProduceAsync(ctx, client.Idempotent, t.name, partition, client.Record{Value: value}), nil
	}
	return pipeline(records, t.window, send, func(p *client.Produced) error {
		_, err := p.Wait(ctx)
		return err
	})
}

func (t *repriseTopic) Consume(ctx context.Context, visit func([]byte) bool) error {
	for r, err := range t.client.Read(ctx, t.name, client.ReadOptions{}) {
		if err != nil || !visit(r.Value) {
			return err
		}
	}
	return ctx.Err()
}

func (t *repriseTopic) Leader(ctx context.Context) (int, error) {
	m, err := t.client.Metadata(ctx, t.name)
	if err != nil {
		return 0, err
	}
	for _, node := range m.Nodes {
		if node.Id == m.Topics[0].Partitions[0].Leader {
			return slices.Index(t.addresses, node.Address), nil
		}
	}
	return 0, errNoLeader
}

func (t *repriseTopic) Delete(ctx context.Context) error {
	return errors.Join(t.client.DeleteTopic(ctx, t.name), t.client.Close(ctx))
}
