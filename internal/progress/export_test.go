package progress

// WithoutOwner returns the record without the text of the owner, which a halt replaces. The owner's history stays.
func (r SlotRecord) WithoutOwner() SlotRecord {
	r.owner = ""
	return r
}
