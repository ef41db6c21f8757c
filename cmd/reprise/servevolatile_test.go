package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/osenv"
)

func TestDataInMemoryIsRefused(t *testing.T) {
	const memory, disk = "/dev/shm", "."
	inMemory, _ := osenv.FileSystem(memory)
	onDisk, _ := osenv.FileSystem(disk)
	if !isInMemory(inMemory) || isInMemory(onDisk) {
		t.Skipf("the test needs %s in memory and the checkout on a disk, but their file systems are %q and %q", memory, inMemory, onDisk)
	}
	const data = memory + "/not/yet/there"
	local, exposed := []string{"127.0.0.1:1"}, []string{"0.0.0.0:1"}
	for name, c := range map[string]struct {
		flags     serveFlags
		temporary string
		refused   string
	}{
		"on a disk":             {serveFlags{data: disk, listen: exposed}, "/tmp", ""},
		"data":                  {serveFlags{data: data, listen: local}, "/tmp", "--data"},
		"journal":               {serveFlags{data: disk, journal: data, listen: local}, "/tmp", "--journal"},
		"as asked":              {serveFlags{data: data, listen: exposed, volatile: true}, "/tmp", ""},
		"a test's node":         {serveFlags{data: data, listen: local}, memory, ""},
		"temporary but exposed": {serveFlags{data: data, listen: exposed}, memory, "--data"},
	} {
		t.Setenv("TMPDIR", c.temporary)
		err := c.flags.refuseVolatile()
		if (err != nil) != (c.refused != "") || err != nil && !strings.HasPrefix(err.Error(), c.refused) {
			t.Errorf("%s: got %v, want a refusal of %q", name, err, c.refused)
		}
	}
}
