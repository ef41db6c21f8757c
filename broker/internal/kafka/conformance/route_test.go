package conformance_test

import (
	"bufio"
	"cmp"
	"net"
	"reflect"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// route returns the address that the step's request goes to.
func (r *run) route(request kmsg.Request) string {
	fields, to := reflect.ValueOf(request).Elem(), r.step.options["to"]
	node := int32(1)
	id := cmp.Or(firstValue(fields, "TransactionalID"), firstValue(fields, "TransactionalIDs"))
	switch servedBy := requests[kmsg.Key(request.Key())].servedBy; {
	case r.step.number("to") > 0:
		node = int32(r.step.number("to"))
	case request.Key() == kmsg.ListTransactions.Int16():
		node = r.coordinator(transactionKey, r.expand(to))
	case strings.HasPrefix(to, "@"):
		node = r.coordinator(groupKey, r.expand(to))
	case servedBy == leader:
		node = r.leader(firstValue(fields, "Topic"), cmp.Or(firstValue(fields, "Partition"), "0"))
	case servedBy == coordinator:
		node = r.coordinator(groupKey, cmp.Or(firstValue(fields, "GroupID"), firstValue(fields, "GroupIDs"), firstValue(fields, "Group"), firstValue(fields, "Groups")))
	case servedBy == transactionCoordinator && id != "":
		node = r.coordinator(transactionKey, id)
	}
	for _, b := range r.metadata([]kmsg.MetadataRequestTopic{}).Brokers {
		if (b.NodeID == node) != (to == "other") {
			return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return r.address
}

// leader waits for a partition's leader. For a partition that does not exist it returns node 1.
func (r *run) leader(topic, partition string) int32 {
	node := int32(1)
	repeat(func() bool {
		for _, p := range r.metadata([]kmsg.MetadataRequestTopic{{Topic: &topic}}).Topics[0].Partitions {
			if strconv.Itoa(int(p.Partition)) == partition {
				node = p.Leader
			}
		}
		return node > 0
	})
	return node
}

// The types of a coordinator's key.
const groupKey, transactionKey = 0, 1

func (r *run) coordinator(keyType int8, key string) (node int32) {
	repeat(func() bool {
		found := r.ask(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorType: keyType, CoordinatorKey: key}).(*kmsg.FindCoordinatorResponse)
		node = found.NodeID
		return errorNames[int64(found.ErrorCode)] != "COORDINATOR_NOT_AVAILABLE"
	})
	return node
}

func (r *run) metadata(topics []kmsg.MetadataRequestTopic) *kmsg.MetadataResponse {
	return r.ask(&kmsg.MetadataRequest{Version: 4, Topics: topics}).(*kmsg.MetadataResponse)
}

// ask sends a request that is not part of the script.
func (r *run) ask(request kmsg.Request) kmsg.Response {
	response, err := r.userConn(r.address, r.user).call(request)
	r.check(err)
	return response
}

// stepConn returns the step's connection. A named one stays with its first node, also once it is
// closed, and logs in only if the script says so.
func (r *run) stepConn(address string) *conn {
	name := r.step.options["on"]
	if name == "" {
		return r.userConn(address, cmp.Or(r.expand(r.step.options["as"]), r.user))
	}
	if r.conns[name] == nil {
		r.conns[name] = r.dial(address)
	}
	return r.conns[name]
}

func (r *run) userConn(address, user string) *conn {
	name := user + "@" + address
	if c := r.conns[name]; c != nil && !c.broken {
		return c
	}
	r.conns[name] = r.dial(address)
	if user != "" {
		if outcome := r.login(r.conns[name], user, nil); outcome != loggedIn {
			r.t.Fatalf("%s: log in as %s: %s", r.step.place, user, outcome)
		}
	}
	return r.conns[name]
}

func (r *run) dial(address string) *conn {
	socket, err := net.DialTimeout("tcp", address, patience)
	r.check(err)
	r.t.Cleanup(func() { socket.Close() })
	return &conn{socket: socket, reader: bufio.NewReader(socket)}
}
