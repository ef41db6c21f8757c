// Package backupdir reads and writes the folder of a backup. It never talks to a cluster.
//
//	manifest           the last complete backup
//	progress           what an unfinished run has copied
//	records/N.batches  record batches of one partition, in a row, as package batch draws them
//
// The manifest and the progress file are text:
//
//	reprise backup manifest 1    the file's name, and the version of the format
//	{...}                        a Manifest in JSON
//	sha256 HEX                   of all bytes before this line
//
// Version 2 adds sparse batches, Partition.Tail, Manifest.Incomplete and Manifest.Earlier. Version 3 adds batches
// with an append time, version 4 share groups, and version 5 their progress beyond the start offset. A backup is
// written in the lowest version that holds it, so that older releases read it.
//
// Both are replaced by a rename, after the record files that they list are synced. A record file never
// changes, and is removed only when neither lists it. So the last complete backup survives a crash at
// any moment. Paths are made of numbers, never of text from a manifest or a cluster.
package backupdir

import "errors"

var (
	// ErrDamaged: a file is missing, or is not as it was written. Use another copy, or back up again.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrIncomplete: the folder has no manifest. If a run was interrupted, run it again.
	ErrIncomplete = errors.New("the backup is incomplete")
	// ErrVersion: a newer release has written the folder. Use that release.
	ErrVersion = errors.New("the backup has an unknown version")
	// ErrInUse: another process writes the folder, or reads it while this one wants to write. Wait for it.
	ErrInUse = errors.New("another backup, restore or verification is using the folder")
)
