package cluster

import (
	"context"
	"net"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

// Hardware describes the network and the disks of a cluster. The zero value is plain loopback and the machine's disk.
// At most one field is set.
type Hardware struct {
	// TLS asks for mutual TLS, with clients and for replication.
	TLS bool
	// Delay is added to each direction between two nodes.
	Delay time.Duration
	// Disk gives each node an emulated disk of this speed; see Cluster.LimitDisks.
	Disk faultydisk.Speed
}

// proxies has the delaying proxy in front of each node, by the node's address. Nodes advertise their
// proxies, so that their peers use them.
type proxies map[string]net.Listener

func (h Hardware) startProxies(addresses []string) (proxies, error) {
	if h.Delay == 0 {
		return nil, nil
	}
	ps := make(proxies)
	for _, address := range addresses {
		p, err := machine.Delay(address, h.Delay)
		if err != nil {
			ps.close()
			return nil, err
		}
		ps[address] = p
	}
	return ps, nil
}

func (ps proxies) advertised(address string) string {
	if p, ok := ps[address]; ok {
		return p.Addr().String()
	}
	return address
}

// dialDirectly connects a client to the node behind an advertised address.
func (ps proxies) dialDirectly(ctx context.Context, network, address string) (net.Conn, error) {
	for node := range ps {
		if ps.advertised(node) == address {
			address = node
		}
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (ps proxies) close() {
	for _, p := range ps {
		p.Close()
	}
}
