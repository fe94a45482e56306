package pgserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
)

// Upgrade moves a stopped server to other binaries with pg_upgrade, and leaves it stopped. It keeps
// its port. Both installations must come from FindForUpgrade.
func (s *Server) Upgrade(ctx context.Context, to Binaries) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.proc != nil {
		return errors.New("upgrade PostgreSQL: the server is running")
	}
	from, oldData := s.bin, s.DataDir()+".old"
	if err := os.Rename(s.DataDir(), oldData); err != nil {
		return fmt.Errorf("upgrade PostgreSQL: %w", err)
	}
	s.bin = to
	var options []string
	if from.Major < checksumsMajor && to.Major >= checksumsMajor {
		options = []string{"--no-data-checksums"}
	}
	if err := s.initdb(ctx, options...); err != nil {
		return err
	}
	if err := s.configure(); err != nil {
		return err
	}
	// pg_upgrade's servers listen only on a socket in s.dir, so the port cannot clash.
	port := strconv.Itoa(s.port)
	err := s.runProgram(ctx, "pg_upgrade", "--link", "--no-sync", "--username", superuser, "--socketdir", s.dir,
		"--old-bindir", from.Dir, "--old-datadir", oldData, "--old-port", port,
		"--new-bindir", to.Dir, "--new-datadir", s.DataDir(), "--new-port", port)
	return errors.Join(err, os.RemoveAll(oldData))
}

// checksumsMajor is the first version whose initdb enables checksums. pg_upgrade requires the same setting on both sides.
const checksumsMajor = 18
