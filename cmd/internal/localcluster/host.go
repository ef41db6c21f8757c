package localcluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// subnet is reserved for documentation and tests.
const subnet = "192.0.2."

// Host is a network namespace with one interface, eth0. That of a hub is a bridge, to which the other hosts
// are linked. The zero Host is the namespace of this process.
type Host struct {
	IP        string
	namespace *os.File
	// port is the interface of the hub that leads to this host.
	hub  *Host
	port string
}

// NewHub returns a hub in a new namespace.
func NewHub() (*Host, error) {
	h := &Host{IP: subnet + "254"}
	return h, h.create(func() error { return h.run("ip link add eth0 address 02:00:00:00:00:01 type bridge") })
}

// Attach returns a new host that is linked to the hub h. Each needs another number, from 1 to 253.
func (h *Host) Attach(number int) (*Host, error) {
	added := &Host{IP: fmt.Sprint(subnet, number), hub: h, port: fmt.Sprint("port", number)}
	return added, added.create(func() error {
		return h.run(fmt.Sprintf("ip link add %s up master eth0 type veth peer name eth0 netns /proc/%d/fd/%d", added.port, os.Getpid(), added.namespace.Fd()))
	})
}

func (h *Host) create(addInterface func() error) (err error) {
	if h.namespace, err = newNamespace(); err != nil {
		return err
	}
	if err = addInterface(); err == nil {
		err = h.run("ip link set lo up", "ip address add "+h.IP+"/24 dev eth0", "ip link set eth0 up")
	}
	if err != nil {
		h.Close()
	}
	return err
}

// Close lets the namespace end with its last process.
func (h *Host) Close() { _ = h.namespace.Close() }

// Do calls a function. The sockets and processes that it creates on the calling goroutine belong to the host.
func (h *Host) Do(do func() error) error {
	if h.namespace == nil {
		return do()
	}
	return inNamespace(h.namespace, do)
}

func (h *Host) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.Do(func() error {
		conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Limit gives the host's link a rate in both directions.
func (h *Host) Limit(kbits int) error {
	burstKB := max(kbits/1000, min(kbits/50, 128), 4)
	tbf := fmt.Sprintf(" root tbf rate %dkbit burst %dkb latency 20ms", kbits, burstKB)
	return cmp.Or(h.hub.run("tc qdisc replace dev "+h.port+tbf), h.run("tc qdisc replace dev eth0"+tbf))
}

// Unlimit undoes Limit.
func (h *Host) Unlimit() error {
	return cmp.Or(h.hub.run("tc qdisc delete dev "+h.port+" root"), h.run("tc qdisc delete dev eth0 root"))
}

// cut sends the packets for another host to a hardware address that nobody has. Unlike a missing route, that
// gives the sender no error.
func (h *Host) cut(to *Host) error {
	return h.run("ip neighbour replace " + to.IP + " dev eth0 lladdr 02:00:00:00:00:00")
}

func (h *Host) heal(to *Host) error {
	return h.run("ip neighbour flush to " + to.IP + " nud permanent")
}

// lose drops a share of the arriving packets. It uses nftables, because many kernels of containers lack netem.
func (h *Host) lose(percent int) error {
	return h.run(fmt.Sprintf("nft add table loss; add chain loss in { type filter hook input priority 0; }; add rule loss in numgen random mod 100 < %d drop", percent))
}

func (h *Host) stopLosing() error { return h.run("nft delete table loss") }

func (h *Host) run(lines ...string) error {
	for _, line := range lines {
		words := strings.Fields(line)
		if _, err := h.output(exec.Command(words[0], words[1:]...)); err != nil {
			return err
		}
	}
	return nil
}

// output runs a command outside the terminal's process group, so that Ctrl-C leaves no fault half done.
func (h *Host) output(c *exec.Cmd) ([]byte, error) {
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	if err := h.Do(func() error { return launch.StartInGroup(c, 0) }); err != nil {
		return nil, err
	}
	if err := c.Wait(); err != nil {
		reason, _, _ := strings.Cut(errs.String(), "\n")
		return nil, fmt.Errorf("%v: %w: %s", c, err, reason)
	}
	return out.Bytes(), nil
}
