package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/packages"

	"github.com/reprise-mq/reprise/cmd/detvet/rules"
)

const root = "../.."

// TestTree runs every rule over the whole module, its tests included.
func TestTree(t *testing.T) {
	watch(t)
	config := &packages.Config{
		// No rule needs the syntax of imported packages.
		Mode:  packages.LoadSyntax | packages.NeedModule,
		Dir:   root,
		Tests: true,
	}
	all, err := packages.Load(config, "./...")
	if err != nil {
		t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(p *packages.Package) bool {
		// Skip all ill-typed packages, but report only those with errors of their own. The others
		// merely import a broken package.
		if len(p.Errors) > 0 {
			t.Errorf("%s does not build: %v", p.PkgPath, p.Errors)
		}
		return p.IllTyped
	})
	graph, err := checker.Analyze(rules.All(), all, nil)
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]bool)
	for _, action := range graph.Roots {
		if action.Err != nil {
			t.Errorf("%s: %v", action, action.Err)
		}
		for _, d := range action.Diagnostics {
			at := action.Package.Fset.Position(d.Pos)
			// A package is loaded both with and without its tests, so a finding may come twice.
			line := fmt.Sprintf("%s:%d: %s [%s]", relative(t, at.Filename), at.Line, d.Message, action.Analyzer.Name)
			if !found[line] {
				found[line] = true
				t.Error(line)
			}
		}
	}
}

// TestLinks: the links in documents lead to existing files and headings.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)\s]+)\)`)
	for _, document := range files(t, ".md") {
		for _, match := range link.FindAllStringSubmatch(read(t, document), -1) {
			to := match[1]
			if strings.Contains(to, "://") || strings.HasPrefix(to, "mailto:") {
				continue
			}
			target := document
			name, anchor, _ := strings.Cut(to, "#")
			if name != "" {
				target = filepath.Join(filepath.Dir(document), name)
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s: the link to %s leads nowhere", document, to)
			} else if anchor != "" && !slices.Contains(anchors(read(t, target)), anchor) {
				t.Errorf("%s: the link to %s names no heading", document, to)
			}
		}
	}
}

// anchors returns the names under which GitHub lets links refer to the headings of a document.
func anchors(document string) []string {
	heading := regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation := regexp.MustCompile(`[^\pL\pN _-]`)
	var names []string
	for _, match := range heading.FindAllStringSubmatch(document, -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		names = append(names, strings.ReplaceAll(words, " ", "-"))
	}
	return names
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestFolders: there are no top-level folders except the planned ones.
func TestFolders(t *testing.T) {
	rooms := []string{".ci", "broker", "checker", "cmd", "docs", "histories", "netsim", "sim", "workloads"}
	for _, file := range files(t, "") {
		first, _, inFolder := strings.Cut(file, "/")
		if inFolder && !slices.Contains(rooms, first) {
			t.Errorf("%s lies in a top-level folder that is not in the plan", file)
		}
	}
}

// files returns the names of the project's files that end in suffix. Without git, it also returns
// files that are not under version control.
func files(t *testing.T, suffix string) []string {
	t.Helper()
	names := watch(t)
	list := exec.Command("git", "ls-files")
	list.Dir = root
	if out, err := list.Output(); err == nil {
		names = strings.Fields(string(out))
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

// watch stats every file of the project and returns the names. "go test" caches a result until one
// of the files that the test accessed changes, so this makes any change rerun the test.
func watch(t *testing.T) []string {
	t.Helper()
	var names []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			// Other tests create and remove files meanwhile.
			return nil
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "out"}, name):
			return fs.SkipDir
		case entry.IsDir():
			return nil
		}
		if _, err := os.Stat(filepath.Join(root, name)); err == nil {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func relative(t *testing.T, name string) string {
	t.Helper()
	top, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	short, err := filepath.Rel(top, name)
	if err != nil {
		t.Fatal(err)
	}
	return short
}
