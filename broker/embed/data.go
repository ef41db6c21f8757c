package embed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// dataFolder is the folder of a cluster. It has a folder for each node: node-1, node-2 and so on.
type dataFolder struct {
	path string
	// kept locks a folder that outlasts the cluster. It is nil for a temporary folder.
	kept *osenv.Folder
	// hadNodes: an earlier cluster has used the folder.
	hadNodes bool
	// closed makes a second close do nothing.
	closed bool
}

// openData makes a temporary folder, or locks Config.Data.
func openData(cfg Config) (*dataFolder, error) {
	if cfg.Data == "" {
		path, err := os.MkdirTemp(cfg.Dir, "reprise-")
		if err != nil {
			return nil, fmt.Errorf("make a folder for the nodes' data: %w", err)
		}
		return &dataFolder{path: path}, nil
	}

	if exists(filepath.Join(cfg.Data, bootstrap.IdentityFile)) {
		return nil, fmt.Errorf("data folder %q belongs to a single node; run it with 'reprise serve', or choose another folder", cfg.Data)
	}
	kept, err := osenv.OpenFolder(cfg.Data)
	if err != nil {
		return nil, err
	}
	d := &dataFolder{path: cfg.Data, kept: kept}
	if err := d.fit(cfg.Nodes); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// fit checks that the folder is new, or is that of so many nodes. It records the number in a new folder.
func (d *dataFolder) fit(nodes int) error {
	had := maxNodes
	for had > 0 && !exists(d.ofNode(had)) {
		had--
	}
	// A start that failed before its first node began has left only an empty folder.
	if had > 0 && !exists(filepath.Join(d.ofNode(1), bootstrap.IdentityFile)) && os.Remove(d.ofNode(had)) == nil {
		had = 0
	}
	if had > 0 && had != nodes {
		return fmt.Errorf("data folder %q has the data of %d nodes, not of %d; ask for %[2]d, or choose another folder", d.path, had, nodes)
	}
	d.hadNodes = had > 0

	// The last node's folder is made first, so that the number is known even if the start is interrupted.
	return os.MkdirAll(d.ofNode(nodes), 0o750)
}

// ofNode returns the data folder of the node with a number.
func (d *dataFolder) ofNode(number int) string { return nodeFolder(d.path, number) }

func nodeFolder(parent string, number int) string {
	return filepath.Join(parent, "node-"+strconv.Itoa(number))
}

// close removes a temporary folder, and unlocks any other.
func (d *dataFolder) close() error {
	if d.closed {
		return nil
	}
	d.closed = true
	if d.kept != nil {
		return d.kept.Close()
	}
	return os.RemoveAll(d.path)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
