package localcluster

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

func TestNetworkFaultsHitTheirLinksOnly(t *testing.T) {
	// Host 0 is the hub. Node 1 is the target.
	for name, want := range map[string]string{
		"cut": "0>1 1>0 1>2 1>3 2>1 3>1", "cut-peers": "1>2 1>3 2>1 3>1", "cut-link": "1>3 3>1", "cut-one-way": "2>1 3>1",
		"loss": "0>1 2>1 3>1", "slow-link": "0>1 1>0 1>2 1>3 2>1 3>1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &Cluster{nodes: []*node{{id: 1}, {id: 2}, {id: 3}}}
			defer c.Close()
			if c.has("namespaces", c.useNamespaces()) {
				c.addNetworkFaults()
			}
			if c.lacks != nil {
				t.Skip(c.lacks)
			}
			f := c.plan.Faults[slices.IndexFunc(c.plan.Faults, func(f faults.Fault) bool { return f.Name == name })]
			target := faults.Target{Node: verify.Broker{ID: 1}, Others: []verify.Broker{{ID: 3}, {ID: 2}}, Seed: 2}
			must(t, f.Do(t.Context(), target))
			awaitLossyLinks(t, c, want)
			must(t, f.Undo(t.Context(), target))
			awaitLossyLinks(t, c, "")
		})
	}
}

// awaitLossyLinks tries again, because a busy machine delays packets.
func awaitLossyLinks(t *testing.T, c *Cluster, want string) {
	hosts := []*Host{c.hub, c.nodes[0].Host, c.nodes[1].Host, c.nodes[2].Host}
	var lossy []string
	for range 50 {
		lossy = nil
		for i, from := range hosts {
			for j, to := range hosts {
				if i != j && !carriesBurst(t, from, to) {
					lossy = append(lossy, fmt.Sprint(i, ">", j))
				}
			}
		}
		if strings.Join(lossy, " ") == want {
			return
		}
	}
	t.Fatalf("the links %v lose packets, want [%s]", lossy, want)
}

func carriesBurst(t *testing.T, from, to *Host) bool {
	const packets = 50
	var in net.PacketConn
	must(t, to.Do(func() (err error) { in, err = net.ListenPacket("udp", to.IP+":0"); return err }))
	defer in.Close()
	out, err := from.dial(t.Context(), "udp", in.LocalAddr().String())
	must(t, err)
	defer out.Close()
	packet := make([]byte, 1000)
	for range packets {
		_, err = out.Write(packet)
		must(t, err)
	}
	must(t, in.SetDeadline(time.Now().Add(50*time.Millisecond)))
	for range packets {
		_, _, err = in.ReadFrom(packet)
	}
	return err == nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
