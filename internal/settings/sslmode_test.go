package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStricterTLSModeWins(t *testing.T) {
	t.Parallel()
	const url = "postgres://relay@db/shop"
	_, caFile := writeCA(t)
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[strict]\nhost=db\nsslmode=verify-full\n[lax]\nhost=db\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ url, option, want string }{
		{url + "?sslmode=verify-full", "-database.sslmode=prefer", "verified"},
		{url + "?sslmode=verify-full", connectorFlag(t, "database.sslmode=require"), "verified"},
		{url + "?sslmode=disable", connectorFlag(t, "database.ssl=true"), "verified"},
		{url + "?ssl=true", "-database.sslmode=disable", "encrypted"},
		{url + "?ssl=true&sslmode=disable", "-database.sslmode=disable", "encrypted"},
		{url + "?sslmode=verify-full&ssl=true", "-database.sslmode=disable", "verified"},
		{url + "?sslrootcert=system", "-database.sslrootcert=" + caFile, "verified"},
		{"jdbc:postgresql://db/shop?ssl=true&sslmode=prefer", "-database.sslmode=disable", "encrypted"},
		{"service=strict servicefile=" + services, "-database.sslmode=disable", "verified"},
		{"service=lax servicefile=" + services, "-database.sslmode=disable", "plaintext"},
		{url + "?sslmode=disable", "-database.sslmode=require", "encrypted"},
		{url, "-database.sslmode=disable", "plaintext"},
	} {
		config, err := parsed(t, "-database.url", test.url, test.option).Database.Connect()
		if err != nil {
			t.Fatal(err)
		}
		if got := protectionOf(config); got != test.want {
			t.Errorf("%s with %s is %s, want %s", test.url, test.option, got, test.want)
		}
	}
}

func TestOptionDoesNotHideAMisspelledTLSMode(t *testing.T) {
	t.Parallel()
	s := parsed(t, "-database.url=postgres://relay@db/shop", "-database.sslmode=prefer", "-setup", "-setup.url=postgres://admin@db/shop?sslmode=verify_full")
	if _, err := s.Administrator(); err == nil || !strings.Contains(err.Error(), "sslmode is invalid") {
		t.Errorf("got %v, want an error about the mode", err)
	}
}

func TestAdministratorWithoutAModeGetsThatOfTheRelaysURL(t *testing.T) {
	t.Parallel()
	const url = "postgres://admin@db/shop"
	ca, caFile := writeCA(t)
	for adminURL, want := range map[string]string{url: "verified", url + "?sslmode=require": "encrypted"} {
		s := parsed(t, "-database.url=postgres://relay@db/shop?sslmode=verify-full&sslrootcert="+caFile, "-setup", "-setup.url", adminURL)
		admin, err := s.Administrator()
		if err != nil {
			t.Fatal(err)
		}
		if got := protectionOf(admin); got != want || (got == "verified" && !admin.TLSConfig.RootCAs.Equal(ca.Pool())) {
			t.Errorf("%s is %s or trusts another CA, want %s", adminURL, got, want)
		}
	}
}

func TestConnectorsChannelBindingNeedsAURLThatHasIt(t *testing.T) {
	t.Parallel()
	const url = "-database.url=postgres://relay@db/shop"
	connector := connectorFlag(t, "database.channelBinding=require")
	if _, err := parseArgs(connector, url); err == nil || !strings.Contains(err.Error(), "channel_binding=require") {
		t.Errorf("got %v, want an error that names the parameter", err)
	}
	config, err := mustParseArgs(t, connector, url+"?channel_binding=require").Database.Connect()
	if err != nil || config.ChannelBinding != "require" {
		t.Errorf("the advised URL does not require channel binding: %v", err)
	}
}

func TestCAOrIAMRaisesAnOptionalTLSMode(t *testing.T) {
	t.Parallel()
	const url, iam = "postgres://relay@db/shop", "-database.auth=aws-iam"
	_, caFile := writeCA(t)
	ca := "-database.sslrootcert=" + caFile
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[ca]\nhost=db\nsslrootcert="+caFile+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		url, option string
		want        string
		verifiesCA  bool
	}{
		{url, ca, "encrypted", true},
		{url + "?sslmode=allow", ca, "encrypted", true},
		{url + "?sslrootcert=" + caFile, "-database.sslmode=prefer", "encrypted", true},
		{"service=ca servicefile=" + services, "-log.level=info", "encrypted", true},
		{url, iam, "encrypted", false},
		{url + "?sslrootcert=" + caFile, iam, "encrypted", true},
		{url + "?sslmode=verify-full", ca, "verified", false},
		{url + "?sslmode=disable", ca, "plaintext", false},
		{url + "?sslmode=disable", iam, "plaintext", false},
		{"host=/run/postgresql", ca, "plaintext", false},
		{url, "-log.level=info", "plaintext", false},
	} {
		config, err := parsed(t, "-database.url", test.url, test.option).Database.Connect()
		if err != nil {
			t.Fatal(err)
		}
		verifiesCA := config.TLSConfig != nil && config.TLSConfig.VerifyPeerCertificate != nil
		if got := protectionOf(config); got != test.want || verifiesCA != test.verifiesCA {
			t.Errorf("%s with %s is %s, and verifies only the CA: %t", test.url, test.option, got, verifiesCA)
		}
	}
}

func TestAdministratorInheritsTheModeThatACAImplies(t *testing.T) {
	t.Parallel()
	const url = "postgres://relay@db/shop"
	_, caFile := writeCA(t)
	for _, test := range []struct {
		url, option string
		want        string
		inherited   bool
	}{
		{url + "?sslrootcert=" + caFile, "-log.level=info", "encrypted", true},
		{url, "-database.sslrootcert=" + caFile, "encrypted", true},
		{url + "?sslmode=disable", "-database.sslrootcert=" + caFile, "plaintext", false},
		{url, "-database.sslmode=require", "encrypted", false}, // the administrator's URL cannot lower it
	} {
		s := parsed(t, "-database.url", test.url, test.option, "-setup", "-setup.url=postgres://admin@db/shop")
		admin, err := s.Administrator()
		if err != nil {
			t.Fatal(err)
		}
		if got := protectionOf(admin); got != test.want || (s.URLThatInheritsTLS() != "") != test.inherited {
			t.Errorf("%s with %s: the administrator's connection is %s, inherited by %q", test.url, test.option, got, s.URLThatInheritsTLS())
		}
	}
}

func TestJDBCPropertySSLMustBeABoolean(t *testing.T) {
	t.Parallel()
	for value, valid := range map[string]bool{"true": true, "FALSE": true, "": true, "1": false, "yes": false, "require": false} {
		for _, option := range []string{connectorFlag(t, "database.ssl="+value), "-database.url=jdbc:postgresql://db/shop?ssl=" + value} {
			set, _ := Declare("test")
			err := set.Parse([]string{"-bootstrap.servers=kafka:9092", option}, nil)
			if rejected := err != nil && strings.Contains(err.Error(), "must be true or false"); rejected == valid {
				t.Errorf("ssl=%s in %s: got %v", value, option, err)
			}
		}
	}
}
