package embed_test

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/embed"
)

// Nothing answers at the advertised addresses, as in a container. The nodes still form a cluster, and elect leaders.
func TestAdvertisedAddressNeedNotBeReachable(t *testing.T) {
	c := embed.Run(t, embed.Config{Advertise: "kafka.invalid:29092", Topics: map[string]int32{"t": 3}})
	want := []string{"kafka.invalid:29092", "kafka.invalid:29093", "kafka.invalid:29094"}
	if !slices.Equal(c.Bootstrap(), want) {
		t.Errorf("the addresses are %v, want %v", c.Bootstrap(), want)
	}

	// Faults know the nodes by these addresses, too.
	old, err := c.Leader(t.Context(), "t", 0)
	if err != nil {
		t.Fatal(err)
	}
	old.Kill()
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Leader(t.Context(), "t", 0); err != nil || !slices.Equal(c.Bootstrap(), want) {
		t.Errorf("after a restart the addresses are %v, and the leader's error is %v", c.Bootstrap(), err)
	}
}

// A wildcard address takes connections for every local address, and clients are told one that works.
func TestWildcardAdvertisesLoopback(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 1, Listen: "0.0.0.0", SuperUser: "admin", Password: t.TempDir()})
	if address := c.Bootstrap()[0]; !strings.HasPrefix(address, "127.0.0.1:") {
		t.Errorf("the node advertises %s", address)
	}
}

func TestOpenAddressesAreRefused(t *testing.T) {
	for _, listen := range []string{"0.0.0.0", "0.0.0.0:9092", "::", "[::]:0", ":9092", "192.0.2.1", "kafka.invalid"} {
		if c, err := embed.Start(embed.Config{Listen: listen}); !errors.Is(err, embed.ErrOpen) {
			t.Errorf("Listen %q: %v, %v", listen, c, err)
		}
	}
}

// A node moves on from a port that is taken, unless something depends on that port.
func TestTakenPort(t *testing.T) {
	taken := takenPort(t)
	_, number, _ := net.SplitHostPort(taken)
	port, _ := strconv.Atoi(number)
	expectRefusal(t, embed.Config{Nodes: 1, Listen: taken}, "another process is using the port")
	expectRefusal(t, embed.Config{Nodes: 1, Port: port, Advertise: "kafka.invalid:9092"}, "another process is using the port")

	c := embed.Run(t, embed.Config{Nodes: 1, Port: port, Registry: true, RegistryPort: port})
	if c.Bootstrap()[0] == taken || strings.HasSuffix(c.Registry(), taken) || c.Registry() == "" {
		t.Errorf("the node is at %s, and its registry at %q", c.Bootstrap()[0], c.Registry())
	}
}

func TestBadAddresses(t *testing.T) {
	for _, cfg := range []embed.Config{
		{Listen: "9092"},
		{Listen: "127.0.0.1:65535"},
		{Listen: "127.0.0.1:kafka"},
		{Listen: "127.0.0.1:"},
		{Listen: "a b"},
		{Advertise: "0.0.0.0"},
		{Advertise: "[::]:9092"},
		{Advertise: ":9092"},
		{Advertise: "kafka.invalid:0"},
		{Advertise: "PLAINTEXT://kafka.invalid:9092"},
		{Advertise: "a.invalid:1,b.invalid:2"},
	} {
		if c, err := embed.Start(cfg); !errors.Is(err, embed.ErrAddress) {
			t.Errorf("Listen %q, Advertise %q: %v, %v", cfg.Listen, cfg.Advertise, c, err)
		}
	}
}

// takenPort returns the address of a port that the test holds.
func takenPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}
