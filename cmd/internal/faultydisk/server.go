package faultydisk

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// ServerCommand is the argument with which this package starts this program again, as the server of a disk.
const ServerCommand = "disk-server"

const (
	// answerTime limits the wait for the server. A server that takes longer is killed.
	answerTime = time.Minute
	// unmountTime is how long a server may go on serving a file system that some process still holds.
	unmountTime = 5 * time.Second
)

// order is a line of JSON on the server's input. The server answers each with an Unflushed.
type order struct {
	Action action
	Lying  bool          // of begin
	Delays Delays        // of slow
	Length time.Duration // of slow
	Speed  Speed         // of limit
	Reads  bool          // of fail
	Seed   uint64        // of cut
}

type action int

const (
	begin action = iota
	slow
	fail
	cut
	limit
)

// server is the process that serves a disk, as its parent sees it.
type server struct {
	process *launch.Process
	orders  io.WriteCloser
	answers *os.File
	decoder *json.Decoder
}

// startServer starts a command that calls Serve.
func startServer(command *exec.Cmd, log string) (*server, error) {
	answers, output, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer output.Close()
	command.Stdout = output
	s := &server{answers: answers, decoder: json.NewDecoder(answers)}
	s.orders, err = command.StdinPipe()
	if err == nil {
		s.process, err = launch.Start(command, log)
	}
	if err != nil {
		_ = answers.Close()
		return nil, fmt.Errorf("start the disk's server: %w", err)
	}
	return s, nil
}

// ask has an order carried out. After an error the server has ended, so no request waits for it.
func (s *server) ask(o order) (answer Unflushed, err error) {
	if s == nil {
		return answer, errors.New("the disk has no power")
	}
	late := time.AfterFunc(answerTime, s.kill)
	defer late.Stop()
	err = json.NewEncoder(s.orders).Encode(o)
	if err == nil {
		err = s.decoder.Decode(&answer)
	}
	if err != nil {
		return answer, cmp.Or(s.end(0), fmt.Errorf("the disk's server has ended: %w", err))
	}
	return answer, nil
}

// end gives the server some time to see the unmount and exit, because the kernel logs errors if a device goes
// before its file system. Then it makes the server exit. It returns an error if the server has failed.
func (s *server) end(patience time.Duration) error {
	select {
	case <-s.process.Ended:
	case <-time.After(patience):
	}
	_ = s.orders.Close()
	late := time.AfterFunc(answerTime, s.kill)
	defer late.Stop()
	<-s.process.Ended
	_ = s.answers.Close()
	state := s.process.Command.ProcessState
	if !state.Success() {
		return fmt.Errorf("the disk's server has failed (%v): %s", state, cmp.Or(s.process.LastLines(1), "it logged nothing"))
	}
	return nil
}

func (s *server) kill() { _ = s.process.Command.Process.Kill() }
