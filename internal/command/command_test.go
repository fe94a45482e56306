package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/auth/awsauth"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// After the first start, the keys would already have moved.
func TestConfigPrintWarnsAboutServerPartitions(t *testing.T) {
	t.Parallel()
	for version, warns := range map[string]bool{"": true, "-debezium.compatibility=3.6": false, "-debezium.compatibility=3.7": false} {
		var out strings.Builder
		args := strings.Fields("-config.print -debezium.server -table.fields.additional.placement=p:partition " + version)
		if err := Run(t.Context(), daemon.Process{Args: args, Stdout: &out}, "test", nil); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out.String(), "# warning: the partition column is ignored") != warns {
			t.Errorf("%q: want a warning: %t, got\n%s", version, warns, &out)
		}
	}
}

func TestVerifyAdviceFitsTheAccessControl(t *testing.T) {
	t.Parallel()
	for mechanism, want := range map[string]string{
		"PLAIN":              "Read and DescribeConfigs ACLs",
		awsauth.MSKMechanism: "kafka-cluster:ReadData, kafka-cluster:DescribeTopicDynamicConfiguration",
	} {
		err := verifyError(fmt.Errorf("read orders: %w", sarama.ErrTopicAuthorizationFailed), kafka.Security{SASLMechanism: mechanism})
		if daemon.Code(err) != daemon.Config || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want exit code 2 and %q", mechanism, err, want)
		}
	}
}
