package options

import (
	"path/filepath"
	"strings"
)

// credentials is the directory into which systemd has copied a service's root-only files (LoadCredential), or "".
type credentials string

func credentialsOf(env []string) credentials {
	for _, variable := range env {
		if dir, ok := strings.CutPrefix(variable, "CREDENTIALS_DIRECTORY="); ok {
			return credentials(dir)
		}
	}
	return ""
}

// read treats an empty credential as absent, because that is how a unit makes one optional.
func (c credentials) read(name string) (secret string, ok bool) {
	if c == "" {
		return "", false
	}
	secret, err := ReadSecret(name, filepath.Join(string(c), name))
	return secret, err == nil
}

// readSecret is ReadSecret, but falls back to the credential with the file's name. So one configuration serves both
// root's commands and a service that may not read the file.
func (c credentials) readSecret(option, path string) (string, error) {
	secret, err := ReadSecret(option, path)
	if err != nil {
		if copied, ok := c.read(filepath.Base(path)); ok {
			return copied, nil
		}
	}
	return secret, err
}

// Credential reads the systemd credential of this name, from the environment that Parse was given.
func (s *Set) Credential(name string) (secret string, ok bool) { return s.credentials.read(name) }
