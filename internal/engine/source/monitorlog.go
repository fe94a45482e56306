package source

import (
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

// monitorLog reports the results of a query that only monitors the database, and that is repeated anyway.
type monitorLog struct {
	log      zerolog.Logger
	failed   string
	rejected *logging.Repeated
}

func newMonitorLog(log zerolog.Logger, failed, recovered string) *monitorLog {
	return &monitorLog{log: log, failed: failed, rejected: logging.NewRepeated(log, failed, recovered)}
}

// observe warns if the server has rejected the query. A lock passes by itself, and a lost connection has
// its own warning and alert, so those are only details.
func (l *monitorLog) observe(err error) {
	switch {
	case err == nil:
		l.rejected.Recovered()
	case pgsession.IsRejected(err):
		l.rejected.Failed(err)
	default:
		l.log.Debug().Err(err).Msg(l.failed)
	}
}
