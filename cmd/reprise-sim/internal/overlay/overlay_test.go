package overlay

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
)

// The edited library itself is tested in cmd/e2e/simulated.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want one with %q", err, text)
	}
}

func installed(t *testing.T) toolchain {
	tools, err := findToolchain(t.Context(), ".")
	check(t, err)
	tools.GOCACHE = t.TempDir()
	return tools
}

func TestEdits(t *testing.T) {
	const text = "package p\ntype T[K any] struct {\n}\nfunc (t *T[K]) F() { a(); b(); b() }\nfunc F() { a() }"
	got, err := apply(text, []edit{addField("T", "n int"), wrap("T.F"), prepend("F", "c()"), replace("T.F", "a()", "go $0"), replaceAll("b", "d")})
	check(t, err)
	if want := "package p\ntype T[K any] struct {\nn int}\nfunc (t *T[K]) plainF() { go a(); d(); d() }\nfunc F() {c(); a() }"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for want, e := range map[string]edit{
		"no function T": wrap("T"), "no struct F": addField("F", ""), "no declaration G": replace("G", "a", ""),
		"0 times": replace("F", "b", ""), "2 times": replace("T.F", "b", ""), `no "z"`: replaceAll("z", ""), "expected": prepend("F", "("),
	} {
		_, err := apply(text, []edit{e})
		wantError(t, err, want)
	}
}

func TestNewerSyntaxIsEdited(t *testing.T) {
	const head = "package p\nfunc (T) G[K any]() {}\n"
	got, err := apply(head+"func F() {}", []edit{wrap("F")})
	if check(t, err); got != head+"func plainF() {}" {
		t.Errorf("got\n%s", got)
	}
}

func TestUnknownToolchainIsRefusedByName(t *testing.T) {
	for _, name := range []string{"go1.26.3", "go1.28rc1", "go1.270", "devel go1.27-abc"} {
		_, _, err := toolchain{GOVERSION: name}.prepare(nil)
		wantError(t, err, "the toolchain is "+name)
	}
	for _, name := range []string{"go1.27.0", "go1.27.1-X:jsonv2", "go1.27.1 (Vendor)"} {
		_, _, err := toolchain{GOVERSION: name, GOROOT: t.TempDir()}.prepare(nil)
		wantError(t, err, "the source of "+name)
	}
}

func TestConcurrentCommandsShareOneOverlay(t *testing.T) {
	tools, paths, errs := installed(t), make([]string, 4), make([]error, 4)
	tools.GOMODCACHE = filepath.Dir(tools.GOROOT) // as for a downloaded toolchain
	var all sync.WaitGroup
	for i := range paths {
		all.Go(func() { _, paths[i], errs[i] = tools.prepare(map[string]string{}) })
	}
	all.Wait()
	check(t, errors.Join(errs...))
	if len(slices.Compact(paths)) != 1 {
		t.Fatalf("the overlays are %q", paths)
	}
	check(t, os.WriteFile(paths[0], []byte("damaged"), 0o600))
	root, _, err := tools.prepare(map[string]string{})
	check(t, err)
	if strings.HasPrefix(root, tools.GOROOT) {
		t.Errorf("%s is in the module cache", root)
	}
	replaced, err := readManifest("", paths[0])
	check(t, err)
	lines := func(path string) int {
		text, err := os.ReadFile(path)
		check(t, err)
		return strings.Count(string(text), "\n")
	}
	for name := range edits {
		if original := filepath.Join(root, "src", name); lines(original) != lines(replaced[original]) {
			t.Errorf("the edits move the lines of %s", name)
		}
	}
}

func TestOwnOverlayIsMerged(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("GOCACHE", t.TempDir())
	check(t, os.WriteFile(filepath.Join(folder, "my own.json"), []byte(`{"Replace": {"a.go": "b.go"}}`), 0o600))
	for goflags, args := range map[string][]string{"-overlay=other": {"--overlay", "my own.json"}, "-v '-overlay=my own.json'": nil} {
		t.Setenv("GOFLAGS", goflags)
		cmd, err := Command(t.Context(), nil, append([]string{"-C", folder}, args...))
		check(t, err)
		replaced, err := readManifest("", cmd.Args[len(cmd.Args)-1])
		check(t, err)
		if replaced[filepath.Join(folder, "a.go")] != "b.go" || len(replaced) < len(edits) {
			t.Errorf("%v replaces %v", cmd, replaced)
		}
	}
	_, err := cache(folder).storeOverlay("go", map[string]string{"a.go": ""}, map[string]string{filepath.Join("go", "src", "a.go"): ""})
	wantError(t, err, "your -overlay replaces")
}

func TestArguments(t *testing.T) {
	words := strings.Fields
	got, err := parseArguments(words("-C=d -run -overlay -skip x.go -mod mod a.go -overlay o -args -C b.go"))
	check(t, err)
	want := arguments{"d", "o", words("-run -overlay -skip x.go -mod mod a.go -args -C b.go"), words("-mod mod -overlay o"), words("a.go")}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	_, err = parseArguments(words(". -overlay"))
	wantError(t, err, "needs an argument: -overlay")
}

// FuzzArguments checks that only -C and -overlay are kept from go test.
func FuzzArguments(f *testing.F) {
	f.Add("-v -run x a.go -- -tags")
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, " ")
		a, err := parseArguments(args)
		if err == nil && !strings.Contains(line, "-C") && !strings.Contains(line, "-overlay") && !slices.Equal(a.rest, args) {
			t.Errorf("%q becomes %q", args, a.rest)
		}
	})
}
