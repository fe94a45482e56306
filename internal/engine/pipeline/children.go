package pipeline

import (
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/schema"
)

// parent is the outbox of an inheritance child.
type parent struct {
	oid  uint32 // 0 if there is none
	name dbstate.Name
}

// asOutbox returns an inheritance child of an outbox under that outbox's OID and name, and any
// other relation as it is. PostgreSQL streams a child under its own name, but a query returns
// its rows as the parent's, and both must yield the same event.
func (h *Handler) asOutbox(rel *schema.Relation) (*schema.Relation, error) {
	if h.feed.Parent == nil || h.cfg.Tables.None {
		return rel, nil
	}
	p, known := h.catalog.parentOf(rel.OID)
	if !known && h.cfg.Routable(rel) == nil {
		var err error
		if p, err = h.lookUpParent(rel); err != nil {
			return nil, err
		}
	}
	if p.oid == 0 {
		return rel, nil
	}
	outbox := *rel
	outbox.OID, outbox.Namespace, outbox.Name, outbox.Columns = p.oid, p.name.Schema, p.name.Table, slices.Clone(rel.Columns)
	return &outbox, nil
}

// lookUpParent needs a new connection, which a full server rejects. Ending the session would then stop delivery
// until there is room, so it waits for the next sample of the watcher, which keeps its connection.
func (h *Handler) lookUpParent(rel *schema.Relation) (p parent, err error) {
	row := unlistedRow{rel: rel, arrived: time.Now(), mode: UnlistedWarn}
	h.writer.Flush()
	if p.oid, p.name, err = h.feed.Parent(rel.OID); err == nil {
		return p, nil
	}
	h.catalog.setWaiting(&row)
	defer h.catalog.setWaiting(nil)
	for {
		if current, _ := h.catalog.classify(row); current {
			p, _ = h.catalog.parentOf(rel.OID)
			return p, nil
		}
		select {
		case <-h.feed.Stopping:
			return parent{}, err
		default:
		}
		if err := h.feed.Wait(h.catalog.changed, h); err != nil {
			return parent{}, err
		}
	}
}

// adopted reports whether a table that was bound as unlisted is now the child of an outbox.
func (h *Handler) adopted(rel *schema.Relation) bool {
	p, _ := h.catalog.parentOf(rel.OID)
	return h.feed.Parent != nil && p.oid != 0
}

// parentOf reports false if only a query can tell whether the table is the child of an outbox.
func (c *Catalog) parentOf(oid uint32) (p parent, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p = c.parents[oid]
	return p, p.oid != 0 || c.outboxes[oid] != "" || c.suspects[oid] != ""
}
