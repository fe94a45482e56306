package replication

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// What a second brings with each of the pauses, in MB.
var (
	slowMachine = [pauses]float64{13, 13, 25, 40, 37}
	fastMachine = [pauses]float64{95, 90, 60, 32, 16}
	largeRows   = [pauses]float64{85, 100, 107, 103, 84}
	anyPause    = [pauses]float64{50, 50, 50, 50, 50}
)

// Whatever pause suits a machine best, a second after its start the reader has one that is
// nearly as good. It keeps to it though the machine's speed changes by itself, and finds
// another when something else comes.
func TestPaceFindsItself(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name        string
		first, then [pauses]float64
	}{
		{"small rows, then large ones", slowMachine, largeRows},
		{"large rows, then small ones", largeRows, slowMachine},
		{"a fast machine that becomes slow", fastMachine, slowMachine},
		{"the pause does not matter, then it does", anyPause, fastMachine},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p, m := newPace(shortestPause), &machine{rate: tt.first, random: rand.New(rand.NewPCG(1, 2))}
			m.run(p, time.Second)
			m.wantGood(t, p)
			m.rate = tt.then
			m.run(p, 15*time.Second)
			m.wantGood(t, p)
		})
	}
}

// machine brings a tenth more or less than its rates.
type machine struct {
	rate   [pauses]float64
	random *rand.Rand
	now    time.Duration
}

func (m *machine) run(p *pace, length time.Duration) (megabytes float64) {
	for end := m.now + length; m.now < end; {
		took := p.pause(time.Unix(1, 0).Add(m.now)) + 200*time.Microsecond
		got := m.rate[p.trial] * took.Seconds() * (0.9 + 0.2*m.random.Float64())
		p.read(int(got * 1e6))
		m.now += took
		megabytes += got
	}
	return megabytes
}

func (m *machine) wantGood(t *testing.T, p *pace) {
	t.Helper()
	const seconds = 10
	best := slices.Max(m.rate[:])
	if got := m.run(p, seconds*time.Second) / seconds; got < 0.9*best {
		t.Errorf("%.0f MB a second with a pause of %v; the best one brings %.0f", got, p.shortest<<p.kept, best)
	}
}

// Reads of a live stream are a moment apart while many transactions come, and at once while few do.
func TestManySmallTransactionsAreReadTogether(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		every time.Duration // a transaction comes
		rests bool
	}{{100 * time.Microsecond, true}, {500 * time.Microsecond, true}, {2 * time.Millisecond, false}, {20 * time.Millisecond, false}} {
		var p pulse
		now := time.Unix(1, 0)
		rested := time.Duration(0)
		for range 100 {
			now = now.Add(tt.every)
			for range 3 { // its begin, its row and its commit may each come alone
				p.note(now)
				rested = max(0, p.rest(now.Add(10*time.Microsecond), now))
			}
		}
		if rests := rested > 0; rests != tt.rests || rested > pulseInterval {
			t.Errorf("one every %v: the reader rests for %v", tt.every, rested)
		}
	}
}

func TestKeepalivesOfABusyServerAreReadTogether(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		every    time.Duration // a commit in the server, each followed by a keepalive
		perEvent int           // commits
		rests    bool
	}{
		"few events in a busy server": {500 * time.Microsecond, 100, true},
		"only events":                 {2 * time.Millisecond, 1, false},
		"little other work":           {20 * time.Millisecond, 100, false},
	} {
		var p pulse
		now, rested := time.Unix(1, 0), time.Duration(0)
		for i := range 200 {
			now = now.Add(tt.every)
			if i%tt.perEvent == 0 {
				p.note(now)
				if rest := p.rest(now, now); rest > 0 {
					t.Errorf("%s: the reader rests for %v in the middle of an event", name, rest)
				}
			}
			p.keepalive(now)
			rested = max(rested, p.rest(now, now))
		}
		if rests := rested > 0; rests != tt.rests || rested > keepaliveRest {
			t.Errorf("%s: the reader rests for %v", name, rested)
		}
	}
}
