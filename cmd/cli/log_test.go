package cli_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// A log reader that stops reading does not block the program. When it continues, it gets the lines that fit
// into the backlog, and the number of the others.
func TestLogWithoutAReader(t *testing.T) {
	const lineBytes, excess = 1 << 10, 1000
	const lines = cli.MaxLogBacklog/lineBytes + excess
	numbered := func(i int) string { return fmt.Sprintf("%*d\n", lineBytes-1, i) }
	r, w := io.Pipe()
	log := cli.NewLogWriter(w)
	for i := range lines {
		if n, err := io.WriteString(log, numbered(i)); n == 0 || err != nil {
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

	// The first line may have left the backlog at any time, and so have made room for one more.
	kept, lost := 0, 0
	for kept+lost < lines {
		line := next()
		if _, count, isNote := strings.Cut(line, `did not read" lines=`); isNote {
			var n int
			fmt.Sscan(count, &n)
			lost += n
		} else if line != numbered(kept+lost) {
			t.Fatalf("line %d is %q", kept+lost, strings.TrimSpace(line))
		} else {
			kept++
		}
	}
	if lost != excess && lost != excess-1 {
		t.Errorf("%d lines were kept and %d lost; %d did not fit", kept, lost, excess)
	}
	fmt.Fprintln(log, "more")
	if line := next(); line != "more\n" {
		t.Errorf("then comes %q", line)
	}

	r.Close() // a closed reader does not block the program either
	fmt.Fprintln(log, "unread")
	if _, err := fmt.Fprintln(log.Blocking(), "audit"); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a blocking write returns %v", err)
	}
}
