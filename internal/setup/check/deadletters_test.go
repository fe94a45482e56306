package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
)

func TestDeadLettersMustOutliveTheirRows(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.config.RowRetention = 48 * time.Hour
	admin := newAdmin(t, r.config.Kafka.BootstrapServers[0])
	for topic, tc := range map[string]struct{ setting, value, repair string }{
		"compacted": {"cleanup.policy", "compact,delete", "cleanup.policy=delete"},
		"one-day":   {"retention.ms", "86400000", "retention.ms=-1"},
		"two-days":  {"retention.ms", "172800000", ""},
		"unlimited": {"retention.ms", "-1", ""},
	} {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{tc.setting: kadm.StringPtr(tc.value)}, topic); err != nil {
			t.Fatal(err)
		}
		r.config.Kafka.DeadLetters.Topic = topic
		var repairs string
		for _, f := range find(r.run(t), "kafka.topic "+topic) {
			if f.Level == check.Warning && strings.Contains(f.Message, "-resend dead-letters") {
				_, setting, _ := strings.Cut(f.Repair, "--entity-name "+topic+" --add-config ")
				repairs += setting
			}
		}
		if repairs != tc.repair {
			t.Errorf("%s: the warnings advise %q, want %q", topic, repairs, tc.repair)
		}
	}
}
