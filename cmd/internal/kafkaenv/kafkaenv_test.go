package kafkaenv

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// translate takes variables with white space between them.
func translate(variables, properties string) (*Node, error) {
	return Translate(Container{Environment: strings.Fields(variables), Properties: properties, Hostname: "box"})
}

// describe returns a line for each fact about a node.
func describe(n *Node) (lines []string) {
	lines = append(lines, fmt.Sprintf("id %d, founds %t, looks for %v", n.ID, n.Founds(), n.OtherVoters()))
	for _, l := range append([]Listener{n.Peers}, n.Clients...) {
		lines = append(lines, fmt.Sprintf("%s at %s as %s", l.Name, l.Listen, l.Advertise))
	}
	if n.LogDir != "" || n.Rack != "" {
		lines = append(lines, fmt.Sprintf("folder %q, rack %q", n.LogDir, n.Rack))
	}
	for _, name := range slices.Sorted(maps.Keys(n.Settings)) {
		lines = append(lines, name+"="+n.Settings[name])
	}
	for _, source := range slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(n.Ignored))...))) {
		lines = append(lines, "ignores "+source)
	}
	return lines
}

const (
	alone          = "id 1, founds true, looks for []"
	privatePeers   = "CONTROLLER at 127.0.0.1:9701 as 127.0.0.1:9701"
	defaultClients = "PLAINTEXT at :9092 as localhost:9092"
)

var translations = []struct {
	name, variables, properties string
	want                        []string
}{
	{name: "no variables", variables: "PATH=/bin", want: []string{alone, privatePeers, defaultClients}},
	{
		name:      "only an advertised address",
		variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9094 KAFKA_LISTENERS=",
		want:      []string{alone, privatePeers, "PLAINTEXT at :9094 as kafka:9094"},
	},
	{
		name:      "only listeners",
		variables: "KAFKA_LISTENERS=plaintext://[::]:9701",
		want:      []string{alone, "CONTROLLER at 127.0.0.1:9702 as 127.0.0.1:9702", "PLAINTEXT at [::]:9701 as box:9701"},
	},
	{
		name: "Testcontainers",
		variables: `CLUSTER_ID=abc KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094
			KAFKA_LISTENERS=TC-0://kafka:19092,PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://f00:9093,TC-0://kafka:19092,
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TC-0:PLAINTEXT
			KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
			KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1`,
		want: []string{
			alone, "CONTROLLER at :9094 as localhost:9094",
			"BROKER at :9093 as f00:9093", "PLAINTEXT at :9092 as localhost:32768", "TC-0 at kafka:19092 as kafka:19092",
			"ignores CLUSTER_ID", "ignores KAFKA_LOG_FLUSH_INTERVAL_MESSAGES", "ignores KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR",
		},
	},
	{
		name: "the second of three",
		variables: `KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=controller,broker KAFKA_CONTROLLER_QUORUM_VOTERS=3@k3:9093,1@k1:9093,2@k2:9093
			KAFKA_LISTENERS=HOST://0.0.0.0:9092,Q://:9093,PLAINTEXT://:19092 KAFKA_CONTROLLER_LISTENER_NAMES=q
			KAFKA_ADVERTISED_LISTENERS=HOST://localhost:39092,PLAINTEXT://k2:19092,Q://k2:9093
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=HOST:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL KAFKA_LOG_DIRS=/a,/b KAFKA_LOG_DIR=/c KAFKA_BROKER_RACK=east`,
		want: []string{
			"id 2, founds false, looks for [k1:9093 k3:9093]", "Q at :9093 as k2:9093",
			"PLAINTEXT at :19092 as k2:19092", "HOST at 0.0.0.0:9092 as localhost:39092", `folder "/a", rack "east"`,
		},
	},
	{
		name:      "only a controller",
		variables: "KAFKA_NODE_ID=0 KAFKA_PROCESS_ROLES=controller KAFKA_CONTROLLER_QUORUM_VOTERS=0@c:9093 KAFKA_LISTENERS=CONTROLLER://:9093",
		want:      []string{"id 0, founds true, looks for []", "CONTROLLER at :9093 as c:9093"},
	},
	{
		name:      "only a broker",
		variables: "KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:9093 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:9092",
		want:      []string{"id 4, founds false, looks for [c:9093]", "CONTROLLER at :9704 as b:9704", "PLAINTEXT at :9092 as b:9092"},
	},
	{
		name:      "a broker that chooses its port for peers",
		variables: "KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:9093 KAFKA_LISTENERS=PLAINTEXT://b:9092,CONTROLLER://b:9193",
		want:      []string{"id 4, founds false, looks for [c:9093]", "CONTROLLER at b:9193 as b:9193", "PLAINTEXT at b:9092 as b:9092"},
	},
	{
		name:      "a broker that only the host knows",
		variables: "KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=c:9093",
		want:      []string{"id 1, founds false, looks for [c:9093]", "CONTROLLER at :9701 as box:9701", defaultClients},
	},
	{
		name:      "a dynamic quorum of one",
		variables: "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9093",
		want:      []string{alone, "CONTROLLER at :9093 as localhost:9093", defaultClients},
	},
	{
		name:      "ZooKeeper",
		variables: "KAFKA_BROKER_ID=7 KAFKA_ZOOKEEPER_CONNECT=zk:2181",
		want:      []string{"id 7, founds true, looks for []", "CONTROLLER at 127.0.0.1:9707 as 127.0.0.1:9707", defaultClients, "ignores KAFKA_ZOOKEEPER_CONNECT"},
	},
	{
		name: "settings",
		variables: `KAFKA_NUM_PARTITIONS=3 KAFKA_AUTO_CREATE_TOPICS_ENABLE=False KAFKA_LOG_RETENTION_HOURS=-1 KAFKA_MESSAGE_MAX_BYTES=2000000000
			KAFKA_MIN_INSYNC_REPLICAS=3 KAFKA_LOG_CLEANUP_POLICY= KAFKA_SSL_CLIENT_AUTH=none KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN`,
		want: []string{
			alone, privatePeers, defaultClients,
			"auto.create.topics.enable=false", "log.retention.hours=-1", "message.max.bytes=2000000000", "num.partitions=3",
			"ignores KAFKA_MIN_INSYNC_REPLICAS", "ignores KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "ignores KAFKA_SSL_CLIENT_AUTH",
		},
	},
	{
		name:      "a file",
		variables: "KAFKA_NUM_PARTITIONS=3",
		properties: "# listeners=SSL://:9092 \\\r\nnum.partitions=9\r\n  listeners : PLAINTEXT\\://:\\\r\n    19092\r\n! a comment\r\n" +
			"log.dirs /d\\u00e4ta \r\nnum.io.threads=8\\",
		want: []string{
			alone, privatePeers, "PLAINTEXT at :19092 as box:19092", `folder "/däta", rack ""`, "num.partitions=3",
			"ignores num.io.threads in server.properties",
		},
	},
}

