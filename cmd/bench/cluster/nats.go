package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprise-mq/reprise/cmd/bench/machine"
)

// StartNATS starts a JetStream cluster in an empty folder. binary is the path of nats-server.
func StartNATS(ctx context.Context, binary, folder string) (*Cluster, error) {
	addresses, err := freeAddresses(2 * Size)
	if err != nil {
		return nil, err
	}
	servers, routes := addresses[:Size], addresses[Size:]
	c := &Cluster{Folder: folder, addresses: servers, system: natsSystem{}}
	for i, address := range servers {
		name := fmt.Sprint(i) // natsTopic.Leader parses the name as the node's index
		data := filepath.Join(folder, name)
		host, port, _ := strings.Cut(address, ":")
		c.Nodes = append(c.Nodes, machine.NewProcess(data+".log", binary,
			"--name", name, "--addr", host, "--port", port, "--jetstream", "--store_dir", data,
			"--cluster_name", "bench", "--cluster", "nats://"+routes[i], "--routes", "nats://"+strings.Join(routes, ",nats://")))
	}
	return c.launch(ctx)
}
