package registry

// maxLoggedOmissions bounds the log and the memory when payloads use data, such as ids, as field names.
const maxLoggedOmissions = 1000

// omission is a field that a subject's latest schema lacks.
type omission struct{ subject, field string }

// warnAboutOmitted logs each field once for each subject. The lock is held.
func (r *Registry) warnAboutOmitted(a *answer, fields []string) {
	for _, field := range fields {
		o := omission{subject: a.foundIn, field: field}
		if r.loggedOmissions[o] || len(r.loggedOmissions) >= maxLoggedOmissions {
			continue
		}
		r.loggedOmissions[o] = true
		r.log.Warn().Str("subject", a.foundIn).Int("schema_id", a.id).Str("field", field).
			Msg("events are sent without a field that the registered schema lacks (use.latest.version); " +
				"if consumers need it, register a version that has it and restart the relay")
	}
}
