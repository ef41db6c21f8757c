package rules

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// MapOrder forbids iteration over a map, because the order is random. Code must sort the keys
// first, with slices.Sorted or slices.SortedFunc. The function for SortedFunc must not treat two
// different keys as equal.
var MapOrder = &analysis.Analyzer{
	Name: "maporder",
	Doc:  "slices.Sorted(maps.Keys(m)) is the only walk of a map in the core",
	Run:  onCore(findMapOrder),
}

const sortedWalk = "walk slices.Sorted(maps.Keys(m))"

// These functions go through a map in random order. The ones in sortable are allowed inside
// slices.Sorted.
var (
	sortable    = map[string][]string{"maps": {"Keys", "Values"}}
	randomWalks = map[string][]string{
		"maps":    {"All", "DeleteFunc"},
		"reflect": {"MapRange", "MapKeys", "Seq", "Seq2"},
		"google.golang.org/protobuf/reflect/protoreflect": {"Range"},
	}
)

func findMapOrder(found *findings, f *ast.File) {
	// sorted contains the functions whose result is sorted at once, such as maps.Keys in
	// slices.Sorted(maps.Keys(m)).
	sorted := make(map[ast.Expr]bool)
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.RangeStmt:
			if t := found.pass.TypesInfo.TypeOf(n.X); t != nil && isMap(t) {
				found.report(n, "the core ranges over a map, whose order is random: %s", sortedWalk)
			}
		case *ast.CallExpr:
			// In slices.Sorted(maps.Keys(m)), mark maps.Keys as allowed. Inspect visits the outer
			// call first, so the mark is set before the next case sees maps.Keys.
			if argument := sortedBy(found.pass, n); argument != nil {
				sorted[argument] = true
			}
		case *ast.SelectorExpr:
			object := found.pass.TypesInfo.Uses[n.Sel]
			if isInTable(object, randomWalks) {
				found.report(n, "the core uses %s, which follows the random order of a map: %s", object.Name(), sortedWalk)
			}
			if isInTable(object, sortable) && !sorted[n] {
				found.report(n, "the core uses maps.%s outside slices.Sorted: its order is random; %s", object.Name(), sortedWalk)
			}
		}
		return true
	})
}

// sortedBy returns the function whose result the call sorts, such as maps.Keys for
// slices.Sorted(maps.Keys(m)), or nil. Inside slices.SortedFunc it accepts only maps.Keys, because
// map values may compare as equal, and would then stay in random order.
func sortedBy(pass *analysis.Pass, call *ast.CallExpr) ast.Expr {
	byFunction := calls(pass, call, "slices", "SortedFunc")
	if !byFunction && !calls(pass, call, "slices", "Sorted") {
		return nil
	}
	sequence, ok := ast.Unparen(call.Args[0]).(*ast.CallExpr)
	if !ok || byFunction && !calls(pass, sequence, "maps", "Keys") {
		return nil
	}
	return calledFunction(sequence)
}

// calledFunction is the function of a call, without type arguments.
func calledFunction(call *ast.CallExpr) ast.Expr {
	switch fun := ast.Unparen(call.Fun).(type) {
	case *ast.IndexExpr:
		return ast.Unparen(fun.X)
	case *ast.IndexListExpr:
		return ast.Unparen(fun.X)
	default:
		return fun
	}
}

// calls reports whether a call is to a given function of a package.
func calls(pass *analysis.Pass, call *ast.CallExpr, path, name string) bool {
	selector, ok := calledFunction(call).(*ast.SelectorExpr)
	if !ok {
		return false
	}
	object := pass.TypesInfo.Uses[selector.Sel]
	return isIn(object, path) && object.Name() == name && !isMethod(object)
}

func isInTable(object types.Object, table map[string][]string) bool {
	return object != nil && object.Pkg() != nil && slices.Contains(table[object.Pkg().Path()], object.Name())
}

// isMap reports whether a type is a map, or a type parameter that can be a map.
func isMap(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Map:
		return true
	case *types.Interface:
		for i := range u.NumEmbeddeds() {
			if embedsMap(u.EmbeddedType(i)) {
				return true
			}
		}
	}
	return false
}

func embedsMap(t types.Type) bool {
	union, ok := t.(*types.Union)
	if !ok {
		return isMap(t)
	}
	for i := range union.Len() {
		if isMap(union.Term(i).Type()) {
			return true
		}
	}
	return false
}
