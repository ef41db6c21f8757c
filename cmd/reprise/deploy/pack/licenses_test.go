package main

import (
	"archive/zip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyLinkedCodeNeedsLicenses(t *testing.T) {
	t.Chdir(t.TempDir())
	tree := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod":                     "module app\ngo 1.26\nrequire example.org/lib v1.0.0\nreplace example.org/lib => ./lib",
		"LICENSE":                    "terms of app",
		"main.go":                    "package main",
		"main_linux.go":              `package main; import _ "example.org/lib/copied/used"`,
		"net.go":                     `package main; import _ "net"`,
		"lib/go.mod":                 "module example.org/lib",
		"lib/LICENSE.md":             "terms of lib",
		"lib/NOTICE":                 "terms of notice",
		"lib/copied/COPYING":         "terms of copied",
		"lib/copied/used/license.go": "package used // terms of source",
		"lib/unused/LICENSE":         "terms of unused",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(".", tree); err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string][]string{
		"linux/amd64":  {"terms of lib", "terms of notice", "terms of copied"},
		"darwin/arm64": nil,
	} {
		if err := writeLicenses(t.Context(), ".", target, "."); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(thirdParty)
		if got := regexp.MustCompile(`(?m)(^|// )terms of \w+$`).FindAllString(string(text), -1); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has %q, %v; want %q", target, got, err, want)
		}
	}
	wantOutput(t, "rm lib/LICENSE.md lib/copied/COPYING")
	if err := writeLicenses(t.Context(), ".", "linux/amd64", "."); err == nil || !strings.Contains(err.Error(), "example.org/lib v1.0.0 is linked") {
		t.Errorf("a module without a license: %v", err)
	}
}

func TestArchivesHaveLicenses(t *testing.T) {
	enterPacked(t, "darwin/arm64")
	for _, command := range []string{"tar xf *.tar.gz; cat reprise_*/", "tar xf *.tgz; cat package/"} {
		wantOutput(t, command+thirdParty, `^==== Go: .*LICENSE ====\s+Copyright .* The Go Authors`,
			`^==== go.etcd.io/raft/v3 v.*: LICENSE ====\s+Apache License`, `^==== github.com/anishathalye/porcupine `)
	}
	wantOutput(t, `! grep '^====.*\.\./' package/`+thirdParty) // no path of the building machine
	wheel, err := zip.OpenReader("reprise_mq-0.0.7+abc-py3-none-macosx_12_0_arm64.whl")
	if err != nil {
		t.Fatal(err)
	}
	defer wheel.Close()
	if _, err := wheel.Open("reprise_mq-0.0.7+abc.dist-info/" + thirdParty); err != nil {
		t.Error(err)
	}
}

// No container engine is needed, because the test runs the Dockerfile's step by itself.
func TestImageHasLicenses(t *testing.T) {
	folder := t.TempDir()
	t.Chdir("../../../..")
	const step = "./" + deploy + "pack --image-licenses "
	wantOutput(t, "cat "+deploy+"Dockerfile*", step+"/out ", "^COPY .* /out/"+thirdParty+" /$", "^!"+deploy+"pack$")
	wantOutput(t, "go run "+step+"'"+folder+"'; cat '"+folder+"'/"+thirdParty, `^==== Go: `, `^==== google.golang.org/grpc v.*: NOTICE`)
}
