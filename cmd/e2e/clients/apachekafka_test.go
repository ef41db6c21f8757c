package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// brokerProperties takes a broker's id, address and folder, and the controller's address.
const brokerProperties = `node.id=%[1]d
process.roles=broker
listeners=PLAINTEXT://%[2]s
log.dirs=%[3]s/data
controller.quorum.voters=0@%[4]s
controller.listener.names=CONTROLLER
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
log.cleaner.dedupe.buffer.size=2097152
broker.session.timeout.ms=60000
initial.broker.registration.timeout.ms=300000
`

// startKafka starts three brokers of Apache Kafka, as MirrorMaker's defaults need, and returns their
// addresses. The first is also the controller.
func (j java) startKafka(t *testing.T) (addresses []string) {
	command := func(args ...string) *exec.Cmd {
		return exec.Command("java", slices.Concat(jvm, []string{"-Xmx256m", "-cp", j.classpath}, args)...)
	}
	controller := processtest.FreeAddress(t)
	var brokers []*processtest.Process
	for id := range 3 {
		address, folder := processtest.FreeAddress(t), t.TempDir()
		path, text := filepath.Join(folder, "server.properties"), fmt.Sprintf(brokerProperties, id, address, folder, controller)
		if id == 0 {
			text += fmt.Sprintf("process.roles=broker,controller\nlisteners=PLAINTEXT://%s,CONTROLLER://%s\n", address, controller)
		}
		check(t, os.WriteFile(path, []byte(text), 0o600))
		processtest.Must(t, command("kafka.tools.StorageTool", "format", "--cluster-id", "the-cluster-that-moves", "--config", path), "")
		brokers, addresses = append(brokers, start(t, fmt.Sprint("kafka", id), command("kafka.Kafka", path))), append(addresses, address)
	}
	for _, p := range brokers {
		awaitLogged(t, p, "Kafka Server started")
	}
	return addresses
}

func awaitLogged(t *testing.T, p *processtest.Process, text string) {
	t.Helper()
	awaitLong(t, func() error {
		if !p.Running() {
			t.Fatalf("the process has ended without logging %q", text)
		}
		if !strings.Contains(p.Printed(), text) {
			return fmt.Errorf("the log lacks %q", text)
		}
		return nil
	})
}
