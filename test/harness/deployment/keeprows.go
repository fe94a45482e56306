package deployment

// KeepRows replaces writers that delete their rows with writers that keep them.
func (d *Deployment) KeepRows() {
	d.t.Helper()
	d.StopWriting()
	d.config.DeleteRows = false
	d.StartWriting()
}
