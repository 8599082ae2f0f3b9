package actor

import "sync"

// keptWorkers is the maximum number of idle worker goroutines.
const keptWorkers = 64

// workers is a goroutine pool. Reusing goroutines avoids growing their stacks again.
type workers struct {
	mu     sync.Mutex // guards what follows
	idle   []chan Turn
	closed bool
}

// work runs t on a worker goroutine.
func (w *workers) work(t Turn) {
	w.mu.Lock()
	if n := len(w.idle); n > 0 {
		next := w.idle[n-1]
		w.idle = w.idle[:n-1]
		w.mu.Unlock()
		next <- t
		return
	}
	w.mu.Unlock()
	go w.run(t)
}

// run is the goroutine of a worker.
func (w *workers) run(t Turn) {
	next := make(chan Turn, 1)
	for ; !t.None(); t = <-next {
		t.cell.work(t.first)
		if !w.keep(next) {
			return
		}
	}
}

// keep parks an idle worker. It reports false if the worker should exit.
func (w *workers) keep(next chan Turn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || len(w.idle) >= keptWorkers {
		return false
	}
	w.idle = append(w.idle, next)
	return true
}

// close stops the idle workers.
func (w *workers) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for _, next := range w.idle {
		close(next)
	}
	w.idle = nil
}
