package server_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/server"
)

// Each file and folder of a node is in turn moved to another place, and replaced by a symbolic link.
// The node names the link and does not start. In the end it still has all records.
func TestLinksInTheDataFolder(t *testing.T) {
	c := newCluster(t, 1)
	m, p := c.machines[0], c.produce(1)
	c.awaitMore(p, 10)
	p.stop()
	m.life.Kill()
	moved := filepath.Join(t.TempDir(), "moved")
	err := filepath.WalkDir(m.folder, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || name == m.folder {
			return err
		}
		if err := errors.Join(os.Rename(name, moved), os.Symlink(moved, name)); err != nil {
			return err
		}
		if _, err := server.Start(server.Config{Data: m.folder, Listen: "no address"}); !strings.Contains(err.Error(), name+" is a symbolic link") {
			t.Errorf("%s is a link: %v", name, err)
		}
		return errors.Join(os.Remove(name), os.Rename(moved, name))
	})
	if err != nil {
		t.Fatal(err)
	}
	m.restartNode()
	c.leader()
	c.wantAll(p)
}
