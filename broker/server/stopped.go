package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/recovery"
)

// Stopped is the folders of a node that does not run. No node can start on them until Close.
type Stopped struct {
	paths  Folders
	folder *lockedFolders
}

// OpenStopped locks the folders of an existing node. A journal folder without a journal counts as a lost journal.
func OpenStopped(paths Folders) (*Stopped, error) {
	path := paths.Data
	own, err := statOwnFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%q is not the data folder of a node: there is no file %s in it", path, bootstrap.IdentityFile)
	case err == nil && osenv.Owner(own) != os.Geteuid() && os.Geteuid() == 0:
		return nil, fmt.Errorf("data folder %q belongs to user %d, whose node could not use the files that root creates; run this command with sudo -u '#%[2]d'", path, osenv.Owner(own))
	case paths.Journal != "" && !exists(paths.Journal):
		return nil, fmt.Errorf("journal folder %q does not exist; mount its disk, or name an empty folder if the journal is lost", paths.Journal)
	}
	if err := paths.checkJournal(); err != nil && !errors.Is(err, bootstrap.ErrNoJournal) {
		return nil, err
	}
	folder, err := paths.lock()
	if errors.Is(err, syscall.EWOULDBLOCK) && osenv.InUse(path) {
		return nil, fmt.Errorf("data folder %q is in use; stop its node first, and name each folder once", path)
	}
	if err != nil {
		return nil, err
	}
	return &Stopped{paths, folder}, nil
}

// statOwnFile finds a file that marks a data folder. Without an identity, the journal names the node.
func statOwnFile(data string) (info fs.FileInfo, err error) {
	for _, name := range []string{bootstrap.IdentityFile, bootstrap.JournalFolder, bootstrap.PairingFile} {
		info, err = os.Stat(filepath.Join(data, name))
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return info, err
}

// Close unlocks the folder.
func (s *Stopped) Close() error { return s.folder.Close() }

// Inspect runs recovery.Inspect.
func (s *Stopped) Inspect(ctx context.Context, verify bool) (found *recovery.Folder, err error) {
	err = s.run(ctx, func(w broker.World, done func(error)) env.Process {
		return recovery.Inspect(recovery.Options{Node: broker.DefaultConfig(), Verify: verify}, w, func(f *recovery.Folder, err error) {
			found = f
			done(err)
		})
	})
	return found, err
}

// Holdings runs recovery.ReadHoldings.
func (s *Stopped) Holdings(ctx context.Context) (recovery.Holdings, error) {
	var found recovery.Holdings
	err := s.run(ctx, func(w broker.World, done func(error)) env.Process {
		return recovery.ReadHoldings(recovery.Options{Node: broker.DefaultConfig()}, w, func(h recovery.Holdings, err error) {
			found = h
			done(err)
		})
	})
	return found, err
}

// Apply runs recovery.Apply.
func (s *Stopped) Apply(ctx context.Context, plan *recovery.Plan) error {
	return s.run(ctx, func(w broker.World, done func(error)) env.Process {
		cfg := broker.DefaultConfig()
		cfg.Codecs = allCodecs()
		return recovery.Apply(recovery.Options{Node: cfg}, w, plan, done)
	})
}

// run drives a process on the folder until its first result.
func (s *Stopped) run(ctx context.Context, start func(w broker.World, done func(error)) env.Process) (err error) {
	result := make(chan error, 1)
	done := func(err error) {
		select {
		case result <- err:
		default:
		}
	}
	driver := osenv.NewDriver()
	disk := osenv.NewDisk(s.folder, s.folder.data.Free, driver)
	defer disk.Close()
	defer driver.Stop()
	disk.TellDenied(done) // or the file would be taken for damaged
	disk.TellShortage(done)
	driver.Start(start(broker.World{Clock: driver.Clock(), Disk: disk, Random: prng.New(seed()), Paired: s.folder.paired}, done))
	select {
	case err = <-result:
	case <-ctx.Done():
		err = errors.New("interrupted")
	}
	if err == nil {
		return nil
	}
	role, path := s.paths.Blame(err)
	if remedy := osenv.Remedy(path, err); remedy != "" {
		err = fmt.Errorf("%s (%w)", remedy, err)
	}
	return fmt.Errorf("%s %q: %w", role, path, err)
}
