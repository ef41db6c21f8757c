//go:build !unix

package cli

import "os"

// awaitNoReader returns false, because only a write tells on this system.
func awaitNoReader(*os.File) bool { return false }

// roomIn returns 0, because any write may block on this system.
func roomIn(*os.File) int { return 0 }
