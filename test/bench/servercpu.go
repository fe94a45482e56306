package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
)

// familyCPU is the CPU time of a postmaster and its backends, including those that have exited.
func familyCPU(postmaster int) (time.Duration, error) {
	for {
		backends, err := child.Children(postmaster)
		if err != nil {
			return 0, err
		}
		cpu := exitedChildrenCPU(postmaster)
		for _, pid := range append([]int{postmaster}, backends...) {
			cpu += runTime(pid)
		}
		// A backend that exits meanwhile counts twice, or not at all.
		if after, err := child.Children(postmaster); err != nil || slices.Equal(after, backends) {
			return cpu, err
		}
	}
}

// runTime has nanosecond resolution, which an idle server needs. It is zero for a process that has exited.
func runTime(pid int) time.Duration {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
	first, _, _ := strings.Cut(string(stat), " ")
	nanoseconds, _ := strconv.ParseInt(first, 10, 64)
	return time.Duration(nanoseconds)
}

// exitedChildrenCPU adds cutime and cstime of proc_pid_stat(5), which count in units of 10 ms.
func exitedChildrenCPU(pid int) (cpu time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 15 {
		return 0
	}
	for _, field := range fields[13:15] {
		ticks, _ := strconv.Atoi(field)
		cpu += time.Duration(ticks) * 10 * time.Millisecond
	}
	return cpu
}

// backendType is a value of pg_stat_activity.backend_type.
type backendType string

const (
	clientBackend backendType = "client backend"
	walsender     backendType = "walsender"
)

// cpuByProcess is the CPU time of running processes, by pid.
type cpuByProcess map[int]time.Duration

// since returns the CPU time used after an earlier sample. It omits processes that have exited in between.
func (c cpuByProcess) since(earlier cpuByProcess) (cpu time.Duration) {
	for pid, total := range c {
		cpu += max(0, total-earlier[pid])
	}
	return cpu
}

// contenderCPU samples the server processes of the measured program. The benchmark's own sessions have no application_name.
func (db *database) contenderCPU(ctx context.Context, kind backendType) (cpuByProcess, error) {
	rows, err := db.conn.Query(ctx, `SELECT pid FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = $1 AND application_name <> ''`, string(kind))
	if err != nil {
		return nil, fmt.Errorf("list each %s: %w", kind, err)
	}
	pids, err := pgx.CollectRows(rows, pgx.RowTo[int])
	cpu := cpuByProcess{}
	for _, pid := range pids {
		cpu[pid] = runTime(pid)
	}
	return cpu, err
}
