//go:build !linux

package faultydisk

import (
	"errors"
	"os"
)

var errNeedsLinux = errors.New("they need Linux")

// Serve is the server of one disk, which exists only on Linux.
func Serve() error { return errNeedsLinux }

func checkMachine() error { return errNeedsLinux }

func format(*os.File) error { return errNeedsLinux }

func mount(*os.File, Config) (*server, *os.File, error) { return nil, nil, errNeedsLinux }
