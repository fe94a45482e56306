package keystore_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/auth/keystore"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

func fixture(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func password(text string) keystore.Password { return func() (string, error) { return text, nil } }

var correct = keystore.Passwords{Store: password("store-secret"), Key: password("key-secret")}

func checkTrusted(t *testing.T, data []byte, password keystore.Password) {
	t.Helper()
	pool := x509.NewCertPool()
	if err := keystore.AddTrusted(pool, data, password); err != nil {
		t.Fatal(err)
	}
	ca, err := x509.ParseCertificate(fixture(t, "ca.der"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ca.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: ca.NotBefore}); err != nil {
		t.Error(err)
	}
}

func checkKeyPair(t *testing.T, chain, key []byte) {
	t.Helper()
	want, err := tls.X509KeyPair(clientChain(t), fixture(t, "client.key"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := keystore.KeyPair(chain, key, correct)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got.Certificate, want.Certificate) || !reflect.DeepEqual(got.PrivateKey, want.PrivateKey) {
		t.Errorf("got a different key or chain (%d certificates)", len(got.Certificate))
	}
}

func clientChain(t *testing.T) []byte {
	return append(fixture(t, "client.pem"), fixture(t, "ca.pem")...)
}

func TestTrustStoreFormats(t *testing.T) {
	for _, name := range []string{"ca.pem", "ca.der", "trust.jks", "trust.p12", "combined.p12"} {
		t.Run(name, func(t *testing.T) { checkTrusted(t, fixture(t, name), correct.Store) })
	}
	t.Run("JKS without a password", func(t *testing.T) { checkTrusted(t, fixture(t, "trust.jks"), nil) })
	t.Run("JKS without a password, with a final newline", func(t *testing.T) {
		checkTrusted(t, append(fixture(t, "trust.jks"), '\n'), nil)
	})
}

var keyFiles = []string{
	"client.key", "plain.pk8", "md5-des.pk8", "sha1-3des.key", "aes256-sha256.key", "aes128-sha512.key", "des3-sha1.key",
	"traditional.key", "openssl.p12", "legacy.p12", "combined.p12", "client.jks",
}

func TestKeyFormats(t *testing.T) {
	for _, name := range keyFiles {
		t.Run(name, func(t *testing.T) { checkKeyPair(t, clientChain(t), fixture(t, name)) })
	}
	t.Run("CA before the leaf", func(t *testing.T) {
		checkKeyPair(t, append(fixture(t, "ca.pem"), fixture(t, "client.pem")...), fixture(t, "client.key"))
	})
}

func TestPEMLayouts(t *testing.T) {
	for name, lineBreak := range map[string]string{
		"CRLF": "\r\n", "spaces": " ", "joined": "", "escaped": `\n`, "indented": "\n    ", "continued": " \\\n",
	} {
		t.Run(name, func(t *testing.T) {
			rewrite := func(data []byte) []byte { return []byte("\ufeff" + strings.ReplaceAll(string(data), "\n", lineBreak)) }
			checkTrusted(t, rewrite(fixture(t, "ca.pem")), nil)
			checkKeyPair(t, rewrite(clientChain(t)), rewrite(fixture(t, "aes256-sha256.key")))
		})
	}
}

func TestCommentedOutCertificateIsNotTrusted(t *testing.T) {
	if keystore.AddTrusted(x509.NewCertPool(), append([]byte("# "), fixture(t, "ca.pem")...), nil) == nil {
		t.Error("the certificate was added")
	}
}

func TestPasswordErrors(t *testing.T) {
	wrong := password("hunter2")
	for _, test := range []struct {
		file      string
		passwords keystore.Passwords
		ofKey     bool
		want      string
	}{
		{"client.jks", keystore.Passwords{Store: wrong}, false, "incorrect"},
		{"client.jks", keystore.Passwords{Store: correct.Store}, true, "incorrect"},
		{"client.jks", keystore.Passwords{}, false, "no password"},
		{"openssl.p12", keystore.Passwords{Store: wrong}, false, "incorrect"},
		{"openssl.p12", keystore.Passwords{}, false, "no password"},
		{"aes256-sha256.key", keystore.Passwords{Key: wrong}, true, "incorrect"},
		{"traditional.key", keystore.Passwords{Key: wrong}, true, "incorrect"},
		{"md5-des.pk8", keystore.Passwords{}, true, "no password"},
		{"md5-des.pk8", keystore.Passwords{Key: func() (string, error) { return "", os.ErrNotExist }}, true, "not exist"},
	} {
		_, err := keystore.KeyPair(clientChain(t), fixture(t, test.file), test.passwords)
		got, ok := errors.AsType[*keystore.PasswordError](err)
		if !ok || got.OfKey != test.ofKey || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %#v, want %q with OfKey %t", test.file, err, test.want, test.ofKey)
		}
	}
}

func TestConversionAdviceWorks(t *testing.T) {
	for _, test := range []struct{ file, extension, passwordFlags string }{
		{"scrypt.key", ".key", "-passin pass:key-secret -passout pass:key-secret"},
		{"client.jceks", ".store", "-srcstorepass store-secret -deststorepass store-secret"},
	} {
		t.Run(test.file, func(t *testing.T) {
			_, err := keystore.KeyPair(clientChain(t), fixture(t, test.file), correct)
			if err == nil {
				t.Fatal("the format is supported")
			}
			_, advice, _ := strings.Cut(err.Error(), "\n\t")
			args := strings.Fields(advice + " " + test.passwordFlags)
			need.FullSuite(t, args[0])
			command := exec.CommandContext(t.Context(), need.Tool(t, args[0]), args[1:]...)
			command.Dir = t.TempDir()
			if err := os.WriteFile(filepath.Join(command.Dir, "old"+test.extension), fixture(t, test.file), 0o600); err != nil {
				t.Fatal(err)
			}
			if output, err := command.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", advice, err, output)
			}
			converted, err := os.ReadFile(filepath.Join(command.Dir, "new"+test.extension))
			if err != nil {
				t.Fatal(err)
			}
			checkKeyPair(t, clientChain(t), converted)
		})
	}
}

func FuzzKeyPair(f *testing.F) {
	for _, name := range keyFiles {
		data := fixture(f, name)
		f.Add(data)
		f.Add(data[:len(data)/2])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if pair, err := keystore.KeyPair(clientChain(t), data, correct); err == nil && (pair.PrivateKey == nil || len(pair.Certificate) == 0) {
			t.Error("got an incomplete key pair without an error")
		}
	})
}
