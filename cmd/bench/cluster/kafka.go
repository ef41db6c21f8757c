package cluster

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-mq/reprise/cmd/bench/machine"
)

//go:embed kafka.pom.xml
var kafkaPOM []byte

// kafkaJVM runs Java with the heap size and garbage collector that Kafka's start script chooses.
var kafkaJVM = []string{"java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"}

const kafkaProperties = `
process.roles=broker,controller
node.id=%d
listeners=BROKER://%s,CONTROLLER://%s
advertised.listeners=BROKER://%s
inter.broker.listener.name=BROKER
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=%s
min.insync.replicas=2
# The files of a deleted topic go at once, and not a minute later in another system's turn.
log.initial.task.delay.ms=100
log.segment.delete.delay.ms=100
# A transaction's first write waits for the markers of the one before, by default in steps of 20 ms.
add.partitions.to.txn.retry.backoff.ms=1
`

// StartKafka starts a cluster. It needs java, and mvn to fetch Kafka.
func StartKafka(ctx context.Context, setup Setup) (*Cluster, error) {
	id, err := setup.identity()
	if err != nil {
		return nil, err
	}
	classpath, err := fetchKafka(ctx, setup.Folder)
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(2 * Size)
	if err != nil {
		return nil, err
	}
	brokers, controllers := addresses[:Size], addresses[Size:]
	c, err := newCluster(setup, brokers)
	if err != nil {
		return nil, err
	}
	c.system = kafkaSystem{id.config, c.proxies}
	var formats errgroup.Group
	for i := range Size {
		file := c.fileOf(i, ".properties")
		properties := fmt.Appendf(nil, kafkaProperties, i, brokers[i], controllers[i], c.proxies.advertised(brokers[i]), kafkaVoters(controllers), c.dataOf(i))
		properties = append(properties, id.kafkaProperties()...)
		formats.Go(func() error { return formatKafka(ctx, classpath, file, properties) })
		command := slices.Concat(kafkaJVM, []string{"-cp", classpath, "kafka.Kafka", file})
		c.Nodes = append(c.Nodes, machine.NewProcess(c.fileOf(i, ".log"), command...))
	}
	if err := formats.Wait(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c.launch(ctx)
}

// fetchKafka returns Kafka's class path. Maven downloads the files once, and keeps them.
func fetchKafka(ctx context.Context, folder string) (string, error) {
	const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath"
	pom, output := filepath.Join(folder, "pom.xml"), filepath.Join(folder, "classpath")
	if classpath, err := os.ReadFile(output); err == nil {
		return string(classpath), nil
	}
	if err := os.WriteFile(pom, kafkaPOM, 0o600); err != nil {
		return "", err
	}
	if err := runTool(ctx, "mvn", "--quiet", "--batch-mode", "--file", pom, goal, "-Dmdep.outputFile="+output); err != nil {
		return "", err
	}
	classpath, err := os.ReadFile(output)
	return string(classpath), err
}

func kafkaVoters(controllers []string) string {
	var voters []string
	for id, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", id, address))
	}
	return strings.Join(voters, ",")
}

// formatKafka writes a node's properties to a file, and prepares the data folder that they name.
func formatKafka(ctx context.Context, classpath, file string, properties []byte) error {
	if err := os.WriteFile(file, properties, 0o600); err != nil {
		return err
	}
	return runTool(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", classpath,
		"kafka.tools.StorageTool", "format", "--cluster-id", "bench", "--config", file)
}

func runTool(ctx context.Context, name string, args ...string) error {
	if output, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, output)
	}
	return nil
}
