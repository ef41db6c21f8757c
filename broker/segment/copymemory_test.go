package segment

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

func importInto(d *disktest.Disk, c *Cache, number int, manifest []File) *Import {
	return NewImport(Log{Files: d.Files, Folder: fmt.Sprintf("copy%d/", number), Group: testGroup, Cache: c}, manifest)
}

func TestCopiesWaitForTheDiskTogether(t *testing.T) {
	d, paused := disktest.New(1), false
	c := &Cache{PauseCopies: func(p bool) { paused = p }}
	for i := range 4 * copyLoads {
		if paused {
			t.Fatalf("paused after %d pieces", i)
		}
		importInto(d, c, i, []File{{1, 1 << 30}}).Write(1, 0, make([]byte, MaxCopyBytes/4))
	}
	if !paused {
		t.Fatal("the copies go on before the disk has answered")
	}
	if d.Run(); paused || c.unwritten != 0 {
		t.Fatalf("in the end, paused is %t, and %d bytes count as unwritten", paused, c.unwritten)
	}
}

func TestCopiesAreVerifiedInTurn(t *testing.T) {
	const copies = 5 * copyLoads
	whole, _ := smallLog(t)
	d, verified := disktest.New(1), 0
	var loaded []func() // each holds the memory of a load
	c := &Cache{MaxBytes: 1 << 20, Compute: func(_ int, work, done func()) { work(); loaded = append(loaded, done) }}
	for i := range copies {
		im := importInto(d, c, i, manifestOf(whole))
		im.log.Limits = new(*im.log.Limits.OrDefault())
		im.log.Limits.JobBytes = 1
		copyFrom(whole, im, 1<<20)
		im.Finish(&Tail{}, func(_ *Store, err error) {
			if verified++; err != nil {
				t.Error(err)
			}
		})
	}
	most := 0
	for d.Run(); len(loaded) > 0; d.Run() {
		most = max(most, len(loaded))
		loaded[0]()
		loaded = loaded[1:]
	}
	if most != copyLoads || verified != copies {
		t.Errorf("%d copies are verified, with up to %d loads at a time", verified, most)
	}
}
