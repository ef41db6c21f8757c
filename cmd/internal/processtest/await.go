//go:build linux

package processtest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// Patience is how long a test waits for a condition before it fails. It only prevents hangs, and
// says nothing about how fast the broker must be.
const Patience = time.Minute

// Await calls done again and again, until it returns no error. The test ends if that takes longer
// than Patience.
func Await(t *testing.T, what string, done func() error) {
	t.Helper()
	// Not t.Context, which has ended when a cleanup waits.
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := launch.Retry(ctx, done); err != nil {
		t.Fatalf("after %v still not: %s: %v", Patience, what, err)
	}
}

// FreeAddress returns a TCP address that no other test uses until this test ends.
func FreeAddress(t *testing.T) string {
	t.Helper()
	address, release, err := launch.ClaimAddress()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return address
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
