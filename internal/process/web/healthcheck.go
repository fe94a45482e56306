package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// askTimeout bounds one question. The endpoint answers from memory, so a second is long; Docker's default is 30 s.
const askTimeout = 5 * time.Second

// ErrPassword is returned by Ask for an endpoint that answers those only who know a password (basic_auth_users). It
// is alive, but whether it is ready it does not tell.
var ErrPassword = errors.New("the endpoint requires a password")

// Ask sends GET path to the daemon on this machine that serves with this configuration, and returns its answer's first
// lines, or as error why it is not well: nobody listens, no answer comes within 5 s, or the answer is not 200. It is for
// supervisors that can only run a command, as Docker's HEALTHCHECK does, and needs no shell and no curl in the image.
func Ask(ctx context.Context, c Config, path string) (answer string, err error) {
	scheme, err := scheme(c.ConfigFile)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	url := scheme + "://" + c.ListenAddress + path // an address without a host is this machine
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", fmt.Errorf("GET %s: %w", url, err)
	}
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		// The question never leaves this machine, and the certificate is for the name that others use.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("health check failed: %w; check that the process is running and uses the same -web.listen-address", err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	text := strings.TrimSpace(string(body))
	switch {
	case err != nil:
		return "", fmt.Errorf("read the response of %s: %w", url, err)
	case response.StatusCode == http.StatusUnauthorized:
		return "", fmt.Errorf("GET %s: %w", url, ErrPassword)
	case response.StatusCode != http.StatusOK:
		return "", fmt.Errorf("%s returned %s: %s", url, response.Status, text)
	}
	return text, nil
}

// maxAnswer is enough for the reasons of /readyz.
const maxAnswer = 4 << 10

// scheme is https if the configuration file of the endpoint has the section for it.
func scheme(file string) (string, error) {
	if file == "" {
		return "http", nil
	}
	if err := textfile.CheckPaths(file); err != nil {
		return "", fmt.Errorf("web.config.file: %w", err)
	}
	var config struct {
		TLS *yaml.Node `yaml:"tls_server_config"`
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = yaml.Unmarshal(text, &config)
	}
	if err != nil {
		return "", fmt.Errorf("read web.config.file %s: %w", file, err)
	}
	if config.TLS == nil {
		return "http", nil
	}
	return "https", nil
}
