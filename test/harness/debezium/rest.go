package debezium

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
)

// requestTimeout is for one request; the worker creates connectors one after the other and answers when it has.
const requestTimeout = time.Minute

// largestAnswer is above any answer of the REST interface; stack traces are the longest.
const largestAnswer = 4 << 20

// Status is what Connect says of a connector.
type Status struct {
	Connector Instance   `json:"connector"`
	Tasks     []Instance `json:"tasks"`
}

// Instance is a connector or a task of one.
type Instance struct {
	State string `json:"state"` // UNASSIGNED, RUNNING, PAUSED, FAILED, STOPPED or RESTARTING
	Trace string `json:"trace"` // the stack trace of a failure
}

// Failure is the stack trace of the part that has failed, or empty.
func (s Status) Failure() string {
	for _, i := range append([]Instance{s.Connector}, s.Tasks...) {
		if i.State == "FAILED" {
			return i.Trace
		}
	}
	return ""
}

// Create adds a connector to the running worker. An error is what Connect says against the configuration.
func (w *Worker) Create(ctx context.Context, c Connector) error {
	text, err := json.Marshal(c)
	if err == nil {
		_, err = w.request(ctx, http.MethodPost, "/connectors", text)
	}
	return err
}

// StopConnector stops a connector and its task, which commits its offsets, and waits until it is STOPPED. The worker
// runs on.
func (w *Worker) StopConnector(ctx context.Context, connector string) error {
	if _, err := w.request(ctx, http.MethodPut, "/connectors/"+connector+"/stop", nil); err != nil {
		return err
	}
	return w.poll(ctx, func(ctx context.Context) error {
		s, err := w.Status(ctx, connector)
		if err == nil && (s.Connector.State != "STOPPED" || len(s.Tasks) > 0) {
			err = fmt.Errorf("stop connector %q: its status is %+v", connector, s)
		}
		return err
	})
}

// StartAnew removes what Connect remembers of a stopped connector's position, and starts it again.
func (w *Worker) StartAnew(ctx context.Context, connector string) error {
	if _, err := w.request(ctx, http.MethodDelete, "/connectors/"+connector+"/offsets", nil); err != nil {
		return err
	}
	_, err := w.request(ctx, http.MethodPut, "/connectors/"+connector+"/resume", nil)
	return err
}

// Status asks for the state of a connector.
func (w *Worker) Status(ctx context.Context, connector string) (s Status, err error) {
	body, err := w.request(ctx, http.MethodGet, "/connectors/"+connector+"/status", nil)
	if err == nil {
		err = json.Unmarshal(body, &s)
	}
	return s, err
}

// AwaitStreaming waits until a connector's slot has a reader, which is when no change can be missed any more, and returns
// an error if the connector fails. conn is a connection to the server that has the slot.
func (w *Worker) AwaitStreaming(ctx context.Context, connector, slot string, conn *pgx.Conn) error {
	failure := ""
	err := w.poll(ctx, func(ctx context.Context) error {
		s, err := w.Status(ctx, connector)
		if failure = s.Failure(); err != nil || failure != "" {
			return err
		}
		var active bool
		if err := conn.QueryRow(ctx, `SELECT active FROM pg_replication_slots WHERE slot_name = $1`, slot).Scan(&active); err != nil || !active {
			return fmt.Errorf("nobody reads slot %q yet (%v); the connector's status is %+v", slot, err, s)
		}
		return nil
	})
	if failure != "" {
		return fmt.Errorf("connector %q failed: %s", connector, failure)
	}
	return err
}

// request makes one request and returns the body of a successful answer.
func (w *Worker) request(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+w.addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err // it names method and URL
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, largestAnswer))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if resp.StatusCode >= 300 {
		return nil, fmt.Errorf("%s %s: status %d: %.2000s", method, path, resp.StatusCode, answer)
	}
	return answer, nil
}
