package statuspage

import (
	"cmp"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

// jsonPaths returns the path of every leaf field of a type's JSON encoding.
func jsonPaths(t reflect.Type, path string) (paths []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return []string{strings.TrimPrefix(path, ".")}
	}
	for field := range t.Fields() {
		switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case field.Anonymous && name == "":
			paths = append(paths, jsonPaths(field.Type, path)...)
		case field.IsExported() && name != "-":
			paths = append(paths, jsonPaths(field.Type, path+"."+cmp.Or(name, field.Name))...)
		}
	}
	return paths
}

func TestEveryStatusFieldIsDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range jsonPaths(reflect.TypeFor[answer](), "") {
		if !strings.Contains(string(page), "`"+path+"`") {
			t.Errorf("docs/metrics.md does not describe %s", path)
		}
	}
}
