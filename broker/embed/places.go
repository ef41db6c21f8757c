package embed

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
)

// ErrAddress: Config.Listen or Config.Advertise cannot be used. The error that wraps it says why.
var ErrAddress = errors.New("bad address")

// ErrOpen: Config.Listen is beyond loopback, and clients need no login. Set Config.SuperUser or Config.Insecure.
var ErrOpen = errors.New("other machines would get in without a login, and could do everything")

const loopback = "127.0.0.1"

// places says where the nodes of a cluster listen, and which addresses they advertise.
type places struct {
	host string
	// port is the first node's port; 0 lets the system choose all ports.
	port int
	// exact: a node fails if its port is taken, instead of trying the next.
	exact bool
	// toldHost and toldPort are the first node's advertised address. If toldPort is 0, a node advertises the port
	// at which it listens.
	toldHost string
	toldPort int
	// registryPort is Config.RegistryPort.
	registryPort int
}

func placesOf(cfg Config) (places, error) {
	host, port, hasPort, err := splitPlace(cmp.Or(cfg.Listen, loopback), cfg.Nodes)
	if err != nil {
		return places{}, fmt.Errorf("%w to listen at: %w", ErrAddress, err)
	}
	if !server.IsLoopback(joinPort(host, 0)) && cfg.SuperUser == "" && !cfg.Insecure {
		return places{}, fmt.Errorf("listen at %s: %w; set a SuperUser, or accept that with Insecure", cfg.Listen, ErrOpen)
	}
	p := places{host: host, port: cfg.Port, exact: hasPort, toldHost: host, registryPort: cfg.RegistryPort}
	if hasPort {
		p.port = port
	}
	if cfg.Advertise == "" {
		if isWildcard(host) {
			p.toldHost = loopback
		}
		return p, nil
	}

	p.toldHost, p.toldPort, hasPort, err = splitPlace(cfg.Advertise, cfg.Nodes)
	if err != nil {
		return places{}, fmt.Errorf("%w to advertise: %w", ErrAddress, err)
	}
	if isWildcard(p.toldHost) || hasPort && p.toldPort == 0 {
		return places{}, fmt.Errorf("%w to advertise: clients cannot connect to %s; give the host and port that they know",
			ErrAddress, cfg.Advertise)
	}
	// Whatever forwards the advertised port would not follow the node to another one.
	p.exact = p.exact || hasPort
	return p, nil
}

// splitPlace splits HOST or HOST:PORT. The port must leave room for those of the further nodes.
func splitPlace(place string, nodes int) (host string, port int, hasPort bool, err error) {
	bare := strings.TrimSuffix(strings.TrimPrefix(place, "["), "]")
	if _, err := netip.ParseAddr(bare); err == nil {
		return bare, 0, false, nil
	}
	if !strings.Contains(place, ":") {
		if rpc.CheckAddress(place+":1") != nil || strings.Trim(place, "0123456789") == "" {
			return "", 0, false, fmt.Errorf("%q is neither a HOST nor a HOST:PORT", place)
		}
		return place, 0, false, nil
	}

	if err := rpc.CheckAddress(place); err != nil {
		return "", 0, false, err
	}
	host, number, _ := net.SplitHostPort(place)
	port, err = strconv.Atoi(number)
	if highest := math.MaxUint16 - nodes + 1; err != nil || port < 0 || port > highest {
		return "", 0, false, fmt.Errorf("the port of %q must be a number up to %d, because each node needs one", place, highest)
	}
	return host, port, true, nil
}

// bindNode opens the port of the node with a number. It skips the ports that isReserved names.
func (p places) bindNode(number int, isReserved func(port int) bool) (net.Listener, error) {
	if p.exact && p.port > 0 {
		return server.Bind(joinPort(p.host, p.port+number-1))
	}
	for port := p.port; port > 0 && port <= math.MaxUint16; port++ {
		if isReserved(port) {
			continue
		}
		l, err := server.Bind(joinPort(p.host, port))
		if !isUnavailable(err) {
			return l, err
		}
	}
	return server.Bind(joinPort(p.host, 0))
}

// bindRegistry opens the port for the schema registry of the node with a number.
func (p places) bindRegistry(number int) (net.Listener, error) {
	if number == 1 {
		l, err := server.Bind(joinPort(p.host, p.registryPort))
		if !isUnavailable(err) {
			return l, err
		}
	}
	return server.Bind(joinPort(p.host, 0))
}

// isUnavailable reports whether an error is about a port, so that another port may work.
func isUnavailable(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EACCES)
}

// advertised returns the address that the node with a number and a port tells clients.
func (p places) advertised(number int, l net.Listener) string {
	if p.toldPort > 0 {
		return joinPort(p.toldHost, p.toldPort+number-1)
	}
	return joinPort(p.toldHost, portOf(l.Addr().String()))
}

// reachable returns the address at which this process reaches its own listener.
func reachable(l net.Listener) string {
	address := l.Addr().String()
	if host, _, _ := net.SplitHostPort(address); isWildcard(host) {
		return joinPort(loopback, portOf(address))
	}
	return address
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func joinPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// portOf returns the port of a listener's address.
func portOf(address string) int {
	_, number, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(number)
	return port
}
