package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/internal/base/eventheaders"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// contextHeaders returns the headers that all events of one call share.
func (t Table) contextHeaders(ctx context.Context) map[string]string {
	if t.ContextHeaders == nil {
		return nil
	}
	headers := make(map[string]string)
	t.ContextHeaders(ctx, headers)
	return headers
}

// encodeHeaders returns the value of the headers column, or "" for an event without headers. size counts the names
// and values as the relay sends them, without JSON's escapes.
func (t Table) encodeHeaders(shared, own map[string]string) (column string, size int, err error) {
	if len(shared)+len(own) == 0 {
		return "", 0, nil
	}
	headers := make(map[string]string, len(shared)+len(own))
	maps.Copy(headers, shared)
	maps.Copy(headers, own)
	if err := t.checkHeaders(headers); err != nil {
		return "", 0, err
	}
	for name, value := range headers {
		size += len(name) + len(value)
	}
	text, err := json.Marshal(headers)
	return string(text), size, err
}

// checkHeaders rejects what the relay would not send as it is. Its errors show no values, which may be secrets.
func (t Table) checkHeaders(headers map[string]string) error {
	if slices.Contains(t.Extra, t.Headers) {
		return fmt.Errorf("it has headers, but their column %q is also in Table.Extra; use only one of them", t.Headers)
	}
	if len(headers) > eventheaders.Max {
		return fmt.Errorf("it has %d headers, more than %d", len(headers), eventheaders.Max)
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		switch {
		case eventheaders.Reserved(name):
			errs = append(errs, fmt.Errorf("its header name %q is empty or reserved by the relay", name))
		case !isText(name) || !isText(headers[name]):
			errs = append(errs, fmt.Errorf("its header %q contains invalid UTF-8 or a NUL byte; encode binary data, for example in base64", name))
		}
	}
	return errors.Join(errs...)
}

// isText reports whether jsonb can store the string unchanged.
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// explainMissingColumn adds the remedy to PostgreSQL's error about a table without the headers column.
func (t Table) explainMissingColumn(err error) error {
	const undefinedColumn = "42703"
	if !sqlstate.Is(err, undefinedColumn) || slices.Contains(t.Extra, t.Headers) || !strings.Contains(err.Error(), `"`+t.Headers+`"`) {
		return err
	}
	return fmt.Errorf("%w; events with headers need that column: "+
		"BEGIN; SET LOCAL lock_timeout = '2s'; ALTER TABLE %s ADD COLUMN %s jsonb; COMMIT", err, t.quoted(t.Name), quote(t.Headers))
}
