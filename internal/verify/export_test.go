package verify

// Bookmark returns what Database.StoreBookmark would store.
func (p *Plan) Bookmark() string { return p.redrive.census.bookmarks() }

// ResendOrder returns the order of the resend that an audit prints.
func (t *Table) ResendOrder() string { return t.orderBy() }