func TestTranslate(t *testing.T) {
	for _, c := range translations {
		n, err := translate(c.variables, c.properties)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		} else if got := describe(n); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%s\nwant:\n%s", c.name, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
		}
	}
}

var refusals = []struct{ variables, properties, want string }{
	{variables: "KAFKA_LISTENERS=PLAINTEXT://:9092,SSL://:9094", want: "KAFKA_LISTENERS: listener SSL asks for security"},
	{variables: "KAFKA_ADVERTISED_LISTENERS=sasl_plaintext://k:9092", want: "KAFKA_ADVERTISED_LISTENERS: listener SASL_PLAINTEXT asks for security"},
	{variables: "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=plaintext:ssl", want: "_MAP: PLAINTEXT:SSL asks for security"},
	{variables: "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_SSL", want: "_MAP: CONTROLLER:SASL_SSL asks for security"},
	{variables: "KAFKA_CONTROLLER_LISTENER_NAMES=SSL", want: "_NAMES: listener SSL asks for security"},
	{variables: "KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SSL", want: "_PROTOCOL: SSL asks for security"},
	{variables: "KAFKA_AUTHORIZER_CLASS_NAME=StandardAuthorizer", want: "KAFKA_AUTHORIZER_CLASS_NAME: this asks for security"},
	{variables: "KAFKA_SSL_KEYSTORE_FILENAME=k.jks", want: "KAFKA_SSL_KEYSTORE_FILENAME: this asks for security"},
	{variables: "KAFKA_LISTENER_NAME_A_SCRAM___SHA___256_SASL_JAAS_CONFIG=secret", want: "_JAAS_CONFIG: this asks for security"},
	{properties: "authorizer.class.name = A", want: "authorizer.class.name in server.properties: this asks for security"},
	{variables: "KAFKA_CFG_LISTENERS=SSL://:9092", want: "not Bitnami's"},

	{variables: "KAFKA_LISTENERS=OUTSIDE://:9092", want: "add OUTSIDE:PLAINTEXT to KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"},
	{variables: "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:TLS", want: `"A:TLS" is no NAME:PROTOCOL`},
	{variables: "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:SSL,A:PLAINTEXT", want: "listener A is named twice"},
	{variables: "KAFKA_LISTENERS=kafka:9092", want: `"kafka:9092" is no NAME://HOST:PORT`},
	{variables: "KAFKA_LISTENERS=PLAINTEXT://:65536", want: "a port from 1 to 65535"},
	{variables: "KAFKA_LISTENERS=PLAINTEXT://:1,PLAINTEXT://:2", want: "listener PLAINTEXT is named twice"},
	{variables: "KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://:1", want: "CONTROLLER and PLAINTEXT have the same port"},
	{variables: "KAFKA_LISTENERS=CONTROLLER://:9093", want: "1 to 7 listeners besides the controller's, and not 0"},
	{variables: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://0.0.0.0:9092", want: "clients cannot connect to 0.0.0.0:9092"},
	{variables: "KAFKA_LISTENERS=CONTROLLER://:1 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:2", want: "listener PLAINTEXT is not in KAFKA_LISTENERS"},
	{variables: "KAFKA_NODE_ID=one", want: `KAFKA_NODE_ID: "one" is no node id`},
	{variables: "KAFKA_PROCESS_ROLES=leader", want: `"leader" is no role`},
	{variables: "KAFKA_PROCESS_ROLES=broker", want: "KAFKA_CONTROLLER_QUORUM_VOTERS: a node with only the role broker needs"},
	{variables: "KAFKA_CONTROLLER_QUORUM_VOTERS=kafka:9093", want: "is no ID@HOST:PORT"},
	{variables: "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,1@b:1", want: "repeats the id"},
	{variables: "KAFKA_CONTROLLER_QUORUM_VOTERS=2@a:1", want: "its id 1 (KAFKA_NODE_ID) is not among the voters"},
	{variables: "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1 KAFKA_PROCESS_ROLES=broker", want: "is no controller"},
	{variables: "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9092", want: "leads to a listener for clients"},
	{variables: "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1,b:1", want: "several controllers need their ids"},
	{variables: "KAFKA_NUM_PARTITIONS=0", want: "KAFKA_NUM_PARTITIONS: setting num.partitions cannot be"},
	{variables: "KAFKA_AUTO_CREATE_TOPICS_ENABLE=yes", want: "KAFKA_AUTO_CREATE_TOPICS_ENABLE: setting"},
}

func TestRefusals(t *testing.T) {
	for _, c := range refusals {
		_, err := translate(c.variables, c.properties)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s%s: %v; want %q, and no secret", c.variables, c.properties, err, c.want)
		}
	}
}

