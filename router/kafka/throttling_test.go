package kafka_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// rejectLogins fails the next logins with a message, and accepts all later ones.
func rejectLogins(c *cluster, logins int32, message string) {
	var seen atomic.Int32
	c.ControlKey(int16(kmsg.SASLHandshake), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return &kmsg.SASLHandshakeResponse{Version: req.GetVersion(), SupportedMechanisms: []string{"OAUTHBEARER"}}, nil, true
	})
	c.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := &kmsg.SASLAuthenticateResponse{Version: req.GetVersion()}
		if seen.Add(1) <= logins {
			resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, &message
		}
		return resp, nil, true
	})
}

func TestConnectionLimitOfMSKIsRetried(t *testing.T) {
	isolateAWS(t)
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "example", "AWS_REGION": "eu-west-1"} {
		t.Setenv(name, value)
	}
	ca := newAuthority(t)
	rejecting := func(t *testing.T, message string) kafka.Config {
		t.Helper()
		c := newCluster(t, kfake.TLS(serverTLS(t, ca, ca.issue(t, broker))), kfake.SeedTopics(1, "a"))
		rejectLogins(c, 3, "[c4c1210b]: "+message)
		cfg := c.config()
		cfg.Security = kafka.Security{Protocol: "SASL_SSL", SASLMechanism: "AWS_MSK_IAM", SSLTruststoreCertificates: string(ca.Certificate())}
		return cfg
	}
	const throttled = "Too many connects"
	t.Run("producer", func(t *testing.T) {
		cfg := rejecting(t, throttled)
		newRig(t, cfg).runAll(t, newSource(message("a", "k", 1)))
	})
	t.Run("standby", func(t *testing.T) {
		cfg := rejecting(t, throttled)
		if err := newRig(t, cfg).Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Run("check", func(t *testing.T) {
		cfg := rejecting(t, throttled)
		if _, err := kafka.Check(t.Context(), cfg, kafka.Topics{}); err != nil {
			t.Error(err)
		}
	})
	t.Run("reader", func(t *testing.T) {
		cfg := rejecting(t, throttled)
		reader := kafka.NewReader(cfg)
		defer reader.Close()
		if err := reader.Connect(t.Context(), deadline); err != nil {
			t.Error(err)
		}
	})
	t.Run("a denial is still fatal", func(t *testing.T) {
		cfg := rejecting(t, "Access denied")
		if err := newRig(t, cfg).fails(t, newSource(message("a", "k", 1))); !errors.As(err, new(*kafka.ConfigError)) {
			t.Errorf("got %v, want a ConfigError", err)
		}
	})
}
