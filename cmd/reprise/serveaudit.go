package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// The values of --audit-log that are not opened as files. systemd's standard output is a socket, which cannot be
// opened by that name.
const (
	auditToLog    = "log"
	auditOff      = "off"
	auditToStdout = "/dev/stdout"
)

func (f *serveFlags) auditsToFile() bool {
	return f.auditLog != auditToLog && f.auditLog != auditOff && f.auditLog != auditToStdout
}

// checkAuditLog checks --audit-log, and writes nothing.
func (f *serveFlags) checkAuditLog() error {
	if !f.auditsToFile() {
		return nil
	}
	// Otherwise a guess such as "none" or "json" would name a file.
	if !strings.ContainsAny(f.auditLog, `./\`) {
		return cli.Usagef("--audit-log %q: write log, off, or the path of a file, such as ./audit.json", f.auditLog)
	}
	if info, err := os.Stat(f.auditLog); err == nil && info.IsDir() {
		return cli.Usagef("--audit-log %s is a folder; name a file in it", f.auditLog)
	}
	if _, err := os.Stat(filepath.Dir(f.auditLog)); err != nil {
		return fmt.Errorf("--audit-log: %w; create the folder first", err)
	}
	return nil
}

// openAuditLog returns the handler for server.Config.Audit, which is nil if there is no audit log.
func (f *serveFlags) openAuditLog(cmd *cobra.Command) (_ slog.Handler, closeLog func(), _ error) {
	switch f.auditLog {
	case auditOff:
		return nil, func() {}, nil
	case auditToLog:
		// The audit log counts what it drops, so nothing below it may drop a line.
		return slog.NewTextHandler(f.logWriter.Blocking(), nil), func() {}, nil
	case auditToStdout:
		return slog.NewJSONHandler(cmd.OutOrStdout(), nil), func() {}, nil
	}
	file := &rotatedFile{name: f.auditLog}
	if err := file.follow(); err != nil {
		return nil, nil, fmt.Errorf("--audit-log: %w; name a file that the node's user may write", err)
	}
	// A write may hang with its disk, so the command does not wait for the file's mutex.
	return slog.NewJSONHandler(cli.Escaping(file), nil), func() { go file.close() }, nil
}

// rotatedFile appends lines to whichever file has its name. So a tool may rename, delete or truncate the file,
// and need not tell the node.
type rotatedFile struct {
	name string

	mu   sync.Mutex
	file *os.File
	info os.FileInfo // of file
	// torn: the last write has left a part of a line.
	torn bool
}

// Write appends a line.
func (r *rotatedFile) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.follow(); err != nil {
		return 0, err
	}
	if r.torn {
		if _, err := io.WriteString(r.file, "\n"); err != nil {
			return 0, err
		}
	}
	n, err := r.file.Write(line)
	r.torn = err != nil && n > 0
	return n, err
}

// follow opens the file that has the name now, unless that one is open.
func (r *rotatedFile) follow() error {
	if named, err := os.Stat(r.name); err == nil && r.file != nil && os.SameFile(named, r.info) {
		return nil
	}
	// Without O_NONBLOCK, a named pipe without a reader would make the node hang at its start.
	file, err := os.OpenFile(r.name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	_ = r.file.Close() // each write has returned its own error; file may be nil
	r.file = file
	r.info = info
	r.torn = false
	return nil
}

func (r *rotatedFile) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.file.Close() // each write has returned its own error
}
