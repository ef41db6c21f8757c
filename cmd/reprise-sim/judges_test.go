package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/story"
)

// Each promise in docs/design/judges.md names, for both ways to fail, verdicts or tests that exist.
func TestPromisesHaveJudges(t *testing.T) {
	root := os.DirFS("../..")
	page, err := fs.ReadFile(root, "docs/design/judges.md")
	if err != nil {
		t.Fatal(err)
	}
	tests, quoted := testSources(t, root, "broker")+testSources(t, root, "cmd"), regexp.MustCompile("`(.+?)`")
	for _, row := range regexp.MustCompile(`(?m)^\| (.+) \|(.*)\|(.*)\|$`).FindAllStringSubmatch(string(page), -1)[1:] {
		if !quoted.MatchString(row[2]) || !quoted.MatchString(row[3]) {
			t.Errorf("%s: a judge is missing", row[1])
		}
		for _, match := range quoted.FindAllStringSubmatch(row[2]+row[3], -1) {
			if name := match[1]; story.Seen[name].What+story.Inside[name].What == "" && !strings.Contains(tests, "\nfunc "+name+"(") {
				t.Errorf("%s: %s is neither a verdict nor a test", row[1], name)
			}
		}
	}
}

func testSources(t *testing.T, root fs.FS, folder string) string {
	var all strings.Builder
	err := fs.WalkDir(root, folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(root, path)
		all.Write(source)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
