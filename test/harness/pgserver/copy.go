package pgserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Copy starts a server over a copy of this one's data, which must be stopped for as long as the call lasts. The copy
// has a port of its own and the given configuration, whose Major and Password do not count. With replication slots it
// is what a restored snapshot of the disk is; without them it is what pg_basebackup makes (which the binaries for
// embedded use lack): with a file standby.signal and the setting primary_conninfo it follows this server. The caller must call
// Close.
func (s *Server) Copy(ctx context.Context, config Config, slots bool) (*Server, error) {
	if s.Running() {
		return nil, errors.New("copy a PostgreSQL server: it runs")
	}
	config.Password = s.config.Password
	c := &Server{config: config, bin: s.bin, account: s.account}
	if err := c.makeFolders(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if err := c.copyData(s.DataDir(), slots); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if err := c.firstStart(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// copyData copies a data directory with everything in it, but for the slots if they are not wanted.
func (s *Server) copyData(from string, slots bool) error {
	if err := copyAll(from, s.DataDir()); err != nil || slots {
		return err
	}
	left, err := filepath.Glob(filepath.Join(s.DataDir(), "pg_replslot", "*"))
	for _, dir := range left {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// Exchange swaps the data of two stopped servers. Each keeps its port and configuration, so that for its clients the same
// server comes back with the other's history: a volume that was put back, or an address that moves to a new primary.
func (s *Server) Exchange(other *Server) error {
	if s.Running() || other.Running() {
		return errors.New("exchange the data of two PostgreSQL servers: one of them runs")
	}
	aside := s.DataDir() + ".aside"
	for _, move := range [][2]string{{s.DataDir(), aside}, {other.DataDir(), s.DataDir()}, {aside, other.DataDir()}} {
		if err := os.Rename(move[0], move[1]); err != nil {
			return fmt.Errorf("exchange the data of two PostgreSQL servers: %w", err)
		}
	}
	return errors.Join(s.configure(), other.configure())
}
