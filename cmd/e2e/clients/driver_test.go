package clients

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// These names and numbers stand in the drivers under testdata, too.
const (
	topic, group           = "events", "readers"
	headerKey, headerValue = "origin", "test"
	partitions             = 3
)

// driver has the commands by which the scenario uses a client.
type driver struct {
	// produce sends a record with the header for each line of its input, and ends with the input.
	// A line is "TIMESTAMP KEY VALUE". It prints each record that is acknowledged.
	produce func(bootstrap string) *exec.Cmd
	// consume joins the group and prints the records that it gets. It commits and leaves at SIGTERM.
	consume func(bootstrap string) *exec.Cmd
	// work is consume in a share group, for the clients that have them.
	work func(bootstrap string) *exec.Cmd
	// seek prints a line with two numbers for each partition: the partition, and the offset of its
	// first record at or after the timestamp.
	seek func(bootstrap, timestamp string) *exec.Cmd
	// consoleLine is set if produce is a console tool, and formats its input from key and value. Such
	// a tool sets the timestamps itself, and prints no acknowledgements.
	consoleLine string
	// idempotent says that produce must append every record once and in order.
	idempotent bool
	// redialing is how long consume keeps dialing a dead coordinator before it looks for the new one.
	redialing time.Duration
}

// programDriver returns the driver of a program that takes the arguments ACTION BOOTSTRAP
// [TIMESTAMP]. variable is added to its environment.
func programDriver(variable, program string, first ...string) driver {
	command := func(args ...string) *exec.Cmd {
		c := exec.Command(program, slices.Concat(first, args)...)
		c.Env = append(os.Environ(), variable)
		return c
	}
	return driver{
		produce: func(bootstrap string) *exec.Cmd { return command("produce", bootstrap) },
		consume: func(bootstrap string) *exec.Cmd { return command("consume", bootstrap) },
		work:    func(bootstrap string) *exec.Cmd { return command("work", bootstrap) },
		seek:    func(bootstrap, timestamp string) *exec.Cmd { return command("seek", bootstrap, timestamp) },
	}
}

// kcatProgram returns the program that $KCAT names. Without the variable, it skips the test
// unless kcat is installed.
func kcatProgram(t *testing.T) string {
	program := os.Getenv("KCAT")
	if program == "" {
		var err error
		if program, err = exec.LookPath("kcat"); err != nil {
			t.Skip(err)
		}
	}
	return program
}

func kcat(t *testing.T) driver {
	program := kcatProgram(t)
	return driver{
		produce: func(bootstrap string) *exec.Cmd {
			return exec.Command(program, "-b", bootstrap, "-P", "-t", topic, "-K", " ", "-H", headerKey+"="+headerValue,
				"-z", "lz4", "-X", "enable.idempotence=true")
		},
		consume: func(bootstrap string) *exec.Cmd {
			return exec.Command(program, "-b", bootstrap, "-G", group, "-u", "-f", `%T %p %o %h %k %s\n`,
				"-X", "auto.offset.reset=earliest", topic)
		},
		seek: func(bootstrap, timestamp string) *exec.Cmd {
			args := []string{"-b", bootstrap, "-Q"}
			for p := range partitions {
				args = append(args, "-t", fmt.Sprintf("%s:%d:%s", topic, p, timestamp))
			}
			return exec.Command(program, args...)
		},
		consoleLine: "%s %s\n",
		idempotent:  true,
	}
}

// record is what drivers print: the fields in this order, on one line.
type record struct {
	timestamp int64
	partition int32
	offset    int64
	// headers has KEY=VALUE for each header.
	headers, key, value string
}

func (r record) print() { fmt.Println(r.timestamp, r.partition, r.offset, r.headers, r.key, r.value) }

// javaLabels turns a line of Kafka's console consumer into one like those of the other drivers.
var javaLabels = strings.NewReplacer("CreateTime:", "", "Partition:", "", "Offset:", "", ":", "=")

func parseRecord(line string) (r record, err error) {
	_, err = fmt.Sscanln(javaLabels.Replace(line), &r.timestamp, &r.partition, &r.offset, &r.headers, &r.key, &r.value)
	return r, err
}

// printer is a process that prints records.
type printer struct {
	*processtest.Process
	t      *testing.T
	name   string
	output *os.File
	// unparsed is the output after the last whole line that was read.
	unparsed string
	parsed   []record
}

func startPrinter(t *testing.T, name string, command *exec.Cmd) *printer {
	t.Helper()
	written, err := os.CreateTemp(t.TempDir(), "output")
	check(t, err)
	defer written.Close()
	output, err := os.Open(written.Name())
	check(t, err)
	t.Cleanup(func() { output.Close() })
	command.Stdout = written
	return &printer{Process: start(t, name, command), t: t, name: name, output: output}
}

// records returns all that the process has printed so far.
func (p *printer) records() []record {
	p.t.Helper()
	more, err := io.ReadAll(p.output)
	check(p.t, err)
	lines := strings.Split(p.unparsed+string(more), "\n")
	p.unparsed = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		r, err := parseRecord(line)
		if err != nil {
			p.t.Fatalf("%s printed %q: %v", p.name, line, err)
		}
		p.parsed = append(p.parsed, r)
	}
	return p.parsed
}

// start starts a process whose log is an artifact of the test. A failed test shows the log's end.
func start(t *testing.T, name string, command *exec.Cmd) *processtest.Process {
	t.Helper()
	const lines = 20
	p := processtest.Launch(t, logOf(t, name), command)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s said last:\n%s", name, p.LastLines(lines))
		}
	})
	return p
}

func logOf(t *testing.T, name string) string { return filepath.Join(t.ArtifactDir(), name+".log") }
