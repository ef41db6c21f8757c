package simtest

import (
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// testedPackage returns the import path of the test's package, or "." if it is unknown.
func testedPackage() string {
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasSuffix(info.Path, ".test") && !strings.HasPrefix(info.Path, "command-line-arguments") {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// command returns the shell command that runs the current seed.
func (s *search) command() string {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(s.t.Name()), "/", "$/^") + "$"
	selects := "-run"
	if _, ok := s.t.(*testing.B); ok {
		selects = "-run '^$' -bench"
	}
	return fmt.Sprintf("go test -v %s %s '%s' -simtest.seed=%d", testedPackage(), selects, strings.ReplaceAll(pattern, "'", `'\''`), s.seed)
}
