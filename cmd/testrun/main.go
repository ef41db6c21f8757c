// Command testrun runs "go test" and shows its progress: a line for each package that ends, the
// output of failed tests, and the names of tests that take long. It ends with a summary of the
// failures, and with the exit code of "go test".
//
//	go run ./cmd/testrun ./...
//
// The arguments are those of "go test". Packages start in the order of the arguments, so name the
// slowest first. testrun needs only Go and the project's modules, so it also runs on a machine
// without network.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// quiet: if there was no output for this long, the names of the running tests are printed.
const quiet = 30 * time.Second

func main() {
	code, err := run(os.Args[1:], os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
	}
	os.Exit(code)
}

// run runs "go test" with some arguments and returns its exit code.
func run(args []string, out io.Writer) (int, error) {
	// Ctrl-C also reaches "go test", and stops it. Ignore the signal in this process, so that the
	// summary is still printed.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	command := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	command.Stderr = os.Stderr
	events, err := command.StdoutPipe()
	if err != nil {
		return 1, err
	}
	if err := command.Start(); err != nil {
		return 1, fmt.Errorf("start go test: %w", err)
	}
	r := newReport(out)
	follow(r, lines(events))
	err = command.Wait()
	r.summary()
	var ended *exec.ExitError
	switch {
	case errors.As(err, &ended):
		return max(1, ended.ExitCode()), nil
	case err != nil:
		return 1, err
	case r.failures() > 0:
		return 1, errors.New("go test ended well though tests failed")
	}
	return 0, nil
}

// lines returns the lines of a stream, of any length.
func lines(from io.Reader) <-chan []byte {
	list := make(chan []byte)
	go func() {
		defer close(list)
		for r := bufio.NewReader(from); ; {
			line, err := r.ReadBytes('\n')
			if len(line) > 0 {
				list <- line
			}
			if err != nil {
				return
			}
		}
	}()
	return list
}

// follow passes each line to the report. If nothing was printed for a while, the report also names
// the running tests.
func follow(r *report, lines <-chan []byte) {
	const look = time.Second
	ticker := time.NewTicker(look)
	defer ticker.Stop()
	for {
		select {
		case line, more := <-lines:
			if !more {
				return
			}
			r.take(line)
		case <-ticker.C:
			r.tick(time.Now(), quiet)
		}
	}
}
