package load

import (
	"testing"
	"testing/fstest"
	"time"
)

func proc(stat, meminfo string) fstest.MapFS {
	return fstest.MapFS{"stat": {Data: []byte(stat)}, "meminfo": {Data: []byte(meminfo)}}
}

const meminfo = "MemTotal: 4096 kB\nMemAvailable:    2048 kB\n"

func TestRead(t *testing.T) {
	before := read(proc("cpu  100 0 50 9000 70 0 0 0 0 0\ncpu0 1 2 3\n", meminfo))
	after := read(proc("cpu  300 10 100 9100 90 5 5 30 0 0\n", meminfo))
	after.At = before.At.Add(2 * time.Second)
	if cores := after.CoresSince(before); cores != 1.5 || after.FreeBytes != 2<<20 {
		t.Errorf("%v cores were busy, and %d bytes are free", cores, after.FreeBytes)
	}
}

func TestASystemThatDoesNotTell(t *testing.T) {
	for _, files := range []fstest.MapFS{
		{},
		proc("cpu  0 0 0 0 0 0 0 0 0 0\n", meminfo),
		proc("cpu  1 2\n", meminfo),
		proc("cpu  1 2 3 4 5 6 7 8\n", "MemTotal: 4096 kB\n"),
	} {
		if r := read(files); r != nil {
			t.Errorf("%v gives %+v", files, r)
		}
	}
}
