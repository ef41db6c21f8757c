// Package rules holds the analyzers of detvet, one per rule. A rule examines one package at a time;
// each finding names a replacement. No rule changes code.
//
// A comment on the line of a finding, or on the line above, allows the finding. It must give a
// reason:
//
//	//detvet:allow maporder the sum is the same in any order
//
// If there is no finding to allow, the comment itself is a finding.
//
// This package is not a stable API.
package rules

import (
	"go/ast"
	pathpkg "path"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const module = "github.com/reprise-mq/reprise"

// All returns all analyzers of this package.
func All() []*analysis.Analyzer {
	return []*analysis.Analyzer{
		Concurrency, World, MapOrder, Floats, Texts, Floors, Docs, Allowances,
	}
}

// shells are the packages with access to the real world: goroutines, clocks and files. All other
// packages are core.
var shells = []string{"cmd", "broker/rpc", "broker/internal/session", "broker/internal/audit", "broker/internal/oauth", "broker/internal/kafkaserver", "broker/internal/bufferpool", "broker/internal/budget", "broker/internal/credit", "broker/osenv", "broker/registry/rest", "broker/server", "broker/client/clientprom", "broker/client/hosted", "broker/embed", "sim/planted", "sim/simtest", "sim/proptest", "sim/internal/gotest"}

// clientShell is a package that may use goroutines, clocks and files. It is kept out of the list
// above because entries there include their subpackages, and broker/client/core must be
// deterministic.
const clientShell = "broker/client"

// isCore reports whether a package must be deterministic.
func isCore(path string) bool {
	path, inside := pathInModule(path)
	if !inside || path == clientShell || forTests(path) {
		return false
	}
	return !underAny(path, shells)
}

// pathInModule returns a package's import path relative to the module, and reports whether the
// package belongs to the module.
func pathInModule(path string) (string, bool) {
	// A package built for its tests has the path "path [path.test]".
	path, _, _ = strings.Cut(path, " ")
	if path == module {
		return "", true
	}
	return strings.CutPrefix(path, module+"/")
}

// forTests reports whether a package exists only for tests: an external test package, a test
// binary, or a suite such as env/envtest, which is named after its parent folder.
func forTests(path string) bool {
	folder, name := pathpkg.Split(path)
	return strings.HasSuffix(path, "_test") || strings.HasSuffix(path, ".test") ||
		name == pathpkg.Base(folder)+"test"
}

// isUnder reports whether path equals folder or is inside it.
func isUnder(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, folder+"/")
}

func underAny(path string, folders []string) bool {
	for _, folder := range folders {
		if isUnder(path, folder) {
			return true
		}
	}
	return false
}

// productFiles returns a package's source files, excluding test files and generated files.
func productFiles(pass *analysis.Pass) []*ast.File {
	var files []*ast.File
	for _, f := range pass.Files {
		if !ast.IsGenerated(f) && !isTest(pass, f) {
			files = append(files, f)
		}
	}
	return files
}

func isTest(pass *analysis.Pass, f *ast.File) bool {
	return strings.HasSuffix(pass.Fset.File(f.FileStart).Name(), "_test.go")
}

// onCore wraps a rule so that it runs only on the packages that must be deterministic.
func onCore(run func(*findings, *ast.File)) func(*analysis.Pass) (any, error) {
	return func(pass *analysis.Pass) (any, error) {
		if !isCore(pass.Pkg.Path()) {
			return nil, nil
		}
		return nil, runOnFiles(pass, productFiles(pass), run)
	}
}

// runOnFiles runs a rule on files, and reports unused //detvet:allow comments.
func runOnFiles(pass *analysis.Pass, files []*ast.File, run func(*findings, *ast.File)) error {
	for _, f := range files {
		found := newFindings(pass, f)
		run(found, f)
		found.close()
	}
	return nil
}
