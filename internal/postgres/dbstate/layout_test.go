package dbstate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestCurrentNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, written, layout, want string }{
		{"added", "a,b", "a,b,c", "a,b"},
		{"renamed", "a,b,c", "a,x,c", "a,x,c"},
		{"all renamed, and one added", "a,b", "x,y,z", "x,y"},
		{"added after an earlier drop", "a,b", "a,,b,,c", "a,b"},
		{"renamed after an earlier drop", "a,b,c", ",a,x,c", "a,x,c"},
		{"dropped in the middle, and another added", "a,b,c", "a,,c,x", "a,b,c"},
		{"dropped at the end, and another added", "a,b", "a,,x", ""},
		{"all dropped, and one name used again", "a,b", ",,a,x", ""},
		{"dropped and added again", "a,b,c", "a,,c,b", ""},
		{"once unpublished", "a,c", "a,b,c", ""},
		{"once unpublished, beside a dropped column", "a,c", "a,b,", ""},
	} {
		names, certain := Layout{names: strings.Split(c.layout, ",")}.CurrentNames(strings.Split(c.written, ","))
		if got := strings.Join(names, ","); got != c.want || certain != (c.want != "") {
			t.Errorf("%s: got %q and %t, want %q", c.name, got, certain, c.want)
		}
	}
}

func TestCurrentNamesNeverTakesOneColumnForAnother(t *testing.T) {
	t.Parallel()
	renames := 0
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		columns := []string{"a", "b", "c", "d"}
		migrate := func(prefix string) {
			for step := range random.IntN(5) {
				name, i := fmt.Sprint(prefix, step), random.IntN(len(columns))
				switch change := random.IntN(3); {
				case change == 0:
					columns = append(columns, name)
				case change == 1:
					columns[i] = ""
				case columns[i] != "":
					columns[i] = name
				}
			}
		}
		migrate("before")
		then := slices.Clone(columns)
		migrate("after")
		var written, want []string
		for i, name := range then {
			switch {
			case name == "":
			case columns[i] == "":
				written, want = append(written, name), append(want, name)
			default:
				written, want = append(written, name), append(want, columns[i])
			}
		}
		got, certain := Layout{names: columns}.CurrentNames(written)
		if (certain || !slices.Contains(columns, "")) && !slices.Equal(got, want) {
			t.Fatalf("seed %d: %q became %q, but got %q", seed, then, columns, got)
		}
		if certain && !slices.Equal(got, written) {
			renames++
		}
	}
	if renames == 0 {
		t.Error("no rename was recognized")
	}
}
