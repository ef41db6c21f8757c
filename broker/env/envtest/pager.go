package envtest

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

func testPager(t *testing.T, w World) {
	b := newBench(t, w)
	pager, ok := b.disk.(files.Pager)
	if !ok {
		t.Skip("this disk has no cache")
	}
	content := strings.Repeat("abcdefg", 20_000)
	ticket := b.ticket()
	b.callDisk(func(d env.Disk) {
		d.Create("f", 0)
		pager.WriteCached("f", 0, []byte(content))
		pager.WriteBack(ticket, "f", 0, len(content))
	})
	_, err := b.loadedWith(ticket)
	if err := errors.Join(err, b.sync("f")); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name             string
		position, length int
		want             string
		err              error
	}{
		{"f", 5, 100_000, content[5:100_005], nil},
		{"f", 70_000, 100_000, content[70_000:], nil},
		{"f", len(content) + 1, 10, "", nil},
		{"missing", 0, 10, "", env.ErrNotExist},
	} {
		got, err := b.loadInPieces(pager, files.Piece{Name: c.name, Position: int64(c.position), Length: c.length})
		if string(got) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%d bytes at %d of %s: got %d, want %d; error %v", c.length, c.position, c.name, len(got), len(c.want), err)
		}
	}
}

// loadInPieces asks the cache first, and then the device.
func (b *bench) loadInPieces(pager files.Pager, p files.Piece) ([]byte, error) {
	for {
		ticket := b.ticket()
		b.host.Do(func() { pager.LoadPiece(ticket, p) })
		data, err := b.loadedWith(ticket)
		if !errors.Is(err, files.ErrPartial) {
			return data, err
		}
		if len(data) < len(p.Data)+p.DeviceBytes {
			b.t.Fatalf("a piece of %d bytes has led from %d bytes to %d", p.DeviceBytes, len(p.Data), len(data))
		}
		p.Data = data
		p.DeviceBytes = 10_000
	}
}
