//go:build linux

package main_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// newJournalCluster returns a node whose journal is in a folder of its own, and which has one record.
func newJournalCluster(t *testing.T) (c *processtest.Cluster, journal string) {
	journal = t.TempDir()
	must(t, os.Mkdir(filepath.Join(journal, "lost+found"), 0))
	c = processtest.NewCluster(t, 1, processtest.Setup{Founder: []string{"--journal", journal}})
	c.Command("topic", "create", "orders", "--partitions", "1")
	c.Command("produce", "--topic", "orders", "kept")
	return c, journal
}

// describeFiles returns the size and time of all files below some folders.
func describeFiles(t *testing.T, folders ...string) map[string]string {
	t.Helper()
	found := make(map[string]string)
	for _, folder := range folders {
		must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return nil // missing, or lost+found
			}
			info, err := entry.Info()
			if err == nil {
				found[path] = fmt.Sprint(info.Size(), info.ModTime())
			}
			return err
		}))
	}
	return found
}

func TestRealJournalOfAnotherFolderIsRefused(t *testing.T) {
	t.Parallel()
	c, journal := newJournalCluster(t)
	data := c.Nodes[0].Data
	other, otherJournal := newJournalCluster(t)
	other.Nodes[0].Process.Terminate()
	empty := t.TempDir()
	missing := filepath.Join(empty, "missing")
	address := processtest.FreeAddress(t)

	wantRefused := func(says string, args ...string) {
		t.Helper()
		out := reprise.Run(t, "", args...)
		if out.Code != 1 || !strings.Contains(out.Errors, says) {
			t.Errorf("%q: exit code %d, want %q in:\n%s", args, out.Code, says, out.Errors)
		}
	}
	wantRefused("another process is using it", "serve", "--init", "--listen", address, "--data", missing, "--journal", journal)
	c.Nodes[0].Process.Terminate()

	withJournal := folderWithFiles(t, "identity", "", "journal/00", "")
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(filepath.Join(data, "groups"), link))
	folders := []string{data, journal, otherJournal, empty, withJournal}
	before := describeFiles(t, folders...)
	for _, bad := range []struct{ data, journal, says string }{
		{data, missing, "the journal is missing"},
		{data, empty, "the journal is missing"},
		{data, "", "its journal is kept in another folder"},
		{data, otherJournal, "belongs to another data folder"},
		{missing, journal, "the data folder is empty, but there is a journal"},
		{withJournal, journal, "there are two journals"},
		{withJournal, empty, "first move the journal"},
		{journal, data, "is the data folder of a node"},
		{data, data + "/.", "is the data folder;"},
		{missing, missing, "is the data folder;"},
		{data, filepath.Join(data, "groups", "x"), "uses groups"},
		{data, filepath.Join(link, "x"), "uses groups"},
		{data, filepath.Join(data, "journal"), "uses journal"},
		{filepath.Join(empty, "journal"), empty, "among the journal's files"},
		{missing, filepath.Join(data, "identity"), "a file stands where a folder belongs"},
	} {
		serve := []string{"serve", "--init", "--listen", address, "--data", bad.data}
		if bad.journal != "" {
			serve = append(serve, "--journal", bad.journal)
		}
		wantRefused(bad.says, serve...)
		wantRefused(bad.says, append(serve, "--check")...)
	}
	recovers := []string{"recover", "--force", "--yes", "--data", data}
	wantRefused("its journal is kept in another folder", recovers...)
	wantRefused("does not exist", append(recovers, "--journal", missing)...)
	wantRefused("belongs to another data folder", append(recovers, "--journal", otherJournal)...)
	if after := describeFiles(t, folders...); !maps.Equal(before, after) {
		t.Errorf("the files were\n%v\nand are\n%v", before, after)
	}
}

func TestRealRecoveryWithAJournalFolder(t *testing.T) {
	t.Parallel()
	c, journal := newJournalCluster(t)
	node := c.Nodes[0]
	recoverWith := func(folder string, flags ...string) processtest.Outcome {
		return reprise.Run(t, "", append([]string{"recover", "--yes", "--data", node.Data, "--journal", folder}, flags...)...)
	}
	rebuildWith := func(folder string) {
		t.Helper()
		if out := recoverWith(folder, "--force"); out.Code != 0 {
			t.Fatalf("recover with %s: %+v", folder, out)
		}
		c.Serve(node, "--journal", folder)
		processtest.Await(t, "the record", func() error {
			if out := c.Attempt("consume", "--topic", "orders", "--from", "earliest", "--until-end"); out.Output != "kept\n" {
				return fmt.Errorf("%+v", out)
			}
			return nil
		})
		node.Process.Terminate()
	}
	node.Process.Terminate()
	if out := recoverWith(journal); !strings.Contains(out.Output, "No recovery is needed") {
		t.Errorf("with its journal: %+v", out)
	}
	rebuildWith(journal)

	// The journal's disk is lost, and later turns up again.
	replacement := t.TempDir()
	if out := recoverWith(replacement); out.Code != 1 || !strings.Contains(out.Errors, "journal is damaged or missing") {
		t.Errorf("without --force: %+v", out)
	}
	rebuildWith(replacement)
	out := reprise.Run(t, "", "serve", "--listen", node.Address, "--data", node.Data, "--journal", journal)
	if out.Code != 1 || !strings.Contains(out.Errors, "belongs to another data folder") {
		t.Errorf("with the former journal: %+v", out)
	}
}
