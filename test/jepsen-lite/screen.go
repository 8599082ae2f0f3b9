package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
	"golang.org/x/sys/unix"
)

// progressInterval is how often progress is printed when the output is not a terminal.
const progressInterval = 10 * time.Second

// screen prints one line per finished round and, on a terminal, a live status line.
type screen struct {
	out   *os.File
	width int // 0 if the output is not a terminal

	mu        sync.Mutex // guards all below
	began     time.Time
	last      rounds.Progress
	printedAt time.Time // when progress was last printed
}

func newScreen(out *os.File) *screen {
	s := &screen{out: out, began: time.Now(), printedAt: time.Now()}
	if size, err := unix.IoctlGetWinsize(int(out.Fd()), unix.TIOCGWINSZ); err == nil && os.Getenv("TERM") != "dumb" {
		s.width = max(int(size.Col), 40)
	}
	return s
}

// begin resets the elapsed time.
func (s *screen) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = time.Now()
}

// printf prints a permanent line.
func (s *screen) printf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.line(format, args...)
	s.drawStatus()
}

func (s *screen) line(format string, args ...any) {
	s.wipe()
	fmt.Fprintf(s.out, "%s  %s\n", s.clock(), strings.TrimRight(fmt.Sprintf(format, args...), "\n"))
}

// now updates the status line.
func (s *screen) now(g rounds.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = g
	if s.width > 0 {
		s.drawStatus()
	} else if time.Since(s.printedAt) >= progressInterval {
		s.line("%s", s.says())
	}
}

// done prints a finished round.
func (s *screen) done(r history.Round) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := fmt.Sprintf("%-22s %s", r.Fault, cmp.Or(strings.Join(r.Victims, ", "), "cluster"))
	if r.Taken != 0 {
		text += fmt.Sprintf("; failover %v", r.TakeoverTime.Round(time.Millisecond))
	}
	switch {
	case r.Trouble != "":
		text += "; aborted: " + r.Trouble
	case r.Converged == 0:
		text += "; DID NOT RECOVER"
	default:
		text += fmt.Sprintf("; recovery %v", r.RecoveryTime.Round(time.Millisecond))
	}
	s.line("%s; %s", text, s.counts())
	s.last.Fault = ""
	s.drawStatus()
}

// drawStatus draws the status line.
func (s *screen) drawStatus() {
	if s.width > 0 && s.last.Nodes > 0 {
		s.wipe()
		text := []rune(s.clock() + "  " + s.says())
		fmt.Fprint(s.out, string(text[:min(len(text), s.width-1)]))
	}
}

func (s *screen) wipe() {
	s.printedAt = time.Now()
	if s.width > 0 {
		fmt.Fprint(s.out, "\r\x1b[K")
	}
}

func (s *screen) says() string {
	fault := s.last.Fault
	if fault == "" {
		fault = "no fault"
	}
	return fault + ": " + s.counts()
}

func (s *screen) counts() string {
	return fmt.Sprintf("%d nodes, %d children, %d restarts", s.last.Nodes, s.last.Running, s.last.Restarts)
}

func (s *screen) clock() string {
	d := time.Since(s.began)
	return fmt.Sprintf("%d:%02d", d/time.Minute, d%time.Minute/time.Second)
}

// close ends the status line.
func (s *screen) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wipe()
	s.last = rounds.Progress{}
}
