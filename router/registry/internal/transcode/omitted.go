package transcode

import "strings"

// appendOmitted appends the paths of the non-null fields within v that appendValue has not written.
func appendOmitted(omitted, path []string, v *value) []string {
	if !v.written && v.schema.kind != kindNull {
		return append(omitted, strings.Join(path, "."))
	}
	for i := range v.items {
		itemPath := path
		if isRecord(v.schema) {
			itemPath = append(itemPath, v.items[i].key)
		}
		omitted = appendOmitted(omitted, itemPath, &v.items[i])
	}
	return omitted
}
