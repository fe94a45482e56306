package debezium

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

const transactionalID = "transactional.id"

// readExactlyOnce enables transactions if the connector requires them. It runs last, because
// the id depends on other options.
func (im *importer) readExactlyOnce() {
	if im.given(transactionalID) {
		return
	}
	if s, found := im.connector.get("exactly.once.support"); found {
		switch value, resolved := im.logic(s, transactionalID); strings.ToLower(javaTrim(value)) {
		case "required":
			im.setFlag(transactionalID, im.deriveTransactionalID(), s.src)
			im.notice(s.src, "exactly-once delivery is enabled, and requires ACLs on the transactional id and its receipts topic; %s= disables it",
				repair.Option("transactional.id"))
			return
		case "requested", "":
		default:
			if resolved {
				im.refuse(s.src, []string{transactionalID}, "%q is neither required nor requested", value)
			}
		}
	}
	s, found := im.worker.get("exactly.once.source.support")
	if value, err := im.resolve(s, nil); found && (err != nil || strings.EqualFold(javaTrim(value), "enabled")) {
		im.warn(s.src, "this worker delivers exactly once, but the relay delivers at least once; set %s to keep exactly-once delivery",
			repair.Option("transactional.id"))
	}
}

// deriveTransactionalID identifies the stream of events. The formula must never change: a new id
// loses the receipts and needs new ACLs. It leaves out the host, which changes in a failover, and
// the connector's name, which some forms of the same configuration lack.
func (im *importer) deriveTransactionalID() string {
	slot, _ := im.value("slot.name")
	prefix, _ := im.value("topic.prefix")
	database, _ := im.value("database.dbname")
	if database == "" { // database.url overrides it
		database, _ = im.resolve(im.connector.byKey["database.dbname"], nil)
	}
	sum := sha256.Sum256([]byte(prefix + "\x00" + database + "\x00" + slot))
	return fmt.Sprintf("outbox-relay-%.63s-%x", notInTopic.ReplaceAllString(slot, "_"), sum[:6])
}
