// Package kafkaenv translates the configuration of a container of apache/kafka into that of a node. It
// reads the KAFKA_* variables and the text of a server.properties. It opens no file and no socket.
//
// This package is not a stable API.
package kafkaenv

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/meta"
)

// Container is what a container knows at its start.
type Container struct {
	// Environment has entries of the form NAME=VALUE.
	Environment []string
	// Properties is the text of a mounted server.properties, or "". Variables override it.
	Properties string
	// Hostname is advertised for a listener that has no host.
	Hostname string
}

// Node is the result of a translation.
type Node struct {
	// ID is Kafka's node.id. Kafka clients know the node by it.
	ID int
	// Broker is false for a node that only has the role controller. Such a node has no Clients.
	Broker bool
	// Peers is the listener for the other nodes.
	Peers Listener
	// Clients are the listeners for clients. Nodes with the same names list them in the same order.
	Clients []Listener
	// Voters are the controllers, ascending by id. There is at least one, and the first founds the cluster.
	Voters []Voter
	// LogDir is the first of Kafka's log.dirs, or "" if none is given.
	LogDir string
	Rack   string
	// Settings are valid settings of the cluster, by name.
	Settings map[string]string
	// Ignored has the names of the variables and properties that have no effect, sorted, by the reason.
	Ignored map[string][]string
}

// Translate returns the node that stands in for a Kafka server. It returns an error that names the
// variable if the configuration is invalid, or asks for TLS, SASL or an authorizer.
func Translate(container Container) (*Node, error) {
	c := newConfigs(container)
	if err := c.refuseSecurity(); err != nil {
		return nil, err
	}
	n := &Node{Settings: map[string]string{}}
	if err := n.readQuorum(c); err != nil {
		return nil, err
	}
	if err := n.readListeners(c, container.Hostname); err != nil {
		return nil, err
	}
	if err := n.readPlace(c); err != nil {
		return nil, err
	}
	if err := n.readSettings(c); err != nil {
		return nil, err
	}
	n.Ignored = c.ignoreRest()
	return n, nil
}

// readPlace reads the node's folder and rack.
func (n *Node) readPlace(c *configs) error {
	dirs := c.take("log.dirs", "log.dir").list()
	if len(dirs) > 0 {
		n.LogDir = dirs[0]
	}
	rack := c.take("broker.rack")
	if e := meta.CheckRack(rack.value); e != nil {
		return rack.errorf("%s", e.GetMessage())
	}
	n.Rack = rack.value
	return nil
}

// readSettings reads the configs that the cluster has under the same name.
func (n *Node) readSettings(c *configs) error {
	for _, setting := range meta.AllSettings(nil) {
		given := c.take(setting.Name)
		if given.value == "" {
			continue
		}
		if setting.Type == meta.BooleanConfig {
			given.value = strings.ToLower(given.value)
		}
		refusal := meta.CheckSetting(setting.Name, given.value)
		number, _ := strconv.ParseInt(given.value, 10, 64) // 0 if it is no number
		switch why := meta.NoEffect(setting.Config); {
		case why != "":
			c.ignore(given.source, why)
		case refusal == nil:
			n.Settings[setting.Name] = given.value
		case number > 0:
			// Kafka has wider ranges, and a file that works with Kafka should start.
			c.ignore(given.source, refusal.GetMessage())
		default:
			return given.errorf("%s", refusal.GetMessage())
		}
	}
	return nil
}

// config is a value of one of Kafka's broker configs. An empty value counts as not given.
type config struct {
	value string
	// source is the name of the variable or property, for messages.
	source string
}

// errorf returns an error that names the config's source.
func (c config) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s", c.source, fmt.Sprintf(format, args...))
}

// list splits the value at commas, and leaves out empty elements.
func (c config) list() (elements []string) {
	for element := range strings.SplitSeq(c.value, ",") {
		element = strings.TrimSpace(element)
		if element != "" {
			elements = append(elements, element)
		}
	}
	return elements
}

// configs has the configs that the translation has not used yet, by Kafka's name.
type configs struct {
	left    map[string]config
	ignored map[string][]string
}

const prefix = "KAFKA_"

// A variable has _ for a dot, __ for an underscore, and ___ for a hyphen.
var (
	toConfigName   = strings.NewReplacer("___", "-", "__", "_", "_", ".")
	toVariableName = strings.NewReplacer(".", "_")
)

func newConfigs(container Container) *configs {
	c := &configs{left: map[string]config{}, ignored: map[string][]string{}}
	for name, value := range parseProperties(container.Properties) {
		c.left[name] = config{value: value, source: name + " in server.properties"}
	}
	for _, entry := range container.Environment {
		variable, value, _ := strings.Cut(entry, "=")
		if variable == "CLUSTER_ID" {
			// Nodes tell clusters apart by this id, for example after a container has lost its volume.
			c.ignore(variable, "each new cluster draws an id of its own")
		}
		if rest, ok := strings.CutPrefix(variable, prefix); ok {
			name := toConfigName.Replace(strings.ToLower(rest))
			c.left[name] = config{value: strings.TrimSpace(value), source: variable}
		}
	}
	return c
}

// take returns the first of some synonyms that is given, and marks all of them as used.
func (c *configs) take(names ...string) config {
	taken := config{source: prefix + strings.ToUpper(toVariableName.Replace(names[0]))}
	for _, name := range names {
		if taken.value == "" && c.left[name].value != "" {
			taken = c.left[name]
		}
		delete(c.left, name)
	}
	return taken
}

func (c *configs) ignore(source, why string) { c.ignored[why] = append(c.ignored[why], source) }

// ignoreRest ignores the configs that are left, and returns all that are ignored.
func (c *configs) ignoreRest() map[string][]string {
	for name, given := range c.left {
		why := "Reprise has no such setting"
		if name == "zookeeper.connect" {
			why = "Reprise uses no ZooKeeper; containers form a cluster only through KAFKA_CONTROLLER_QUORUM_VOTERS"
		}
		c.ignore(given.source, why)
	}
	for sources := range maps.Values(c.ignored) {
		slices.Sort(sources)
	}
	return c.ignored
}
