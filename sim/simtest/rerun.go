package simtest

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
)

// testFolder is where the test binary has started, which is the folder of the test's files.
var testFolder, _ = os.Getwd()

var buildInfo = sync.OnceValue(func() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
})

// command returns the shell command that runs the current seed.
func (s *search) command() string {
	words := []string{"go", "test"}
	if given := linesOf("SIMTEST_COMMAND"); overlay != nil && len(given) > 0 {
		words = given
	} else if overlay != nil {
		words[0] = "reprise-sim"
	}
	words = slices.Concat(words, []string{"-v"}, testFlags(), testTargets(), []string{"-run"})
	if _, ok := s.t.(*testing.B); ok {
		words = append(words, "^$", "-bench")
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(s.t.Name()), "/", "$/^") + "$"
	return shellLine(append(words, pattern, fmt.Sprint("-simtest.seed=", s.seed)))
}

// linesOf returns the words in a variable that reprise-sim test sets.
func linesOf(variable string) []string {
	return strings.FieldsFunc(os.Getenv(variable), func(r rune) bool { return r == '\n' })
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
	files := linesOf("SIMTEST_FILES")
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

func shellLine(words []string) string {
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
