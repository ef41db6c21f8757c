//go:build !unix

package backupdir

import (
	"errors"
	"os"
)

// lock admits only readers, because this system can neither lock nor sync a folder.
func lock(_ *os.File, exclusive bool) error {
	if exclusive {
		return errors.New("backups are written on Linux, macOS and BSD only; this system can verify and restore them")
	}
	return nil
}
