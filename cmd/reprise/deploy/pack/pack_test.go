package main

import (
	"archive/zip"
	"bytes"
	"flag"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
)

var withNFPM = flag.Bool("nfpm", false, "build packages; this compiles nfpm, and needs dpkg-deb, tar and sha256sum")

// wantOutput runs a shell command, whose output must match all patterns.
func wantOutput(t *testing.T, command string, patterns ...string) {
	t.Helper()
	out, err := exec.Command("sh", "-ec", command).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).Match(out) {
			t.Errorf("%s does not print %q:\n%s", command, pattern, out)
		}
	}
}

func TestVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	// A git hook that runs the tests sets these to the project's repository.
	t.Setenv("GIT_DIR", ".git")
	t.Setenv("GIT_INDEX_FILE", ".git/index")
	const commit = "echo >>file; git add file; git -c user.name=test -c user.email=test@example.org commit -m test"
	for _, step := range []struct{ command, given, want string }{
		{"git init", "", ""},
		{"", "v1.2.3", ""},
		{"", "1.2.3~rc1", `1\.2\.3~rc1`},
		{commit, "", cli.Release + `\.1\+\w{12}`},
		{commit, "", cli.Release + `\.2\+\w{12}`},
		{"echo >>file", "", cli.Release + `\.2\+\w{12}\.dirty`},
	} {
		wantOutput(t, step.command)
		r, err := describe(step.given, io.Discard)
		if (err != nil) != (step.want == "") || !regexp.MustCompile("^"+step.want+"$").MatchString(r.version) {
			t.Errorf("%+v: version %q, %v", step, r.version, err)
		}
	}
}

func TestVersionsForPythonNPMAndMaven(t *testing.T) {
	for version, want := range map[string]string{
		"1.20.0":          "1.20.0 1.20.0 1.20.0",
		"2027.01":         "2027.1.0 2027.1.0 2027.01",
		"1.2.3~rc1":       "1.2.3rc1 1.2.3-rc1 1.2.3-rc1",
		"1.2~Next+4":      "1.2.0.dev0+next.4 1.2.0-Next.4 1.2-Next.4",
		"1.2.3a":          "1.2.0+3a 1.2.0+3a 1.2.3a",
		"0.0.7+abc.dirty": "0.0.7+abc.dirty 0.0.7+abc.dirty 0.0.7.abc.dirty",
	} {
		r := release{version: version}
		if got := r.pythonVersion() + " " + r.npmVersion() + " " + r.mavenVersion(); got != want {
			t.Errorf("%s becomes %s, want %s", version, got, want)
		}
	}
}

func TestGuideHasTheVersionForMaven(t *testing.T) {
	version := release{version: cli.Release + ".7+abc"}.mavenVersion()
	wantOutput(t, "grep SNAPSHOT ../../../../docs/guides/junit-and-node.md", "<version>"+version+"<", "/reprise-junit-"+version+`\.jar`)
}

func TestZipHasNoDataDescriptors(t *testing.T) {
	modified := time.Date(2027, 1, 5, 12, 30, 0, 0, time.UTC)
	text := strings.Repeat("pear ", 1000)
	data, err := zipped(modified, []member{generated("a/b", text)})
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	if file := archive.File[0]; file.Flags != 0 || !file.Modified.Equal(modified) || file.Mode() != 0o644 {
		t.Errorf("the header is %+v", file.FileHeader)
	}
	if read, err := fs.ReadFile(archive, "a/b"); err != nil || string(read) != text {
		t.Errorf("read %d of %d bytes: %v", len(read), len(text), err)
	}
}

func TestJarIsLeftOutWithoutJDK(t *testing.T) {
	folder := t.TempDir()
	t.Chdir("../../../..")
	t.Setenv("PATH", t.TempDir())
	var out strings.Builder
	err := release{"1.2.3", time.Now()}.finish(t.Context(), map[string]string{"linux/arm64": ""}, folder, &out)
	if err != nil || !strings.Contains(out.String(), "left out: the jar") {
		t.Errorf("%v\n%s", err, &out)
	}
	if _, err := os.Stat(folder + "/SHA256SUMS"); err != nil {
		t.Error(err)
	}
}

// The packaged chart has the release's version, and files where the repository has symbolic links.
func TestChart(t *testing.T) {
	folder := t.TempDir()
	t.Chdir("../../../..")
	if err := (release{"1.2.3~rc1", time.Now()}).writeChart(folder); err != nil {
		t.Fatal(err)
	}
	t.Chdir(folder)
	wantOutput(t, "tar xzf reprise-1.2.3-rc1.tgz; cat reprise/Chart.yaml", `^version: 1\.2\.3-rc1$`, `^appVersion: "1\.2\.3~rc1"$`)
	wantOutput(t, "find reprise -type f", `/templates/_helpers\.tpl$`, `/values\.schema\.json$`, `/monitoring/dashboard\.json$`)
	wantOutput(t, "cat reprise/monitoring/alerts.yml", `alert: RepriseNodeDown`)
}

// enterPacked packs two small files in place of the binaries, and changes to the folder with the results.
func enterPacked(t *testing.T, target string) {
	binaries, folder := t.TempDir(), t.TempDir()
	for _, name := range []string{"reprise", "reprise-sim"} {
		if err := os.WriteFile(filepath.Join(binaries, name), []byte(name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir("../../../..")
	if err := (release{"0.0.7+abc", time.Now()}).pack(t.Context(), target, binaries, folder); err != nil {
		t.Fatal(err)
	}
	if err := writeChecksums(folder); err != nil {
		t.Fatal(err)
	}
	t.Chdir(folder)
}

func TestPackages(t *testing.T) {
	if !*withNFPM {
		t.Skip("needs -nfpm")
	}
	enterPacked(t, "linux/arm64")
	t.Setenv("LC_ALL", "C")
	wantOutput(t, "sha256sum -c SHA256SUMS", `\.deb: OK`, `\.rpm: OK`, `\.tar\.gz: OK`, `_aarch64\.whl: OK`, `-linux-arm64\.tgz: OK`)
	wantOutput(t, "tar tvf *.tar.gz", `^-rwxr-xr-x .*_linux_arm64/reprise$`, `/monitoring/alerts.yml$`)
	wantOutput(t, "dpkg-deb --info *.deb control conffiles", `^Version: 0\.0\.7\+abc-1$`, `^Architecture: arm64$`, `^/etc/reprise/reprise.yaml$`)
	wantOutput(t, "dpkg-deb --contents *.deb", `^-rwxr-xr-x root/root .*/usr/bin/reprise$`, `^-rw-r--r-- .*/system/reprise.service$`,
		`/reprise/monitoring/alerts.yml$`, `/reprise/monitoring/dashboard.json$`, `/usr/bin/reprise-sim$`, `/doc/reprise/`+thirdParty)
	wantOutput(t, "dpkg-deb --control *.deb; for script in postinst prerm postrm; do sh -n DEBIAN/$script; done")
}
