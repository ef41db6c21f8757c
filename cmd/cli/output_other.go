//go:build !unix

package cli

import "os"

// awaitNoReader returns false, because only a write tells on this system.
func awaitNoReader(*os.File) bool { return false }
