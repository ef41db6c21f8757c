//go:build !linux

package machine

import "errors"

// Evict works only on Linux.
func Evict(string) error { return errors.ErrUnsupported }

// Prefault does nothing.
func Prefault(int) (free func()) { return func() {} }

// FlushFileSystem writes the dirty pages of all file systems.
func FlushFileSystem(string) { Flush() }

// StartWriteBack works only on Linux.
func StartWriteBack(string) {}
