package overload

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/test/await"
)

const ttl = 3 * time.Second

func newMonitor(p Pressure, log hclog.Logger) *Monitor {
	m := New(Config{TTL: func() time.Duration { return ttl }, Votes: func() bool { return true }, Log: log})
	m.readPressure = func() Pressure { return p }
	return m
}

// delay records a measurement that ends after the given time.
func (m *Monitor) delay(total, turn time.Duration) {
	m.dueAt = time.Now()
	time.Sleep(total)
	m.record(turn)
	m.dueAt = time.Time{}
}

func TestOnlyAMeasuredCauseIsNamed(t *testing.T) {
	for want, c := range map[string]struct {
		delay, turn time.Duration
		Pressure
	}{
		"short of memory":              {ttl, 0, Pressure{90, 60, 90}},
		"waited for a disk":            {ttl, 0, Pressure{10, 0, 90}},
		"short of CPU time":            {ttl, 0, Pressure{95, 0, 0}},
		"goroutines of its program":    {ttl / 5, ttl / 10, Pressure{30, 0, 0}},
		"paused or throttled":          {ttl, 0, Pressure{-1, -1, -1}},
		"measured no delay of its own": {ttl / 100, 0, Pressure{95, 60, 90}},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMonitor(c.Pressure, nil)
			for range minLapses {
				m.delay(c.delay, c.turn)
				m.RecordLapse(m.Read(0), true, true)
			}
			if got := fmt.Sprint(m.RepeatedLapses()); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestRepeatedLapsesAreAProblemForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMonitor(Pressure{}, nil)
		expect := func(after string, problems int) {
			t.Helper()
			if got := m.RepeatedLapses(); len(got) != problems {
				t.Errorf("after %s: got %q", after, got)
			}
		}
		for range 5 {
			m.RecordLapse(m.Read(0), false, true)
		}
		expect("restarts of the only server", 0)
		m.RecordLapse(m.Read(0), true, true)
		expect("one lapse", 0)
		m.delay(ttl, 0)
		m.RecordLapse(m.Read(0), false, true)
		expect("a stall of the leader itself", 1)
		time.Sleep(lapseMemory)
		expect("a quiet time", 0)
	})
}

func TestEarlierPauseDoesNotExplainARestartOfTheServers(t *testing.T) {
	for _, renewedFor := range []time.Duration{0, ttl / 2} {
		synctest.Test(t, func(t *testing.T) {
			m := newMonitor(Pressure{}, nil)
			m.delay(2*ttl, 0)
			m.RecordLapse(m.Read(ttl), true, true)
			time.Sleep(renewedFor + ttl)
			m.RecordLapse(m.Read(0), false, true)
			if got := m.RepeatedLapses(); len(got) > 0 {
				t.Errorf("after a pause, and a restart of the servers %v later, RepeatedLapses() = %q, want none", renewedFor, got)
			}
		})
	}
}

func TestLapsesMentionChildrenOnlyIfSomeStopped(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		m := newMonitor(Pressure{}, nil)
		m.RecordLapse(m.Read(0), true, stopped)
		m.RecordLapse(m.Read(0), true, false)
		got := m.RepeatedLapses()
		if len(got) != 1 || strings.Contains(got[0], "children") != stopped {
			t.Errorf("RepeatedLapses() = %q, want one problem that mentions children = %t", got, stopped)
		}
	}
}

func TestPausesCauseNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMonitor(Pressure{}, nil)
		for range 2 * warnAfter {
			m.delay(ttl, 0)
		}
		m.delay(ttl, ttl/2)
		if turn := m.repeatedTurn(); turn != 0 {
			t.Errorf("got a repeated turn of %s", turn)
		}
	})
}

func TestBusyProgramIsWarned(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var mu sync.Mutex
	var log bytes.Buffer
	m := newMonitor(Pressure{}, hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu}))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { m.Run(t.Context()) })
	for range 16 {
		running.Go(func() {
			for t.Context().Err() == nil {
			}
		})
	}
	await.True(t, "the warning", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return strings.Contains(log.String(), "limit the goroutines that compute at once")
	})
}

func FuzzParsePressure(f *testing.F) {
	const sample = "some avg10=12.50 avg60=3.00 avg300=1.00 total=1234\nfull avg10=1.00 avg60=0.00 avg300=0.00 total=12\n"
	if parsePressure(sample) != 12.5 || parsePressure("") >= 0 {
		f.Errorf("got %f and %f", parsePressure(sample), parsePressure(""))
	}
	f.Add(sample)
	f.Fuzz(func(t *testing.T, text string) {
		if percent := parsePressure(text); percent >= 0 && !strings.HasPrefix(text, "some") {
			t.Errorf("%q reads as %f", text, percent)
		}
	})
}
