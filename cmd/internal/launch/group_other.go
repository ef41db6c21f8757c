//go:build !unix

package launch

import (
	"errors"
	"os"
	"os/exec"
)

// Freeze and Thaw exist only on Unix.
var Freeze, Thaw os.Signal

// StartInGroup fails, because only Unix has process groups.
func StartInGroup(*exec.Cmd, int) error { return errors.New("local nodes need Linux or macOS") }
