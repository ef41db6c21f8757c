package kafkaenv

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Voter is an entry of Kafka's controller.quorum.voters.
type Voter struct {
	ID      int
	Address string
}

// maxVoters limits the controllers. Kafka's clusters have up to five.
const maxVoters = 32

// Founds reports whether this node creates the cluster, if none exists.
func (n *Node) Founds() bool { return n.Voters[0].ID == n.ID }

// IsVoter reports whether this node is among the voters.
func (n *Node) IsVoter() bool { return n.ownVoter() != "" }

// OtherVoters returns the addresses of the controllers other than this node.
func (n *Node) OtherVoters() (addresses []string) {
	for _, v := range n.Voters {
		if v.ID != n.ID {
			addresses = append(addresses, v.Address)
		}
	}
	return addresses
}

// ownVoter returns the address of this node among the voters, or "".
func (n *Node) ownVoter() string {
	for _, v := range n.Voters {
		if v.ID == n.ID {
			return v.Address
		}
	}
	return ""
}

// readQuorum reads the node's id and roles, and the voters. It leaves Voters empty if none are given.
func (n *Node) readQuorum(c *configs) error {
	roles := c.take("process.roles")
	n.Broker = len(roles.list()) == 0
	controller := n.Broker
	for _, role := range roles.list() {
		switch role {
		case "broker":
			n.Broker = true
		case "controller":
			controller = true
		default:
			return roles.errorf("%q is no role; write broker, controller or both", role)
		}
	}

	id := c.take("node.id", "broker.id")
	var ok bool
	n.ID, ok = parseID(cmp.Or(id.value, "1"))
	if !ok {
		return id.errorf("%q is no node id; give a number, 0 or more", id.value)
	}

	voters := c.take("controller.quorum.voters")
	var err error
	if voters.value != "" {
		n.Voters, err = parseVoters(voters)
	} else {
		n.Voters, err = n.dynamicVoters(c.take("controller.quorum.bootstrap.servers"), controller)
	}
	switch {
	case err != nil:
		return err
	case len(n.Voters) == 0 && !controller:
		return voters.errorf("a node with only the role broker needs the controllers, as ID@HOST:PORT,...")
	case len(n.Voters) == 0:
	case controller && !n.IsVoter():
		return voters.errorf("this node is a controller, but its id %d (%s) is not among the voters", n.ID, id.source)
	case !controller && n.IsVoter():
		return voters.errorf("this node is no controller, but its id %d (%s) is among the voters", n.ID, id.source)
	}
	return nil
}

func parseVoters(given config) (voters []Voter, err error) {
	if len(given.list()) > maxVoters {
		return nil, given.errorf("there are %d voters, and %d is the most", len(given.list()), maxVoters)
	}
	for _, entry := range given.list() {
		number, text, _ := strings.Cut(entry, "@")
		id, isID := parseID(number)
		at, isAddress := parseAddress(text)
		if !isID || !isAddress || at.host == "" {
			return nil, given.errorf("%q is no ID@HOST:PORT", entry)
		}
		if at.isWildcard() {
			at.host = "localhost" // where a connection to 0.0.0.0 leads
		}
		if slices.ContainsFunc(voters, func(v Voter) bool { return v.ID == id || v.Address == at.String() }) {
			return nil, given.errorf("%q repeats the id or the address of another voter", entry)
		}
		voters = append(voters, Voter{ID: id, Address: at.String()})
	}
	slices.SortFunc(voters, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) })
	return voters, nil
}

// unknownID stands for the id of a voter of which only the address is known.
const unknownID = -1

// dynamicVoters reads controller.quorum.bootstrap.servers. That list has no ids, so it says which controller
// founds the cluster only if it has one entry.
func (n *Node) dynamicVoters(given config, controller bool) ([]Voter, error) {
	servers := given.list()
	if len(servers) == 0 {
		return nil, nil
	}
	if len(servers) > 1 {
		return nil, given.errorf("several controllers need their ids; list them in KAFKA_CONTROLLER_QUORUM_VOTERS, as ID@HOST:PORT,...")
	}
	at, ok := parseAddress(servers[0])
	if !ok || at.isWildcard() {
		return nil, given.errorf("%q is no HOST:PORT", servers[0])
	}
	if controller {
		return []Voter{{ID: n.ID, Address: at.String()}}, nil
	}
	return []Voter{{ID: unknownID, Address: at.String()}}, nil
}

func parseID(text string) (id int, ok bool) {
	number, err := strconv.ParseUint(text, 10, 31)
	return int(number), err == nil
}
