package postgres

import "testing"

func TestOptionsGivePassword(t *testing.T) {
	t.Setenv("PGPASSWORD", "of-another-role")
	for url, want := range map[string]bool{
		"":                                     false,
		"postgres://relay@db:5432/shop":        false,
		"postgres://relay:@db/shop":            false,
		"postgres://db:5432/shop?user=a@b":     false,
		"host=db user=relay":                   false,
		"postgres://relay:secret@db/shop":      true,
		"postgres://db/shop?password=secret":   true,
		"jdbc:postgresql://db/shop?password=x": true,
		"host=db password='a b'":               true,
	} {
		if got := (&Database{URL: url}).OptionsGivePassword(); got != want {
			t.Errorf("%q: got %t, want %t", url, got, want)
		}
	}
}
