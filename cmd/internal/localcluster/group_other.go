//go:build !unix

package localcluster

import (
	"errors"
	"os"
	"os/exec"
)

var freezeSignal, thawSignal os.Signal

func startInGroup(*exec.Cmd, int) error { return errors.New("local nodes need Linux or macOS") }
