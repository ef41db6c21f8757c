package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// conversion is the progress of converting the journal's files from batch version 2 to version 3,
// which allows extents. The package comment says why no batch of version 2 may stay.
type conversion uint8

const (
	unconverted conversion = iota
	converting
	converted
	// conversionFailed: a file could not be made or removed. The journal tries again only after the
	// next Open.
	conversionFailed
)

// convert takes the next step of the conversion, if there is one:
//
//  1. Replace each free file that has batches of version 2 by an empty one.
//  2. Write all images again, in version 3, into the next file. That frees all other files.
//  3. Repeat step 1 for the files that are free now.
//
// The journal is whole after each step, so a crash only interrupts the conversion.
func (j *Journal) convert() {
	if j.conversion != converting || j.creating || j.removing {
		return
	}

	old := slices.IndexFunc(j.free, func(s *slot) bool { return s.hasVersion2 })
	// The journal must keep a free file for its next roll, so it may have to create a file before it removes one.
	canSpareFile := len(j.free) > 1 && j.count > minFiles
	switch {
	case old >= 0 && canSpareFile:
		j.removeSlot(old)
	case old >= 0 && j.opts.HasSpace(j.opts.FileBytes):
		j.createSlot(j.stepEnded)
	case old >= 0:
		// The conversion goes on after a later batch, when there is space.
	case slices.ContainsFunc(j.live, func(f *file) bool { return f.slot.hasVersion2 }):
		// Step 2 is due. But a batch in flight may free the old files, so wait for its end.
		j.rewriteDue = !j.inFlight
	default:
		j.conversion = converted
		j.traceMark("journal: converted")
	}
}

// removeSlot removes the file j.free[k] from the disk.
func (j *Journal) removeSlot(k int) {
	j.assertNotLive(j.free[k])
	name := j.free[k].name
	j.free = slices.Delete(j.free, k, k+1)
	j.count--
	j.removing = true

	j.disk.Remove(name)
	j.disk.Sync(j.opts.Folder, func(syncErr error) {
		// The sync of a folder does not report a failed removal, so a listing must show that the file is gone.
		j.disk.List(j.opts.Folder, func(left []env.FileInfo, err error) {
			j.removing = false
			err = errors.Join(syncErr, err)
			if slices.ContainsFunc(left, func(f env.FileInfo) bool { return f.Name == name }) {
				err = env.ErrIO
			}
			if err != nil {
				err = fmt.Errorf("remove %s: %w", name, err)
			}
			j.stepEnded(err)
		})
	})
}

func (j *Journal) stepEnded(err error) {
	if err != nil {
		j.conversion = conversionFailed
		j.traceNoRoom(err)
	}
	j.convert()
}
