package otlp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/auth/redirect"
)

// environment holds the process's variables by name.
type environment map[string]string

// parseEnvironment lets a later entry override an earlier one.
func parseEnvironment(env []string) environment {
	variables := make(environment)
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		variables[name] = value
	}
	return variables
}

// positiveInt returns the fallback for an unset or invalid variable.
func (e environment) positiveInt(name string, fallback int) int {
	if n, err := strconv.ParseInt(e[name], 10, 32); err == nil && n > 0 {
		return int(n)
	}
	return fallback
}

func (e environment) milliseconds(name string, fallback time.Duration) time.Duration {
	return cmp.Or(time.Duration(e.positiveInt(name, 0))*time.Millisecond, fallback)
}

// exporterVariable returns the name of the signal's own OTEL_EXPORTER_OTLP variable if it is set, and else the general one.
func (e environment) exporterVariable(signal, setting string) string {
	if name := "OTEL_EXPORTER_OTLP_" + strings.ToUpper(signal) + "_" + setting; e[name] != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + setting
}

// pairs parses name=value,name=value. Its error shows no value, because that may be a secret.
func (e environment) pairs(name string) (map[string]string, error) {
	pairs := make(map[string]string)
	for pair := range strings.SplitSeq(e[name], ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		key, value, found := strings.Cut(pair, "=")
		decoded, err := url.PathUnescape(strings.TrimSpace(value))
		if !found || err != nil {
			return nil, fmt.Errorf("%s must be comma-separated name=value pairs with percent-encoded values", name)
		}
		pairs[strings.TrimSpace(key)] = decoded
	}
	return pairs, nil
}

// collector is the destination of one signal.
type collector struct {
	url      string
	headers  map[string]string
	resource resource
	client   *http.Client
}

// requestTimeout also bounds how long the final export can delay a shutdown.
const requestTimeout = 3 * time.Second

// newCollector returns nil if the signal, "traces" or "metrics", is not to be exported.
func newCollector(env environment, signal string) (*collector, error) {
	variable := env.exporterVariable(signal, "ENDPOINT")
	endpoint := env[variable]
	if endpoint == "" || strings.EqualFold(env["OTEL_SDK_DISABLED"], "true") || env["OTEL_"+strings.ToUpper(signal)+"_EXPORTER"] == "none" {
		return nil, nil
	}
	if !ValidEndpoint(endpoint) || env[env.exporterVariable(signal, "PROTOCOL")] == "grpc" {
		return nil, fmt.Errorf("%s must be the collector's address for OTLP over HTTP, such as http://collector:4318; gRPC is not supported", variable)
	}
	if variable == "OTEL_EXPORTER_OTLP_ENDPOINT" { // A signal's own endpoint already includes the path.
		endpoint = strings.TrimSuffix(endpoint, "/") + "/v1/" + signal
	}
	headers, err := env.pairs(env.exporterVariable(signal, "HEADERS"))
	if err != nil {
		return nil, err
	}
	service, err := env.pairs("OTEL_RESOURCE_ATTRIBUTES")
	if err != nil {
		return nil, err
	}
	service["service.name"] = cmp.Or(env["OTEL_SERVICE_NAME"], service["service.name"], "outbox-relay")
	tlsConfig, err := newTLSConfig(env, signal)
	if err != nil {
		return nil, err
	}
	return &collector{url: endpoint, headers: headers, resource: resource{service}, client: newClient(tlsConfig)}, nil
}

// newClient has a connection pool of its own, because the exporters close it when they stop.
func newClient(tlsConfig *tls.Config) *http.Client {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: tlsConfig, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second}
	return &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: redirect.Check}
}

// ValidEndpoint reports whether the text is an HTTP or HTTPS URL.
func ValidEndpoint(text string) bool {
	parsed, err := url.Parse(text)
	return err == nil && parsed.Host != "" && (parsed.Scheme == "http" || parsed.Scheme == "https")
}

// exportRequest is the JSON body of a request. Only one of its fields is set.
type exportRequest struct {
	Spans   []resourceData `json:"resourceSpans,omitempty"`
	Metrics []resourceData `json:"resourceMetrics,omitempty"`
}

type resourceData struct {
	Resource resource    `json:"resource"`
	Spans    []scopeData `json:"scopeSpans,omitempty"`
	Metrics  []scopeData `json:"scopeMetrics,omitempty"`
}

type resource struct {
	Attributes attributes `json:"attributes"`
}

type scopeData struct {
	Scope   scope    `json:"scope"`
	Spans   []span   `json:"spans,omitempty"`
	Metrics []metric `json:"metrics,omitempty"`
}

type scope struct {
	Name string `json:"name"`
}

var relayScope = scope{Name: "github.com/outbox-relay/outbox-relay"}

func (c *collector) exportSpans(ctx context.Context, spans []span) error {
	data := resourceData{Resource: c.resource, Spans: []scopeData{{Scope: relayScope, Spans: spans}}}
	return c.post(ctx, exportRequest{Spans: []resourceData{data}})
}

func (c *collector) exportMetrics(ctx context.Context, metrics []metric) error {
	data := resourceData{Resource: c.resource, Metrics: []scopeData{{Scope: relayScope, Metrics: metrics}}}
	return c.post(ctx, exportRequest{Metrics: []resourceData{data}})
}

func (c *collector) post(ctx context.Context, export exportRequest) error {
	body, err := json.Marshal(export)
	if err != nil {
		return fmt.Errorf("encode OTLP request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("create OTLP request: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	for name, value := range c.headers {
		request.Header.Set(name, value)
	}
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // the body is only read
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("POST %s: %s", request.URL.Redacted(), response.Status)
	}
	result, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return err
	}
	return partialFailure(result)
}

// partialFailure returns an error if a successful response reports rejected items. A body that is empty or not JSON
// reports none.
func partialFailure(body []byte) error {
	var response struct {
		PartialSuccess struct {
			Spans   json.Number `json:"rejectedSpans"` // a string or a number
			Points  json.Number `json:"rejectedDataPoints"`
			Message string      `json:"errorMessage"`
		} `json:"partialSuccess"`
	}
	if json.Unmarshal(body, &response) != nil {
		return nil
	}
	result := &response.PartialSuccess
	if rejected := cmp.Or(result.Spans, result.Points, "0"); rejected != "0" {
		return fmt.Errorf("the collector rejected %s items: %.500s", rejected, result.Message)
	}
	return nil
}
