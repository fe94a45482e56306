package security_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// unnormalizedPassword uses characters that SASLprep would change. Kafka hashes them as they are.
func unnormalizedPassword(t *testing.T, c *cluster) {
	const user, secret = "unicode-user", "Xy7²µ"
	admin := kadm.NewClient(kafkatest.NewClient(t, c.Cluster))
	credentials := []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: secret}}
	results, err := admin.AlterUserSCRAMs(wait.Context(t, within), nil, credentials)
	if err := errors.Join(err, results.Error()); err != nil {
		t.Fatal(err)
	}
	o := newOutbox(t, c)
	c.allow(t, user, o.topic, kmsg.ACLOperationWrite) // Once the broker has this, it has the earlier credentials too.
	login := func(password string) []string {
		return o.args(c.secured(t)["SCRAM-SHA-256"], []string{"-sasl.username", user, "-sasl.password.file", file(t, "password", []byte(password))})
	}
	check(t, 0, "", nil, login(secret)...)
	check(t, exitRestart, "ends with a space or line break", nil, login(secret+" \n")...)
}

func passwordWithASecondLineBreak(t *testing.T, d *database) {
	args := d.verified("-database.password.file", file(t, "password", []byte(password+"\n\n")))
	hides(t, "-check", check(t, exitRestart, "ends with a space or line break", nil, args...), password)
}
