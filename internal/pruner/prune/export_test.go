package prune

import "time"

// PostponeSearch acts as if the last search of a table's pruned positions had been slow.
func (p *Pruner) PostponeSearch(table string) { p.nextSearch[table] = time.Now().Add(time.Hour) }
