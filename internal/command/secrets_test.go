package command_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

func TestCommandsPrintNoSecretFromTheirArguments(t *testing.T) {
	t.Parallel()
	const secret = "s3cr3t"
	r := newRig(t)
	r.insert("a1", large)
	r.relay()
	r.insert("b1", small)
	r.exec(`UPDATE outbox_relay SET done = 2`) // so b1 is missing
	secrets := " -database.password " + secret + " -database.url=" + r.db.DSN + "&password=" + secret
	for _, test := range []struct {
		args    string
		code    int
		phrases []string
	}{
		{"-verify=true", daemon.Human, []string{"-resend dead-letters", "-database.password"}},
		{"-verify=true -verify.format=json", daemon.Human, []string{"-resend dead-letters", "-database.password"}},
		{"-check -table.include.list=public.absent", daemon.Config, []string{"DATABASE_PASSWORD"}},
		{"-config.print", daemon.OK, []string{"-slot.name"}},
		{"-config.print=file", daemon.OK, []string{"slot.name"}},
		{"-resend=dead-letters", daemon.Config, []string{"nothing was sent"}},
	} {
		if output := r.run(test.args+secrets, test.code, test.phrases...); strings.Contains(output, secret) {
			t.Errorf("%s shows the secret:\n%s", test.args, output)
		}
	}
}
