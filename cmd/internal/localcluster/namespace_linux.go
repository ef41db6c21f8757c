package localcluster

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// newNamespace creates a network namespace. It has no name, so it ends with the file and its last process.
func newNamespace() (namespace *os.File, err error) {
	err = onThread(func() error {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			namespace, err = os.Open(threadNamespace)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("no network namespace (%w); run as root, or under \"unshare -rn\"", err)
	}
	return namespace, nil
}

func inNamespace(namespace *os.File, do func() error) error {
	return onThread(func() error {
		if err := enter(namespace); err != nil {
			return err
		}
		return do()
	})
}

// onThread calls a function that may change the namespace of its thread, and then changes it back.
func onThread(do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer home.Close()
	// Root of a user namespace may be allowed to leave, but not to return.
	if err := enter(home); err != nil {
		return err
	}
	defer func() {
		if err := enter(home); err != nil {
			panic(fmt.Sprintf("a thread cannot return to its network namespace: %v", err))
		}
	}()
	return do()
}

func enter(namespace *os.File) error { return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET) }
