package scaling_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/helm"
)

func TestHelmValuesConfigureTheSecondRelay(t *testing.T) {
	t.Parallel()
	const chart = "deploy/helm/outbox-relay"
	requireWords(t, helmInstall.text(t), chart)
	objects := helm.Template(t, "../../"+chart, helmValues.text(t))
	requireWords(t, objects, strings.Fields(secondOptions.text(t))...)
	requireWords(t, objects, "kind: Job", "second-relay", "second-setup")
}
