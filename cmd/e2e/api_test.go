package e2e

import (
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

const module = "github.com/reprise-mq/reprise"

// A program written for an earlier release compiles with the current one: every frozen name exists
// with a compatible type.
func TestProgramsCompile(t *testing.T) { withEachEarlier(t, programsCompile, third, fourth, latest) }

func programsCompile(t *testing.T, old *release) {
	var published []string
	for _, path := range old.published {
		published = append(published, module+"/"+path)
	}
	frozen := freeze(typesOf(t, old.source, published...))
	paths := slices.Sorted(maps.Keys(frozen))
	t.Logf("frozen, at least in part: %s", strings.Join(paths, " "))
	if !frozen.has(module+"/broker/api", "NodeInfo") {
		t.Error("the types of other packages are not reached")
	}
	before, now := typesOf(t, old.source, paths...), typesOf(t, today.source, paths...)
	for _, path := range paths {
		if now[path] == nil {
			t.Errorf("package %s is gone", path)
			continue
		}
		for _, change := range apidiff.Changes(before[path], now[path]).Changes {
			harmless := change.Compatible || isMove(change.Message) || isNewLevel(change.Message) || isLargerSet(change.Message) ||
				isAlias(before[path], now[path], change.Message) || change.Message == widerRun || slices.Contains(withoutJoin, change.Message)
			if !harmless && frozen.concerns(before[path], change) {
				t.Errorf("%s: %s", path, change.Message)
			}
		}
	}
}

// widerRun is apidiff's message about embed.Run, which also accepts a test without TempDir. Every
// call compiles as before, because TB embeds T.
const widerRun = "Run: changed from func(TB, Config) *Cluster to func(T, Config) *Cluster"

// withoutJoin are apidiff's messages about the mode in which an empty folder joined at a member's address. It lost
// records, so it is gone on purpose; see CHANGELOG.md.
var withoutJoin = []string{"EmptyFolderJoin: removed", "EmptyFolderRefuse: value changed from 2 to 0", "VolumeJoin: removed"}

// concerns reports whether a change of a package is about a frozen name, or about a constant of a
// frozen type.
func (f frozenNames) concerns(p *types.Package, change apidiff.Change) bool {
	name := subject.FindString(change.Message)
	if c, ok := p.Scope().Lookup(name).(*types.Const); ok {
		name = types.TypeString(c.Type(), types.RelativeTo(p))
	}
	return f.has(p.Path(), name)
}

// subject finds the name of the type, function or constant with which an apidiff message begins.
var subject = regexp.MustCompile(`\w+`)

// moved maps the old path of each package whose types have moved since the first release to the new
// path. A move breaks no program, because the old package keeps aliases.
var moved = strings.NewReplacer(module+"/sim/prng.", module+"/broker/prng.")

// isMove reports whether an apidiff message says only that a type has moved to another package.
func isMove(message string) bool {
	_, change, _ := strings.Cut(message, ": changed from ")
	before, now, changed := strings.Cut(change, " to ")
	return changed && moved.Replace(before) == now
}

// isAlias reports whether an apidiff message says only that a struct has become an alias of one with
// all its exported fields and methods.
func isAlias(before, now *types.Package, message string) bool {
	name := subject.FindString(message)
	if !strings.HasPrefix(message, name+": changed from "+name+" to ") {
		return false
	}
	had, has := membersOf(before.Scope().Lookup(name).Type()), membersOf(now.Scope().Lookup(name).Type())
	return len(had) > 0 && !slices.ContainsFunc(had, func(member string) bool { return !slices.Contains(has, member) })
}

// membersOf lists the exported fields and methods of a type, each with its own type.
func membersOf(t types.Type) (members []string) {
	add := func(o types.Object) {
		if o.Exported() {
			members = append(members, o.Name()+" "+types.TypeString(o.Type(), types.RelativeTo(o.Pkg())))
		}
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			add(field)
		}
	}
	for _, m := range typeutil.IntuitiveMethodSet(t, nil) {
		add(m.Obj())
	}
	return members
}

// isNewLevel reports whether an apidiff message says only that the release knows a higher level.
func isNewLevel(message string) bool {
	return strings.HasPrefix(message, "HighestLevel: value changed")
}

// isLargerSet reports whether an apidiff message says only that one of simtest's sets of faults has
// more kinds, which their documentation has always allowed.
func isLargerSet(message string) bool {
	var name string
	var before, now uint64
	_, err := fmt.Sscanf(message, "%s value changed from %d to %d", &name, &before, &now)
	sets := []string{"NodeFaults:", "ProcessFaults:", "ServiceFaults:", "AnyFaults:"}
	return err == nil && slices.Contains(sets, name) && before&^now == 0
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

// frozenNames has the names that must stay, by the path of their package.
type frozenNames map[string]map[string]bool

// allNames stands for every name of a package.
const allNames = "*"

func (f frozenNames) has(path, name string) bool { return f[path][allNames] || f[path][name] }

func (f frozenNames) add(path, name string) {
	if f[path] == nil {
		f[path] = map[string]bool{}
	}
	f[path][name] = true
}

// freeze returns the published packages, and the types that a program can reach from them. A package
// that the client's or the embedded cluster's own signatures name is frozen whole, because programs
// need its constructors.
func freeze(published map[string]*types.Package) frozenNames {
	f := frozenNames{}
	for path, p := range published {
		f.add(path, allNames)
		for _, name := range slices.DeleteFunc(p.Scope().Names(), func(name string) bool { return !token.IsExported(name) }) {
			eachTypeOf(p.Scope().Lookup(name), func(n *types.TypeName) {
				if f.reach(n); strings.HasPrefix(path, module+"/broker/") {
					f.add(n.Pkg().Path(), allNames)
				}
			})
		}
	}
	return f
}

// reach freezes a type, and those of its fields and methods.
func (f frozenNames) reach(n *types.TypeName) {
	if path := n.Pkg().Path(); !f[path][n.Name()] {
		f.add(path, n.Name())
		eachTypeOf(n, f.reach)
	}
}

// eachTypeOf visits the project's types that the exported parts of a declaration name.
func eachTypeOf(o types.Object, visit func(*types.TypeName)) {
	eachTypeIn(o.Type(), visit)
	if _, isType := o.(*types.TypeName); !isType {
		return
	}
	eachTypeIn(o.Type().Underlying(), visit)
	for _, m := range typeutil.IntuitiveMethodSet(o.Type(), nil) {
		if m.Obj().Exported() {
			eachTypeIn(m.Type(), visit)
		}
	}
}

func eachTypeIn(t types.Type, visit func(*types.TypeName)) {
	var parts []types.Type
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if p := t.Obj().Pkg(); p != nil && strings.HasPrefix(p.Path(), module+"/") {
			visit(t.Obj())
		}
		parts = slices.Collect(t.TypeArgs().Types())
	case *types.Map:
		parts = append(parts, t.Key(), t.Elem())
	case interface{ Elem() types.Type }:
		parts = append(parts, t.Elem())
	case *types.Signature:
		parts = append(parts, t.Params(), t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, v.Type())
		}
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				parts = append(parts, field.Type())
			}
		}
	}
	for _, part := range parts {
		eachTypeIn(part, visit)
	}
}
