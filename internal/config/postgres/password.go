package postgres

import "strings"

// OptionsGivePassword reports whether the password comes from an option. Otherwise it comes from libpq's
// variables and files, which may have been meant for another role.
func (d *Database) OptionsGivePassword() bool {
	text, err := d.connString()
	return d.Password != nil || (err == nil && text.givesPassword())
}

func (c connString) givesPassword() bool {
	_, rest, _ := strings.Cut(string(c), "://")
	if i := strings.IndexAny(rest, "@/"); c.isURL() && i >= 0 && rest[i] == '@' {
		if _, password, _ := strings.Cut(rest[:i], ":"); password != "" {
			return true
		}
	}
	return c.parameters()["password"] != ""
}
