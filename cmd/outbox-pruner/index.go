package main

import (
	_ "embed"
	"net/http"
	"strings"
	"time"
)

//go:embed index.html
var indexPage string

// serveIndex lists the endpoints. Clients that request JSON are redirected to /status.
func serveIndex(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(r.Header.Get("Accept"), "application/json") {
		http.Redirect(w, r, "/status", http.StatusFound)
		return
	}
	http.ServeContent(w, r, "index.html", time.Time{}, strings.NewReader(indexPage))
}
