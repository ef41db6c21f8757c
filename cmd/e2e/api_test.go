package e2e

import (
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const module = "github.com/reprise-mq/reprise"

// A program written for an earlier release compiles with the current one: every exported name exists
// with a compatible type. If the API of a published package uses types of another package, the test
// checks that package, too.
func TestProgramsCompile(t *testing.T) { withEachEarlier(t, programsCompile) }

func programsCompile(t *testing.T, old *release) {
	var names []string
	for _, path := range old.published {
		names = append(names, module+"/"+path)
	}
	for _, p := range typesOf(t, old.source, names...) {
		names = append(names, packagesInAPI(p)...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	t.Logf("published: %s", strings.Join(names, " "))
	if len(names) <= len(old.published) {
		t.Error("no signature names another package")
	}
	before, now := typesOf(t, old.source, names...), typesOf(t, today.source, names...)
	for _, name := range names {
		if now[name] == nil {
			t.Errorf("package %s is gone", name)
			continue
		}
		for _, change := range apidiff.Changes(before[name], now[name]).Changes {
			if !change.Compatible && !isMove(change.Message) && !isNewLevel(change.Message) {
				t.Errorf("%s: %s", name, change.Message)
			}
		}
	}
}

// moved maps the old path of each package whose types have moved since the first release to the new
// path. A move breaks no program, because the old package keeps aliases.
var moved = strings.NewReplacer(module+"/sim/prng.", module+"/broker/prng.")

// isMove reports whether an apidiff message says only that a type has moved to another package.
func isMove(message string) bool {
	_, change, _ := strings.Cut(message, ": changed from ")
	before, now, changed := strings.Cut(change, " to ")
	return changed && moved.Replace(before) == now
}

// isNewLevel reports whether an apidiff message says only that the release knows a higher level.
func isNewLevel(message string) bool {
	return strings.HasPrefix(message, "HighestLevel: value changed")
}

// typesOf loads the types of some packages from the project's source code in a folder.
func typesOf(t *testing.T, folder string, names ...string) map[string]*types.Package {
	t.Helper()
	config := &packages.Config{Dir: folder, Fset: token.NewFileSet(), Mode: packages.NeedName | packages.NeedTypes}
	list, err := packages.Load(config, names...)
	if err != nil {
		t.Fatal(err)
	}
	loaded := map[string]*types.Package{}
	for _, p := range list {
		for _, e := range p.Errors {
			t.Errorf("%s: %v", folder, e)
		}
		loaded[p.PkgPath] = p.Types
	}
	return loaded
}

// packagesInAPI returns the packages of the project whose types appear in the exported API of p.
func packagesInAPI(p *types.Package) []string {
	found := map[string]bool{}
	qualify := func(other *types.Package) string {
		if strings.HasPrefix(other.Path(), module+"/") {
			found[other.Path()] = true
		}
		return other.Path()
	}
	for _, name := range p.Scope().Names() {
		o := p.Scope().Lookup(name)
		if !o.Exported() {
			continue
		}
		// TypeString calls qualify with the package of every type that it names.
		shape := types.Unalias(o.Type())
		types.TypeString(shape, qualify)
		if _, ok := o.(*types.TypeName); ok {
			shape = shape.Underlying()
		}
		if fields, ok := shape.(*types.Struct); !ok {
			types.TypeString(shape, qualify)
		} else {
			for f := range fields.Fields() {
				if f.Exported() {
					types.TypeString(f.Type(), qualify)
				}
			}
		}
		for m := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
			if m.Obj().Exported() {
				types.ObjectString(m.Obj(), qualify)
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
