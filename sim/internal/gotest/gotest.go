// Package gotest knows how "go test" has started the current test: which command runs the test again, and
// where the files of its failure go. It runs nothing.
package gotest

import (
	"flag"
	"fmt"
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/broker/prng"
)

// testFolder is where the test binary has started, which is the folder of the test's files.
var testFolder, _ = os.Getwd()

var buildInfo = sync.OnceValue(func() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
})

// Command returns the shell command that runs a test again. The command begins with the launcher, such as
// "go test", and ends with the given flag.
func Command(launcher []string, t interface{ Name() string }, last string) string {
	words := slices.Concat(launcher, []string{"-v"}, testFlags(), testTargets(), []string{"-run"})
	if _, ok := t.(*testing.B); ok {
		words = append(words, "^$", "-bench")
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	return ShellLine(append(words, pattern, last)...)
}

// LinesOf returns the words in a variable that reprise-sim test sets.
func LinesOf(variable string) []string {
	return strings.FieldsFunc(os.Getenv(variable), func(r rune) bool { return r == '\n' })
}

var (
	temporaryFolder = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "simtest-") })
	unsafeInPath    = regexp.MustCompile(`[^\w-]+`)
)

// Stem returns the absolute path, without an extension, for the files of the test with the given name. It
// creates their folder. If folder is "", they go to a temporary one that outlasts the test.
func Stem(folder, test string) (string, error) {
	var err error
	if folder == "" {
		folder, err = temporaryFolder()
	} else if folder, err = filepath.Abs(folder); err == nil {
		err = os.MkdirAll(folder, 0o777)
	}
	if err != nil {
		return "", err
	}
	// The hash tells apart the tests of different packages, and names that differ in unsafe characters.
	name := fmt.Sprintf("%.100s-%04x", unsafeInPath.ReplaceAllString(test, "_"), uint16(prng.HashString(testedPackage()+test)))
	return filepath.Join(folder, name), nil
}

// testFlags returns the flags of go test that change what the test does.
func testFlags() (flags []string) {
	if tags := buildSetting("-tags"); tags != "" {
		flags = append(flags, "-tags", tags)
	}
	if buildSetting("-race") == "true" {
		flags = append(flags, "-race")
	}
	if short := flag.Lookup("test.short"); short != nil && short.Value.String() == "true" {
		flags = append(flags, "-short")
	}
	return flags
}

func buildSetting(key string) string {
	for _, s := range buildInfo().Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// testTargets returns the test's package, or its files if go test was given files. Plain go test does not
// say which, so all those of the folder stand in.
func testTargets() []string {
	if testedPackage() != "." {
		return []string{testedPackage()}
	}
	files := LinesOf("SIMTEST_FILES")
	if len(files) == 0 {
		context := build.Default
		context.BuildTags = strings.Split(buildSetting("-tags"), ",")
		p, err := context.ImportDir(testFolder, 0)
		if err != nil {
			return []string{"."}
		}
		files = slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles, p.XTestGoFiles)
	}
	for i, name := range files {
		files[i] = filepath.Join(testFolder, filepath.Base(name))
	}
	return files
}

// testedPackage returns the import path of the test's package, or "." if it is unknown.
func testedPackage() string {
	if path, ok := strings.CutSuffix(buildInfo().Path, ".test"); ok && path != "command-line-arguments" {
		return path
	}
	return "."
}

var plainWord = regexp.MustCompile(`^[\w./=,:@+-]+$`)

// ShellLine joins the words of a command, and quotes those that a shell would change.
func ShellLine(words ...string) string {
	words = slices.Clone(words)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
