package cli

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// outputPatience is how long a write may block once the program was asked to stop.
const outputPatience = time.Second

// Errors of a command's standard output and standard error.
var (
	// ErrUnread: the reader has ended, as head does. The program exits with 141, without a message.
	ErrUnread = errors.New("the reader of the output has ended")
	// ErrBlocked: the program was asked to stop, and the reader does not read. A part of the text may
	// have been written.
	ErrBlocked = errors.New("stopped while the output was blocked")
)

// output is a pipe, socket or terminal that does not keep the program from stopping.
type output struct {
	file     *os.File
	isPipe   bool
	stopping <-chan struct{}
	mu       sync.Mutex
	// text is a copy of what is being written, because a blocked write outlives the call of Write.
	text    []byte
	blocked bool // a write was left behind, and no other may follow it
	// room is how many more bytes the pipe takes, as of the time polled.
	room   int
	polled time.Time
}

// newOutput returns a writer to file whose writes block for outputPatience at most once ctx has ended.
func newOutput(ctx context.Context, file *os.File) io.Writer {
	info, err := file.Stat()
	if err != nil || info.Mode().IsRegular() {
		return file // it has no reader to wait for
	}
	return &output{file: file, isPipe: info.Mode()&fs.ModeNamedPipe != 0, stopping: ctx.Done()}
}

// Write writes text. Its errors include ErrUnread and ErrBlocked.
func (o *output) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.blocked {
		return 0, ErrBlocked
	}
	if o.takeRoom(len(text)) { // a goroutine for each record would double the cost of printing
		return o.write(text)
	}
	o.text = append(o.text[:0], text...)
	var n int
	done := make(chan error, 1)
	go func() {
		var err error
		n, err = o.write(o.text)
		done <- err
	}()
	select {
	case err := <-done:
		return n, err
	case <-o.stopping:
	}
	select {
	case err := <-done:
		return n, err
	case <-time.After(outputPatience):
		o.blocked = true
		return 0, ErrBlocked
	}
}

// takeRoom reports whether the file is a pipe that takes so many bytes without blocking.
func (o *output) takeRoom(bytes int) bool {
	// Other writers may share the pipe, so what is known of its room soon expires.
	if o.isPipe && (o.room < bytes || time.Since(o.polled) > time.Millisecond) {
		o.room, o.polled = roomIn(o.file), time.Now()
	}
	o.room -= bytes
	return o.room >= 0
}

func (o *output) write(text []byte) (int, error) {
	n, err := o.file.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		err = ErrUnread
	}
	return n, err
}

// Stat describes the file, for IsTerminal.
func (o *output) Stat() (fs.FileInfo, error) { return o.file.Stat() }

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	if w, ok := stream.(io.Writer); ok {
		stream = Raw(w)
	}
	file, ok := stream.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull) // /dev/null is a character device too, but not a terminal
	return err == nil && !os.SameFile(info, null)
}

// OutliveReaders ignores SIGPIPE, so that the program keeps running when its output pipe is closed.
// Commands that do more than print, such as serve, call it. The others exit on a closed pipe, as
// when their output goes to head.
func OutliveReaders() { signal.Ignore(syscall.SIGPIPE) }

// WhileRead returns a context that ends with the command's, or with the cause ErrUnread when the
// reader of its standard output has ended. It is for commands that may have nothing to write for a
// long time, and so would not notice.
func WhileRead(cmd *cobra.Command) context.Context {
	o, ok := Raw(cmd.OutOrStdout()).(*output)
	if !ok {
		return cmd.Context()
	}
	ctx, cancel := context.WithCancelCause(cmd.Context())
	go func() {
		if awaitNoReader(o.file) {
			// Ctrl-C ends a whole pipeline. The delay lets the signal be the cause then.
			time.AfterFunc(moment, func() { cancel(ErrUnread) })
		}
	}()
	return ctx
}