// Whatever is translated is a node that can start, and has no listener that was meant to be secure.
func FuzzTranslate(f *testing.F) {
	for _, c := range translations {
		f.Add(c.variables, c.properties)
	}
	for _, c := range refusals {
		f.Add(c.variables, c.properties)
	}
	f.Fuzz(func(t *testing.T, variables, properties string) {
		n, err := translate(variables, properties)
		if err != nil {
			return
		}
		if len(n.Voters) == 0 || n.Broker != (len(n.Clients) > 0) || len(n.Clients) > maxClientListeners {
			t.Fatalf("%+v", n)
		}
		given := newConfigs(Container{Environment: strings.Fields(variables), Properties: properties})
		mapped := strings.Fields(strings.ToUpper(given.left["listener.security.protocol.map"].value))
		entries := strings.Split(strings.Join(mapped, ""), ",")
		ports := map[int]bool{}
		for _, l := range append([]Listener{n.Peers}, n.Clients...) {
			listen, _ := parseAddress(l.Listen)
			advertise, _ := parseAddress(l.Advertise)
			if rpc.CheckAddress(l.Listen) != nil || rpc.CheckAddress(l.Advertise) != nil || advertise.isWildcard() || ports[listen.port] {
				t.Errorf("listener %+v cannot work", l)
			}
			ports[listen.port] = true
		}
		for _, l := range n.Clients {
			if !slices.Contains(entries, strings.Join(strings.Fields(l.Name), "")+":PLAINTEXT") && l.Name != plaintext {
				t.Errorf("listener %s is served in plain text, and the map is %q", l.Name, entries)
			}
		}
		for name, value := range n.Settings {
			if e := meta.CheckSetting(name, value); e != nil {
				t.Error(e)
			}
		}
	})
}
