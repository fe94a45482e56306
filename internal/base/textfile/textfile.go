// Package textfile reads configuration, secret and certificate files as editors and
// shells save them.
package textfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxSize is the size limit of a file, in bytes.
const MaxSize = 4 << 20

// Read returns the content of a file or pipe. A byte order mark selects UTF-8 or UTF-16,
// which PowerShell writes, and is removed. Content without one is returned unchanged.
func Read(path string) ([]byte, error) {
	content, err := read(path)
	if err != nil {
		return nil, cmp.Or(CheckPaths(path), err)
	}
	return content, nil
}

// ReadSecret is Read for a file whose content can be any text. Its error never has the path, which could be the secret itself.
func ReadSecret(path string) ([]byte, error) {
	content, err := read(path)
	failure, hasPath := errors.AsType[*fs.PathError](err)
	switch {
	case !hasPath:
		return content, err
	case IsContent(path):
		return nil, fmt.Errorf("%w: %w", failure.Err, ErrNotPath)
	}
	return nil, fmt.Errorf("cannot %s the file: %w", failure.Op, failure.Err)
}

func read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	if len(content) > MaxSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("it exceeds the size limit of %d MiB", MaxSize>>20)}
	}
	content, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	return content, err
}
