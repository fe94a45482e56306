//lint:file-ignore SA1019 These tests cover the deprecated API.

//nolint:staticcheck // These tests cover the deprecated API.
package upgrade_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

func TestDeprecatedWrappers(t *testing.T) {
	t.Parallel()
	routes, routerErr := router.New(router.DefaultOptions())
	pattern, patternErr := javaregex.Compile("(a)(?<b>b)")
	encoder, bindErr := schema.Converter{Name: "json", SchemasEnable: true}.Bind(&schema.Schema{Type: schema.TypeString})
	if err := errors.Join(routerErr, patternErr, bindErr); err != nil {
		t.Fatal(err)
	}
	replacement, replacementErr := pattern.ParseReplacement(`x\$.${b}.y`)
	encoded, _, encodeErr := encoder.EncodeAs(&schema.Schema{Type: schema.TypeInt32}, schema.Value{Type: schema.TypeInt32, Int: 7}, nil)
	if err := errors.Join(replacementErr, encodeErr); err != nil {
		t.Fatal(err)
	}
	authErr := replication.Refused.Problem("auth", "wrong password")
	for _, test := range []struct{ name, got, want string }{
		{"Affixes", fmt.Sprintln(replacement.Affixes()), "x$. .y 2 true\n"},
		{"EncodeAs", string(encoded), `{"schema":{"type":"int32","optional":false},"payload":7}`},
		{"DDLNamed", fmt.Sprint(schema.DDLNamed(schema.DDLNames()[0])), fmt.Sprint(schema.DDL, true)},
		{"Action", fmt.Sprint(routes.Action(router.OpRead), routes.Action(router.OpUpdate)), fmt.Sprint(router.Publish, router.DropWarn)},
		{"Unexpanded", router.Expanded.String() + " " + router.NotJSON.String(), "expanded not_json"},
		{"Retryable", fmt.Sprint(replication.Retryable(authErr, false), replication.Retryable(authErr, true)), "false true"},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, test.got, test.want)
		}
	}
}

// The fourth release allowed an unkeyed literal. Like that, this conversion compiles only with exactly these fields.
var _ = replication.Remedy(struct {
	Err         error
	SQL         []string
	Then, Start string
}{})
