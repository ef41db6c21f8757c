package rules

import (
	"go/ast"
	"go/constant"
	"go/types"

	"golang.org/x/tools/go/analysis"
)

// Floats forbids floating-point numbers, because their results differ between processors. For
// example, some processors multiply and add in one step, which rounds differently.
var Floats = &analysis.Analyzer{
	Name: "floats",
	Doc:  "the core has no floating-point numbers",
	Run:  onCore(findFloats),
}

func findFloats(found *findings, f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		if !ok || isDefined(found.pass, e) {
			return true
		}
		t := found.pass.TypesInfo.TypeOf(e)
		if t == nil || !isFloat(t) || isWhole(found.pass.TypesInfo.Types[e]) {
			return true
		}
		found.report(e, "the core has a floating-point number: use integers in the smallest unit, and ratios as two integers")
		// The parts of this expression need no findings of their own.
		return false
	})
}

// isDefined reports whether e is the name in a declaration, such as x in "var x float64".
// findFloats skips such names, because it already reports the declared type or value.
func isDefined(pass *analysis.Pass, e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && pass.TypesInfo.Defs[name] != nil
}

// isWhole reports whether an expression is an untyped whole constant, such as 1e9. Such a constant
// can be used as an integer.
func isWhole(tv types.TypeAndValue) bool {
	basic, ok := tv.Type.(*types.Basic)
	return ok && basic.Info()&types.IsUntyped != 0 && tv.Value != nil &&
		constant.ToInt(tv.Value).Kind() == constant.Int
}

func isFloat(t types.Type) bool {
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&(types.IsFloat|types.IsComplex) != 0
}
