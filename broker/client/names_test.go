package client_test

import (
	"go/types"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/reprise-mq/reprise/"

// Programs need to import only package client. So package client defines a name for every type in
// its exported signatures and fields, and for every constant of such a type. Package histories is
// exempt, because programs that use a history import it anyway.
func TestTypesHaveNames(t *testing.T) {
	list, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes | packages.NeedImports}, module+"broker/...")
	if err != nil {
		t.Fatal(err)
	}
	w := walk{t: t, named: map[*types.TypeName]bool{}, values: map[string]bool{}, seen: map[types.Type]bool{}, scopes: map[string]*types.Scope{}}
	for _, p := range list {
		w.scopes[p.PkgPath] = p.Types.Scope()
	}
	scope := w.scopes[module+"broker/client"]
	for _, name := range scope.Names() {
		switch o := scope.Lookup(name).(type) {
		case *types.TypeName:
			if n, ok := types.Unalias(o.Type()).(*types.Named); ok && o.Exported() {
				w.named[n.Obj()] = true
			}
		case *types.Const:
			w.values[valueOf(o)] = o.Exported()
		}
	}
	for _, name := range scope.Names() {
		if o := scope.Lookup(name); o.Exported() {
			w.visit(o.Type(), name)
		}
	}
	if len(w.seen) < 50 {
		t.Errorf("only %d types are found", len(w.seen))
	}
}

// valueOf identifies a constant by its type and value.
func valueOf(c *types.Const) string {
	return types.Unalias(c.Type()).String() + " " + c.Val().ExactString()
}

// walk visits all types that a program can reach from the exported names of package client.
type walk struct {
	t *testing.T
	// named has the types that have a name in package client.
	named map[*types.TypeName]bool
	// values has the constants that have a name in package client.
	values map[string]bool
	seen   map[types.Type]bool
	// scopes has every declaration of each loaded package, by import path. The scope reached
	// through a type's Pkg() may be incomplete: it has only the names that package client uses.
	scopes map[string]*types.Scope
}

func (w walk) visit(t types.Type, where string) {
	t = types.Unalias(t)
	if w.seen[t] {
		return
	}
	w.seen[t] = true
	switch t := t.(type) {
	case *types.Named:
		w.visitNamed(t, where)
	case *types.Signature:
		w.visit(t.Params(), where)
		w.visit(t.Results(), where)
	case *types.Tuple:
		for v := range t.Variables() {
			w.visit(v.Type(), where)
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() {
				w.visit(f.Type(), where+"."+f.Name())
			}
		}
	case *types.Map:
		w.visit(t.Key(), where)
		w.visit(t.Elem(), where)
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		w.visit(t.Elem(), where)
	}
}

// visitNamed checks a type with a name. It checks methods only for types of package client, because
// the messages of other packages have many methods that programs do not need.
func (w walk) visitNamed(t *types.Named, where string) {
	o := t.Obj()
	if o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module) || o.Pkg().Path() == module+"histories" {
		return
	}
	if !w.named[o] {
		w.t.Errorf("%s needs %s.%s: give it a name in package client", where, o.Pkg().Name(), o.Name())
	}
	w.visit(t.Underlying(), o.Name())
	if o.Pkg().Path() != module+"broker/client" {
		w.visitValues(t)
		return
	}
	for m := range t.Methods() {
		if m.Exported() {
			w.visit(m.Signature(), o.Name()+"."+m.Name())
		}
	}
}

// visitValues checks the constants of an enumeration of another package.
func (w walk) visitValues(t *types.Named) {
	scope := w.scopes[t.Obj().Pkg().Path()]
	for _, name := range scope.Names() {
		c, ok := scope.Lookup(name).(*types.Const)
		// Programs do not need these constants: they call OffsetSince, and the others are for the gateway.
		if name == "OffsetSpec_AT_TIME" || name == "OffsetSpec_HIGHEST_TIME" || name == "OffsetSpec_END_OF_TERM" {
			continue
		}
		if ok && c.Exported() && c.Type().String() == t.String() && !w.values[valueOf(c)] {
			w.t.Errorf("%s.%s has no name in package client", t.Obj().Pkg().Name(), name)
		}
	}
}
