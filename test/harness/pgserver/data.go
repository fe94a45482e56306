package pgserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
)

// makeData makes the data directory. initdb takes ten times the processor time of a copy, so the machine keeps one that
// all servers begin with, unless they are to differ.
func (s *Server) makeData(ctx context.Context) error {
	if s.config.Password != "" || s.config.OwnIdentity {
		return s.initdb(ctx)
	}
	program, err := os.Stat(filepath.Join(s.bin.Dir, "initdb"))
	if err != nil {
		return fmt.Errorf("look for PostgreSQL's programs: %w", err)
	}
	name := fmt.Sprintf("postgresql-%d-%x", s.bin.Major, program.ModTime().Unix())
	first, err := cachedir.Entry(ctx, name, func(ctx context.Context, dir string) error {
		if err := s.initdb(ctx); err != nil {
			return err
		}
		return errors.Join(copyAll(s.DataDir(), filepath.Join(dir, "data")), os.RemoveAll(s.DataDir()))
	})
	if err != nil {
		return fmt.Errorf("make data to begin with: %w", err)
	}
	return copyAll(filepath.Join(first, "data"), s.DataDir())
}

func copyAll(from, to string) error {
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy the data of a server: %w: %s", err, out)
	}
	return nil
}

func (s *Server) initdb(ctx context.Context, options ...string) error {
	args := append([]string{"-D", s.DataDir(), "-U", superuser, "-E", "UTF8", "--no-locale", "--no-sync"}, options...)
	if s.config.Password == "" {
		args = append(args, "-A", "trust")
	} else {
		file := filepath.Join(s.dir, "password")
		if err := os.WriteFile(file, []byte(s.config.Password+"\n"), 0o600); err != nil {
			return fmt.Errorf("write the password file for initdb: %w", err)
		}
		defer os.Remove(file)
		if err := s.account.own(file); err != nil {
			return err
		}
		args = append(args, "-A", "scram-sha-256", "--pwfile", file)
	}
	return s.runProgram(ctx, "initdb", args...)
}

// runProgram runs one of PostgreSQL's programs to its end, as the server's user.
func (s *Server) runProgram(ctx context.Context, program string, args ...string) error {
	proc, err := s.spawn(program, args...)
	if err != nil {
		return err
	}
	code, err := proc.Wait(ctx)
	if err != nil {
		return errors.Join(err, proc.Kill(), s.reaper.Forget(proc))
	}
	if code != 0 {
		return errors.Join(fmt.Errorf("%s failed: %s\n%s", program, proc.State(), s.LogTail(20)), s.reaper.Forget(proc))
	}
	return s.reaper.Forget(proc)
}
