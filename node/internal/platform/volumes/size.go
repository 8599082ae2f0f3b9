package volumes

import (
	"context"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

const (
	// sizeWait is how long a listing waits for sizes. It must be well within the timeout of a survey.
	sizeWait = 500 * time.Millisecond
	// sizeRest is the ratio of the pause after a measurement to its duration, so that the dashboard cannot keep a
	// disk busy. A measurement that takes less than quickSize needs no pause.
	sizeRest, quickSize = 20, 20 * time.Millisecond
)

// sizes measures copies in the background, because that may take minutes.
type sizes struct {
	requests chan sizeRequest

	mu    sync.Mutex
	known map[string]measurement // by path
}

type sizeRequest struct {
	paths []string // all copies of the node
	done  chan struct{}
}

type measurement struct {
	bytes   int64
	expires time.Time
}

func newSizes() *sizes {
	return &sizes{requests: make(chan sizeRequest), known: map[string]measurement{}}
}

// fill gives the node's copies their latest sizes.
func (s *sizes) fill(copies []localCopy) {
	q, timeout := sizeRequest{done: make(chan struct{})}, time.After(sizeWait)
	for _, c := range copies {
		q.paths = append(q.paths, c.Copy.Path)
	}
	select {
	case s.requests <- q:
		select {
		case <-q.done:
		case <-timeout:
		}
	case <-timeout:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, c := range copies {
		if m, ok := s.known[c.Copy.Path]; ok {
			copies[i].Copy.Size = &m.bytes
		}
	}
}

// run serves fill until ctx is done. It alone changes known.
func (s *sizes) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-s.requests:
			s.update(ctx, q.paths)
			close(q.done)
		}
	}
}

func (s *sizes) update(ctx context.Context, paths []string) {
	current := map[string]measurement{}
	for _, path := range paths {
		m, began := s.known[path], time.Now()
		if !began.Before(m.expires) {
			m.bytes = diskUsage(ctx, path)
			if took := time.Since(began); took >= quickSize {
				m.expires = time.Now().Add(sizeRest * took)
			}
		}
		s.mu.Lock()
		s.known[path], current[path] = m, m
		s.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = current
}

// diskUsage counts as du does. It skips what it cannot read, because files come and go while a child runs.
func diskUsage(ctx context.Context, dir string) (bytes int64) {
	const blockSize = 512
	linked := map[uint64]bool{}
	_ = filepath.WalkDir(dir+"/", func(_ string, d fs.DirEntry, err error) error { // the slash follows a link
		if err != nil {
			return nil
		}
		if info, err := d.Info(); err == nil {
			stat := info.Sys().(*syscall.Stat_t)
			if !linked[stat.Ino] {
				bytes += stat.Blocks * blockSize
			}
			if stat.Nlink > 1 && !d.IsDir() {
				linked[stat.Ino] = true
			}
		}
		return ctx.Err()
	})
	return bytes
}
