package pgserver

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestFetchRefusesWhatIsNotPublished: a program is run that came over the network.
func TestFetchRefusesWhatIsNotPublished(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(r.URL.Path)) // the client notices a short answer
	}))
	defer server.Close()
	if err := fetch(t.Context(), server.URL+"/a.jar", t.TempDir()); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("error %v, want one about the checksum", err)
	}
}
