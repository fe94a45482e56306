package web

import (
	"compress/gzip"
	"net/http"
	"strings"
	"sync"
)

// compressors are reused, because each has about a megabyte and an open page sends a request every second.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// minCompressed is the size from which compression saves more than it costs.
const minCompressed = 8 << 10

// WriteBody writes a response, compressed if it is large and the client accepts that. The content type must be set.
func WriteBody(w http.ResponseWriter, r *http.Request, body []byte) {
	w.Header().Add("Vary", "Accept-Encoding")
	if len(body) < minCompressed || !acceptsGzip(r) {
		_, _ = w.Write(body) // a client that went away is not our concern
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	compressor, _ := compressors.Get().(*gzip.Writer)
	defer compressors.Put(compressor)
	compressor.Reset(w)
	_, _ = compressor.Write(body) // as above
	_ = compressor.Close()
}

// acceptsGzip leaves a client that weighs its encodings with the plain one.
func acceptsGzip(r *http.Request) bool {
	for encoding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(encoding) == "gzip" {
			return true
		}
	}
	return false
}
