package kafkaenv

import (
	"cmp"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/server"
)

// Listener is an address at which a node listens, with the address that it tells those who connect there.
type Listener struct {
	Name              string
	Listen, Advertise string
}

const (
	// maxClientListeners leaves one of a node's listeners for its peers.
	maxClientListeners = server.MaxListeners - 1
	// A node without a controller listener takes one of sparePorts ports, from firstSparePort on, for its peers.
	// Its id chooses the port, so that nodes can share a network, and keep their ports when they restart.
	firstSparePort = 9700
	sparePorts     = 200
)

// readListeners sets Peers and Clients. The controller listener serves the peers, because the voters say how to
// reach it. A node that was given no voters becomes the only one.
func (n *Node) readListeners(c *configs, hostname string) error {
	controllerNames := c.take("controller.listener.names")
	controllerNames.value = strings.ToUpper(cmp.Or(controllerNames.value, "CONTROLLER"))
	controllers := controllerNames.list()
	protocols, err := readProtocols(c, controllers)
	if err != nil {
		return err
	}
	for _, name := range controllers {
		if err := protocols.check(name, controllerNames); err != nil {
			return err
		}
	}
	bound, told, err := readEndpoints(c, protocols)
	if err != nil {
		return err
	}

	if n.Broker {
		between := c.take("inter.broker.listener.name")
		for _, name := range clientNames(bound, controllers, strings.ToUpper(cmp.Or(between.value, plaintext))) {
			advertise := cmp.Or(told.byName[name], bound.byName[name])
			if advertise.isWildcard() {
				advertise.host = hostname
			}
			n.Clients = append(n.Clients, Listener{Name: name, Listen: bound.byName[name].String(), Advertise: advertise.String()})
		}
		if len(n.Clients) == 0 || len(n.Clients) > maxClientListeners {
			return bound.errorf("a broker has 1 to %d listeners besides the controller's, and not %d", maxClientListeners, len(n.Clients))
		}
	}

	n.Peers, err = n.peerListener(bound, controllers, hostname)
	if len(n.Voters) == 0 {
		n.Voters = []Voter{{ID: n.ID, Address: n.Peers.Advertise}}
	}
	return err
}

// readEndpoints reads listeners and advertised.listeners, with the defaults of apache/kafka.
func readEndpoints(c *configs, protocols protocolMap) (bound, told endpoints, err error) {
	listeners := c.take("listeners")
	advertised := c.take("advertised.listeners")
	if listeners.value == "" && advertised.value == "" {
		advertised.value = "PLAINTEXT://localhost:9092"
	}
	bound, err = parseEndpoints(listeners, protocols)
	if err != nil {
		return bound, told, err
	}
	told, err = parseEndpoints(advertised, protocols)
	if err != nil {
		return bound, told, err
	}
	for _, name := range slices.Sorted(maps.Keys(told.byName)) {
		at := told.byName[name]
		if at.isWildcard() && at.host != "" {
			return bound, told, told.errorf("clients cannot connect to %s; give listener %s the host by which they reach the container", at, name)
		}
		if listeners.value == "" {
			bound.byName[name] = address{port: at.port}
		}
		if !bound.has(name) {
			return bound, told, told.errorf("listener %s is not in %s", name, bound.source)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(bound.byName)) {
		if port := bound.byName[name].port; len(bound.namesAt(port)) > 1 {
			return bound, told, bound.errorf("%s have the same port, %d", strings.Join(bound.namesAt(port), " and "), port)
		}
	}
	return bound, told, nil
}

// clientNames returns the listeners for clients. A node knows a listener only by its position, so the order must
// not depend on that of the variable. The inter-broker listener comes first, because all brokers have it.
func clientNames(bound endpoints, controllers []string, between string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(bound.byName)) {
		switch {
		case slices.Contains(controllers, name):
		case name == between:
			names = slices.Insert(names, 0, name)
		default:
			names = append(names, name)
		}
	}
	return names
}

// peerListener returns the listener for the other nodes. Clients must be set.
func (n *Node) peerListener(bound endpoints, controllers []string, hostname string) (Listener, error) {
	const name = "CONTROLLER"
	given := slices.IndexFunc(controllers, bound.has)
	if own := n.ownVoter(); own != "" {
		if given >= 0 {
			return Listener{Name: controllers[given], Listen: bound.byName[controllers[given]].String(), Advertise: own}, nil
		}
		at, _ := parseAddress(own)
		if len(bound.namesAt(at.port)) > 0 {
			return Listener{}, bound.errorf("the voter %s leads to a listener for clients; name the controller's listener in KAFKA_CONTROLLER_LISTENER_NAMES", own)
		}
		return Listener{Name: name, Listen: address{port: at.port}.String(), Advertise: own}, nil
	}

	at := address{port: firstSparePort + n.ID%sparePorts}
	for len(bound.namesAt(at.port)) > 0 {
		at.port++
	}
	if len(n.Voters) == 0 {
		at.host = "127.0.0.1"
		return Listener{Name: name, Listen: at.String(), Advertise: at.String()}, nil
	}

	if given >= 0 {
		// Kafka refuses such a broker. Here it is how two clusters on one network keep their ports apart.
		at = bound.byName[controllers[given]]
	}

	// Kafka's controllers never connect to a broker, so a lone broker may advertise only localhost.
	advertise, _ := parseAddress(n.Clients[0].Advertise)
	controller, _ := parseAddress(n.Voters[0].Address)
	if advertise.isLoopback() && !controller.isLoopback() {
		advertise.host = hostname
	}
	advertise.port = at.port
	return Listener{Name: name, Listen: at.String(), Advertise: advertise.String()}, nil
}

// endpoints is a list of the form NAME://HOST:PORT,...
type endpoints struct {
	config
	byName map[string]address
}

// maxEndpoints limits such a list.
const maxEndpoints = 32

func parseEndpoints(given config, protocols protocolMap) (endpoints, error) {
	e := endpoints{config: given, byName: map[string]address{}}
	if len(given.list()) > maxEndpoints {
		return e, e.errorf("there are %d listeners, and %d is the most", len(given.list()), maxEndpoints)
	}
	for _, entry := range given.list() {
		name, text, _ := strings.Cut(entry, "://")
		name = strings.ToUpper(name)
		at, ok := parseAddress(text)
		if !ok || name == "" {
			return e, e.errorf("%q is no NAME://HOST:PORT with a port from 1 to 65535", entry)
		}
		if e.has(name) {
			return e, e.errorf("listener %s is named twice", name)
		}
		if err := protocols.check(name, given); err != nil {
			return e, err
		}
		e.byName[name] = at
	}
	return e, nil
}

func (e endpoints) has(name string) bool {
	_, found := e.byName[name]
	return found
}

// namesAt returns the listeners that have a port, sorted.
func (e endpoints) namesAt(port int) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(e.byName)) {
		if e.byName[name].port == port {
			names = append(names, name)
		}
	}
	return names
}

// address is a HOST:PORT. The host may be empty.
type address struct {
	host string
	port int
}

// hostPattern matches names and IP addresses.
var hostPattern = regexp.MustCompile(`^[\w.:%-]*$`)

func parseAddress(text string) (at address, ok bool) {
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return at, false
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	return address{host: host, port: int(port)}, err == nil && port > 0 && hostPattern.MatchString(host)
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

func (a address) isWildcard() bool { return a.host == "" || net.ParseIP(a.host).IsUnspecified() }

func (a address) isLoopback() bool { return a.host == "localhost" || net.ParseIP(a.host).IsLoopback() }
