package prune

import "time"

// PostponeSearch acts as if the last search of a table's pruned positions had been slow.
func (p *Pruner) PostponeSearch(table string) { p.nextSearch[table] = time.Now().Add(time.Hour) }

// SetQuickBatch changes the duration below which transactions grow, so that a test does not depend on the machine's speed.
func (p *Pruner) SetQuickBatch(d time.Duration) { p.quickBatch = d }
