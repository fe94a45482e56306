package web

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLargeBodyIsCompressedOnlyIfTheClientAcceptsIt(t *testing.T) {
	t.Parallel()
	body := bytes.Repeat([]byte("1234,\n"), minCompressed)
	for accepted, compressed := range map[string]bool{"": false, "br": false, "gzip;q=0": false, "gzip": true, "deflate, gzip, br": true} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody)
		r.Header.Set("Accept-Encoding", accepted)
		WriteBody(w, r, body)
		got, err := w.Body.Bytes(), error(nil)
		if compressed {
			var plain *gzip.Reader
			if plain, err = gzip.NewReader(w.Body); err == nil {
				got, err = io.ReadAll(plain)
			}
		}
		if encoding := w.Header().Get("Content-Encoding"); err != nil || !bytes.Equal(got, body) || (encoding == "gzip") != compressed {
			t.Errorf("%q: %d bytes in the encoding %q: %v", accepted, len(got), encoding, err)
		}
	}
}
