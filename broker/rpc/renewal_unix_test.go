//go:build unix

package rpc_test

import (
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// While the disk of its TLS files hangs, a node takes connections. A named pipe
// without a writer stands for that disk.
func TestTLSFilesThatHang(t *testing.T) {
	a := newAuthority(t)
	files := a.issue("node")
	credentials, err := files.ServerCredentials()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(files.Key); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(files.Key, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		// A writer that comes and goes ends the read.
		if pipe, err := os.OpenFile(files.Key, os.O_RDWR, 0); err == nil {
			os.Remove(files.Key)
			pipe.Close()
		}
	})
	client, err := a.issue("client").ClientCredentials()
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		ours, theirs := net.Pipe()
		go client.Client.ClientHandshake(t.Context(), "127.0.0.1:1", theirs)
		ended := make(chan error, 1)
		go func() {
			_, _, err := credentials.Server.ServerHandshake(ours)
			ended <- err
		}()
		select {
		case err := <-ended:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(30 * time.Second):
			t.Fatal("the handshake waits for the files")
		}
		ours.Close()
	}
}
