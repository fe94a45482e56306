package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/process/pagestyle"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

//go:embed index.html
var indexMarkup string

var indexPage = strings.Replace(indexMarkup, "/* pagestyle */", pagestyle.CSS, 1)

// index lists the endpoints for browsers. Other clients get the status.
func index(pruner *prune.Pruner) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Accept"), "text/html") {
			http.ServeContent(w, r, "index.html", time.Time{}, strings.NewReader(indexPage))
			return
		}
		status, err := json.MarshalIndent(pruner.Status(), "", "  ")
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		http.ServeContent(w, r, "status.json", time.Time{}, bytes.NewReader(status))
	}
}
