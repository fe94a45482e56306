package statuspage

import (
	"testing"
	"time"
)

func TestFigures(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ got, want string }{
		{number(0), "0"}, {number(999), "999"}, {number(4211), "4,211"}, {number(int64(-1234567)), "-1,234,567"},
		{size(0), "0 B"}, {size(1023), "1023 B"}, {size(1536), "1.5 kB"}, {size(150 << 20), "150 MB"}, {size(5 << 40), "5.0 TB"},
		{duration(-time.Second), "1 ms"}, {duration(1499 * time.Microsecond), "1 ms"}, {duration(9900 * time.Millisecond), "9.9 s"},
		{duration(59 * time.Second), "59 s"}, {duration(72 * time.Second), "1 min 12 s"}, {duration(3*time.Hour + time.Minute), "3 h 1 min"}, {duration(49 * time.Hour), "2 d 1 h"},
	} {
		if test.got != test.want {
			t.Errorf("got %q, want %q", test.got, test.want)
		}
	}
}
