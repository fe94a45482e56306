package visibility

import "testing"

func TestEnded(t *testing.T) {
	t.Parallel()
	tests := []struct {
		snapshot string
		ended    []uint32
		open     []uint32
	}{
		{"10:10:", []uint32{3, 9}, []uint32{10, 11}},
		{"10:20:10,14", []uint32{9, 11, 19}, []uint32{10, 14, 20}},
		// Across the wraparound of the low 32 bits, in the second epoch.
		{"8589934590:8589934598:8589934590,8589934596", []uint32{1<<32 - 3, 1<<32 - 1, 3, 5}, []uint32{1<<32 - 2, 4, 6, 1000}},
	}
	var s Snapshot
	if s.Ended(1<<32 - 1) {
		t.Error("a transaction has ended without a snapshot")
	}
	for _, test := range tests {
		if err := s.Parse([]byte(test.snapshot)); err != nil {
			t.Fatal(err)
		}
		for want, xids := range map[bool][]uint32{true: test.ended, false: test.open} {
			for _, xid := range xids {
				if s.Ended(xid) != want {
					t.Errorf("%s: Ended(%d) is %t", test.snapshot, xid, !want)
				}
			}
		}
	}
	for _, invalid := range []string{"", "10", "10:20", "10:20:x", "10:20:11,", "-1:20:"} {
		if err := s.Parse([]byte(invalid)); err == nil || s.Ended(5) {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

func TestInclude(t *testing.T) {
	t.Parallel()
	tests := []struct {
		standbys    Standbys
		application string
		want        bool
	}{
		{"", "relay", false},
		{"", "", false},
		{"*", "relay", true},
		{`"*"`, "relay", true},
		{"a, RELAY", "relay", true},
		{"relay2", "relay", false},
		{"ANY 1 (a,*)", "relay", true},
		{"FIRST 2(a, b)", "first", false},
		{"2 (a, b)", "2", false},
		{`ANY 1 (a, "Outbox-Relay@shop")`, "outbox-relay@shop", true},
		{`"relay (a, ""b"")"`, `relay (a, "b")`, true},
		{`"a,relay", "x*"`, "relay", false},
	}
	for _, test := range tests {
		if got := test.standbys.Include(test.application); got != test.want {
			t.Errorf("%s includes %q: %t", test.standbys, test.application, got)
		}
	}
}
