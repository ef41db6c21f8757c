package cli_test

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// A log reader that stops reading does not block the program. When it continues, it gets the number
// of dropped lines.
func TestLogWithoutAReader(t *testing.T) {
	const lines = 1000
	r, w := io.Pipe()
	log := cli.NewLogWriter(w)
	for i := range lines {
		if n, err := fmt.Fprintf(log, "line %d\n", i); n == 0 || err != nil {
			t.Fatalf("line %d: %d, %v", i, n, err)
		}
	}
	read := bufio.NewReader(r)
	next := func() string {
		line, err := read.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return line
	}
	if line := next(); line != "line 0\n" {
		t.Errorf("the first line is %q", line)
	}
	// The LogWriter takes a moment to notice that its output is being read again, and drops lines
	// until then. So keep writing.
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			default:
				fmt.Fprintln(log, "more")
			}
		}
	}()
	if line := next(); !strings.Contains(line, "left out") || !strings.Contains(line, "lines=") {
		t.Errorf("the next line is %q", line)
	}
	if line := next(); line != "more\n" {
		t.Errorf("then comes %q", line)
	}
	r.Close() // a closed reader does not block the program either
	close(stop)
	<-stopped
}
