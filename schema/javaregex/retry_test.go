package javaregex

import (
	"errors"
	"testing"
)

func TestTimedOutMatchIsRepeatedOnce(t *testing.T) {
	for timeouts, wantCalls := range []int{1, 2, 2} {
		calls := 0
		matched, err := retryOnce(func() (bool, error) {
			if calls++; calls <= timeouts {
				return false, errors.New("match timeout")
			}
			return true, nil
		})
		if succeeds := timeouts < 2; calls != wantCalls || matched != succeeds || (err == nil) != succeeds {
			t.Errorf("%d timeouts: got %t, %v after %d calls", timeouts, matched, err, calls)
		}
	}
}
