//go:build linux

package processtest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Patience is how long a test waits for a condition before it fails. It only prevents hangs, and
// says nothing about how fast the broker must be.
const Patience = time.Minute

// Await calls done again and again, until it returns no error. The test ends if that takes longer
// than Patience.
func Await(t *testing.T, what string, done func() error) {
	t.Helper()
	const pause = 20 * time.Millisecond
	for begun := time.Now(); ; time.Sleep(pause) {
		err := done()
		if err == nil {
			return
		}
		if time.Since(begun) > Patience {
			t.Fatalf("after %v still not: %s: %v", Patience, what, err)
		}
	}
}

// FreeAddress returns a TCP address that no other test uses until this test ends. It holds the UDP
// port of the same number open as a lock, so other calls of FreeAddress skip the number. The port
// is below the ephemeral range, so no outgoing connection takes it while a node restarts.
func FreeAddress(t *testing.T) string {
	t.Helper()
	const first, last, tries = 15000, 30000, 1000
	for range tries {
		address := fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(last-first))
		claim, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			t.Cleanup(func() { claim.Close() })
			return address
		}
		claim.Close()
	}
	t.Fatalf("no free port between %d and %d", first, last)
	return ""
}

// Probe requests a page of a node's monitor. It returns an error unless the status is 200 and the
// page, with a line break before it, contains part.
func Probe(address, path, part string) error {
	r, err := http.Get("http://" + address + path)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err == nil && (r.StatusCode != http.StatusOK || !strings.Contains("\n"+string(body), part)) {
		err = fmt.Errorf("%s: %s\n%s\nwant %q", path, r.Status, body, part)
	}
	return err
}
