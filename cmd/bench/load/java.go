package load

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

const (
	// javaWarmUpRecords do not count, because the producer's JVM starts and compiles meanwhile.
	javaWarmUpRecords = 60_000
	// javaRate turns Target.Duration into a number of records, because the tool has no time limit.
	javaRate = 40_000
)

// The lines of ProducerPerformance that matter, in their order.
var (
	javaWarm     = regexp.MustCompile(`^In steady state`)
	javaProgress = regexp.MustCompile(`^(\d+) records sent`)
	javaSummary  = regexp.MustCompile(`^(\d+) steady state records sent.* (\d+) ms 50th.* (\d+) ms 99th`)
)

// JavaProducer returns a load in which Kafka's ProducerPerformance produces at full speed, with the
// defaults of the Java client.
func JavaProducer(partitions int32) Load {
	return Load{cluster.TopicOptions{Partitions: partitions}, (*trial).javaProducer}
}

func (t *trial) javaProducer(ctx context.Context) error {
	records := min(javaWarmUpRecords+int(javaRate*max(t.Duration.Seconds(), 1)), maxTopicBytes/t.options.RecordBytes)
	tool, err := t.Cluster.ProducerPerformance(ctx, t.topic, "--throughput=-1", "--reporting-interval=50",
		fmt.Sprint("--record-size=", t.options.RecordBytes), fmt.Sprint("--num-records=", records), fmt.Sprint("--warmup-records=", javaWarmUpRecords))
	if err != nil {
		return err
	}
	output, err := tool.StdoutPipe()
	if err != nil {
		return err
	}
	tool.Stderr = tool.Stdout
	free := t.prefault()
	defer free()
	if err := tool.Start(); err != nil {
		return err
	}
	err = t.followJava(ctx, bufio.NewScanner(output), free, tool.Process)
	_, _ = io.Copy(io.Discard, output) // so that a full pipe cannot keep the tool from ending
	if err := cmp.Or(err, tool.Wait()); err != nil {
		return fmt.Errorf("run ProducerPerformance: %w", err)
	}
	_, err = t.readBack(ctx, records)
	return err
}

// followJava measures from the tool's first report after its warm-up until its summary. It starts warm first.
func (t *trial) followJava(ctx context.Context, lines *bufio.Scanner, warm func(), tool *os.Process) error {
	if _, err := awaitLine(lines, javaWarm); err != nil {
		return err
	}
	go warm() // a wait would let the next report grow stale
	early, err := awaitLine(lines, javaProgress)
	if err != nil {
		return err
	}
	if t.Cluster.HasOwnDisks() {
		// The warm-up's records must not use the disks during the measurement.
		if err := t.drainWithout(ctx, tool); err != nil {
			return err
		}
	}
	var summary []float64
	c, err := t.costOfLoad(ctx, func() (err error) {
		summary, err = awaitLine(lines, javaSummary)
		return err
	})
	if err != nil {
		return err
	}
	records := summary[0] - early[0]
	t.report(Rate, records/c.elapsed.Seconds())
	t.report(ServerCPU, microseconds(c.servers.CPU)/records)
	if !t.Cluster.HasOwnDisks() { // or the pause would count
		t.report(medianLatency, summary[1])
		t.report(p99Latency, summary[2])
	}
	t.reportDisks(c)
	t.report(peakMemory, mebibytes(c.servers.PeakBytes))
	return nil
}

// drainWithout freezes the tool until the disks are idle.
func (t *trial) drainWithout(ctx context.Context, tool *os.Process) error {
	if err := tool.Signal(launch.Freeze); err != nil {
		return err
	}
	_, err := t.drain(ctx)
	return cmp.Or(err, tool.Signal(launch.Thaw))
}

// awaitLine reads up to a line that matches, and returns the numbers in the pattern's groups.
func awaitLine(lines *bufio.Scanner, pattern *regexp.Regexp) (numbers []float64, err error) {
	const quotedBytes = 2000
	var tail string
	for lines.Scan() {
		if match := pattern.FindStringSubmatch(lines.Text()); match != nil {
			for _, digits := range match[1:] {
				n, _ := strconv.ParseFloat(digits, 64) // the groups match only digits
				numbers = append(numbers, n)
			}
			return numbers, nil
		}
		tail = tail[max(len(tail)-quotedBytes, 0):] + "\n" + lines.Text()
	}
	return nil, fmt.Errorf("no line matches %s; the output ends with:%s", pattern, tail)
}
