//go:build linux

package tutorials

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var packages = flag.String("packages", "", "the folder with the packages for Maven and npm; 'make helpers' gives it")

// The reader of the guide to JUnit and Node.js has the packages, but neither the source nor Go nor our commands.
func TestHelpersGuide(t *testing.T) {
	const guide = checkout + "/docs/guides/junit-and-node.md"
	if _, err := parse(readFile(t, guide)); err != nil {
		t.Fatalf("%s: %v", guide, err)
	}
	if *packages == "" {
		t.Skip("needs Maven and npm: make helpers")
	}
	clone := t.TempDir()
	must(t, os.CopyFS(filepath.Join(clone, "out/dist"), os.DirFS(*packages)))
	home, err := os.UserHomeDir()
	must(t, err)
	testPage(t, guide, reader{clone: clone, variables: []string{
		"PATH=" + pathWithout(t, "go", "reprise", "reprise-sim"),
		"XDG_CACHE_HOME=" + t.TempDir(),
		"TMPDIR=" + t.TempDir(),
		// npm keeps its usual registry.
		"npm_config_userconfig=" + filepath.Join(home, ".npmrc"),
	}})
}

// pathWithout returns a folder with links to all programs of the PATH but some. Those may share their folder with
// programs that are needed, as in /usr/bin.
func pathWithout(t *testing.T, hidden ...string) string {
	links := t.TempDir()
	for folder := range strings.SplitSeq(os.Getenv("PATH"), ":") {
		programs, _ := os.ReadDir(folder) // a PATH may name folders that do not exist
		for _, program := range programs {
			_ = os.Symlink(filepath.Join(folder, program.Name()), filepath.Join(links, program.Name())) // the first wins
		}
	}
	for _, name := range hidden {
		must(t, os.RemoveAll(filepath.Join(links, name)))
	}
	return links
}
