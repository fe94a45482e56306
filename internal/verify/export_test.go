package verify

// Bookmark returns what Database.StoreBookmark would store.
func (p *Plan) Bookmark() string { return p.redrive.census.bookmarks() }
