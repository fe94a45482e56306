package verify

import (
	"fmt"
	"time"
)

// Progress counts the work done so far. Rows and records count each time they are read.
type Progress struct {
	Rows      int
	Records   int
	Waiting   bool          // for the relay to catch up
	Remaining time.Duration // an estimate that assumes no further fault; 0 if there is none yet
}

func (p Progress) String() string {
	text := fmt.Sprintf("read %d rows and %d records", p.Rows, p.Records)
	switch {
	case p.Waiting:
		text += "; waiting for the relay to catch up"
	case p.Remaining > 0:
		text += fmt.Sprintf("; about %s left", max(time.Second, p.Remaining.Round(time.Second)))
	}
	return text
}

// progressEvery is the number of steps between two reports.
const progressEvery = 1 << 14

// meter reports an audit's progress. It assumes that each step takes as long as the average so far. A step is reading
// a row or a record, or matching an event in the temporary file.
type meter struct {
	report   func(Progress) // nil if nobody watches
	progress Progress
	began    time.Time
	done     int // steps
	left     int
	due      int // the step of the next report
}

// expect sets the number of steps that are left.
func (m *meter) expect(steps int) { m.left = steps }

func (m *meter) countRow() {
	m.progress.Rows++
	m.advance(1)
}

func (m *meter) countRecord() {
	m.progress.Records++
	m.advance(1)
}

func (m *meter) advance(steps int) {
	m.done, m.left = m.done+steps, max(0, m.left-steps)
	if m.report == nil || m.done < m.due {
		return
	}
	if m.due > 0 { // one step says nothing about the speed
		m.progress.Remaining = time.Duration(float64(time.Since(m.began)) * float64(m.left) / float64(m.done))
	}
	m.due = m.done + progressEvery
	m.report(m.progress)
}

// wait runs a function whose time is not part of any step.
func (m *meter) wait(await func() error) error {
	if m.report != nil {
		m.report(Progress{Rows: m.progress.Rows, Records: m.progress.Records, Waiting: true})
	}
	since := time.Now()
	err := await()
	m.began = m.began.Add(time.Since(since))
	return err
}

func newMeter(report func(Progress)) meter { return meter{report: report, began: time.Now()} }
