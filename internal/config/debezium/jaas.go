package debezium

import (
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

var (
	loginModule = regexp.MustCompile(`^\s*\S*\b(PlainLoginModule|ScramLoginModule|OAuthBearerLoginModule)\s`)
	plainIAM    = regexp.MustCompile(`^\s*software\.amazon\.msk\.auth\.iam\.IAMLoginModule\s+\w+\s*;?\s*$`) // without options
	jaasOption  = regexp.MustCompile(`([\w.]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)
	jaasEscape  = regexp.MustCompile(`\\(.)`)
)

// jaasFlags maps the options of Kafka's login modules, and of Strimzi's OAuth client, to flags.
var jaasFlags = map[string]string{
	"username":                        "sasl.username",
	"password":                        "sasl.password",
	"clientId":                        "sasl.oauthbearer.client.credentials.client.id",
	"clientSecret":                    "sasl.oauthbearer.client.credentials.client.secret",
	"scope":                           "sasl.oauthbearer.scope",
	"oauth.client.id":                 "sasl.oauthbearer.client.credentials.client.id",
	"oauth.client.secret":             "sasl.oauthbearer.client.credentials.client.secret",
	"oauth.client.assertion.location": "sasl.oauthbearer.assertion.file",
	"oauth.scope":                     "sasl.oauthbearer.scope",
	"oauth.token.endpoint.uri":        "sasl.oauthbearer.token.endpoint.url",
}

// parseJAAS returns the name and value of each option of a login module.
func parseJAAS(config string) (pairs [][2]string) {
	for _, m := range jaasOption.FindAllStringSubmatch(config, -1) {
		pairs = append(pairs, [2]string{m[1], jaasEscape.ReplaceAllString(m[2]+m[3]+m[4], "$1")})
	}
	return pairs
}

// readJAAS imports the credentials in the producer's sasl.jaas.config.
func (im *importer) readJAAS(_ *Option, s setting) {
	value, err := im.resolve(s, nil)
	switch {
	case err != nil:
		im.lacksJAAS(s, err)
	case plainIAM.MatchString(value): // sasl.mechanism says it all
	case strings.Contains(value, "IAMLoginModule"):
		im.refuse(s.src, []string{"sasl.mechanism"}, "options of IAMLoginModule are not supported; select a profile, and its role, with AWS_PROFILE, and use %s=AWS_MSK_IAM",
			repair.Option("sasl.mechanism"))
	case !loginModule.MatchString(value):
		im.refuse(s.src, []string{"sasl.username"}, "unsupported login module; the relay supports PlainLoginModule, ScramLoginModule, OAuthBearerLoginModule and Amazon's IAMLoginModule")
	default:
		im.readLoginOptions(s, value)
	}
}

// lacksJAAS asks for the credentials that an unresolved sasl.jaas.config would have supplied.
func (im *importer) lacksJAAS(s setting, err error) {
	flags := []string{jaasFlags["username"], jaasFlags["password"]}
	if strings.Contains(s.value, "OAuthBearerLoginModule") || strings.EqualFold(javaTrim(im.producer.byKey["sasl.mechanism"].value), "OAUTHBEARER") {
		flags = []string{jaasFlags["clientId"], jaasFlags["clientSecret"]}
	}
	s.value = "" // it may hold a password beside the placeholder
	for _, flag := range flags {
		im.lacks(flag, s, err)
	}
}

func (im *importer) readLoginOptions(s setting, config string) {
	extensions := map[string]string{}
	unsupported, tokenFile := 0, ""
	for _, pair := range parseJAAS(config) {
		name, value := pair[0], pair[1]
		if extension, found := strings.CutPrefix(name, "extension_"); found {
			extensions[extension] = value
		} else if name == "oauth.access.token.location" && path.IsAbs(value) {
			tokenFile = value
		} else if flag := jaasFlags[name]; flag == "" {
			unsupported++
		} else if !strings.HasPrefix(flag, "sasl.oauthbearer.") || !im.producer.has(flag) { // Kafka prefers its own options to the login module's.
			im.setFlag(flag, value, s.src)
		}
	}
	if tokenFile != "" { // Strimzi prefers it to an endpoint.
		im.setFlag(jaasFlags["oauth.token.endpoint.uri"], (&url.URL{Scheme: "file", Path: tokenFile}).String(), s.src)
	}
	if len(extensions) > 0 {
		im.setFlag("sasl.oauthbearer.extensions", options.JoinPairs(extensions), s.src)
	}
	if unsupported > 0 { // Their names are not quoted: after a misplaced quote they are parts of a secret.
		im.warn(s.src, "%d of the login module's options are not imported; supported are credentials, scope and extension_*. "+
			"The token endpoint is verified with the system's CA certificates and ssl.truststore.*", unsupported)
	}
}
