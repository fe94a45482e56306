package upgrade_test

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

func TestReleasedGoAPI(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "a build of all packages")
	checkSurface(t, "go-api",
		func(version release.Version) []string { return exportedAPI(t, release.Source(t, version)) },
		func([]string) []string { return exportedAPI(t, "../..") })
}

// promised matches the names that docs/go.md offers to applications, and those in their signatures and comments.
var promised = regexp.MustCompile(`^(outboxrelay|outboxtest|schema/outbox|schema/inbox)\.|` +
	`^schema\.(DDL(Inbox|Partitioned|Sequence)?|DefaultColumns|Columns(\.(ID|Key|Payload|RouteBy|Timestamp|Type))?):|^replication\.Remedy[.:]`)

// exportedAPI lists the promised Go API of a source tree. Each line is one fact that a program may depend on, in the
// form "package.Name: description".
func exportedAPI(t *testing.T, dir string) (entries []string) {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}", ".", "./outboxtest", "./replication", "./schema/...")
	list.Dir, list.Stderr = dir, t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exportFiles := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		if path, file, _ := strings.Cut(strings.TrimSpace(line), " "); !strings.Contains(path, "/internal/") {
			exportFiles[path] = file
		}
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) })
	aliases := make(map[string]string)
	for path := range exportFiles {
		pkg, err := packages.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		prefix, inSubdirectory := strings.CutPrefix(path, modulePrefix)
		if !inSubdirectory {
			prefix = pkg.Name()
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				noteAlias(aliases, pkg.Scope().Lookup(name))
				entries = append(entries, describeObject(prefix+"."+name, pkg.Scope().Lookup(name))...)
			}
		}
	}
	qualified := regexp.MustCompile(`\w+\.\w+`)
	for i, entry := range entries {
		name, description, _ := strings.Cut(entry, ":")
		entries[i] = name + ":" + qualified.ReplaceAllStringFunc(description, func(t string) string { return cmp.Or(aliases[t], t) })
	}
	return slices.DeleteFunc(entries, func(entry string) bool { return !promised.MatchString(entry) })
}

// noteAlias records the public name of an internal type, which is the only name that a program can use.
func noteAlias(aliases map[string]string, object types.Object) {
	if name, isType := object.(*types.TypeName); !isType || !name.IsAlias() {
		return
	}
	if target, isNamed := types.Unalias(object.Type()).(*types.Named); isNamed && strings.Contains(target.String(), "/internal/") {
		aliases[typeText(target)] = typeText(object.Type())
	}
}

func describeObject(name string, object types.Object) []string {
	switch object := object.(type) {
	case *types.TypeName:
		return describeType(name, object.Type())
	case *types.Const:
		return []string{fmt.Sprintf("%s: const %s = %s", name, typeText(object.Type()), object.Val())}
	case *types.Var:
		return []string{name + ": var " + typeText(object.Type())}
	}
	return []string{name + ": " + typeText(object.Type())}
}

func describeType(name string, t types.Type) (entries []string) {
	switch underlying := t.Underlying().(type) {
	case *types.Interface: // One entry, because an added method breaks every implementation.
		var methods []string
		for method := range underlying.Methods() {
			methods = append(methods, method.Name()+" "+typeText(method.Type()))
		}
		return []string{name + ": interface{" + strings.Join(methods, "; ") + "}"}
	case *types.Struct:
		entries = append(entries, name+": struct")
		if types.Comparable(t) {
			entries = append(entries, name+": comparable")
		}
		entries = append(entries, describeFields(name, underlying)...)
	default:
		entries = append(entries, name+": type "+typeText(underlying))
	}
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if method.Obj().Exported() {
			entries = append(entries, name+"."+method.Obj().Name()+": "+typeText(method.Type()))
		}
	}
	return entries
}

// describeFields includes promoted fields.
func describeFields(name string, t *types.Struct) (entries []string) {
	for field := range t.Fields() {
		if field.Exported() {
			entries = append(entries, name+"."+field.Name()+": field "+typeText(field.Type()))
		}
		if embedded, isStruct := field.Type().Underlying().(*types.Struct); isStruct && field.Embedded() {
			entries = append(entries, describeFields(name, embedded)...)
		}
	}
	return entries
}

// typeText omits parameter names, which callers cannot depend on.
func typeText(t types.Type) string {
	return types.TypeString(withoutParameterNames(t), (*types.Package).Name)
}

func withoutParameterNames(t types.Type) types.Type {
	signature, isFunc := t.(*types.Signature)
	if !isFunc {
		return t
	}
	unnamed := func(tuple *types.Tuple) *types.Tuple {
		var variables []*types.Var
		for variable := range tuple.Variables() {
			variables = append(variables, types.NewParam(token.NoPos, nil, "", withoutParameterNames(variable.Type())))
		}
		return types.NewTuple(variables...)
	}
	return types.NewSignatureType(nil, nil, nil, unnamed(signature.Params()), unnamed(signature.Results()), signature.Variadic())
}
