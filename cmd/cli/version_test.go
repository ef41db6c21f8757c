package cli

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

// Two builds of different code have different versions.
func TestVersion(t *testing.T) {
	const revision = "831fe4d79858f9763aab3b46f5858867e7c21205"
	build := func(module string, settings ...string) *debug.BuildInfo {
		info := &debug.BuildInfo{Main: debug.Module{Version: module}}
		for i := 0; i < len(settings); i += 2 {
			info.Settings = append(info.Settings, debug.BuildSetting{Key: settings[i], Value: settings[i+1]})
		}
		return info
	}
	for _, c := range []struct {
		what string
		info *debug.BuildInfo
		want string
	}{
		{"go install MODULE@v1.2.3", build("v1.2.3"), "v1.2.3"},
		{"go install MODULE@main", build("v0.0.0-20261222075720-831fe4d79858"), Release + "+831fe4d79858"},
		{"a clean clone", build("v0.0.0-20261222075720-831fe4d79858", "vcs.revision", revision, "vcs.modified", "false"), Release + "+831fe4d79858"},
		{"a changed clone", build("v0.0.0-20261222075720-831fe4d79858+dirty", "vcs.revision", revision, "vcs.modified", "true"), Release + "+831fe4d79858-dirty"},
		{"an older Go", build("(devel)", "vcs.revision", revision), Release + "+831fe4d79858"},
		{"a build without a stamp", build("(devel)"), unknownVersion},
		{"a test", build(""), unknownVersion},
	} {
		if got := versionOf(stampOf(c.info)); got != c.want {
			t.Errorf("%s has version %q, want %q", c.what, got, c.want)
		}
	}
	for linked, want := range map[string]string{
		"831fe4d79858":       Release + "+831fe4d79858",
		"831fe4d79858-dirty": Release + "+831fe4d79858-dirty",
		"0.5.7+831fe4d79858": "0.5.7+831fe4d79858",
		"1.2.3":              "1.2.3",
		"20270101":           "20270101",
	} {
		if got := Version(linked); got != want {
			t.Errorf("%q, set at link time, becomes %q, want %q", linked, got, want)
		}
	}
}

func TestReleaseHasUpgradeNotes(t *testing.T) {
	page, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if heading := "\n## " + Release + "\n"; !strings.Contains(string(page), heading) {
		t.Errorf("CHANGELOG.md lacks the heading %q", heading)
	}
}
