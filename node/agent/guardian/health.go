//go:build linux

package guardian

// Health returns the runner's current status.
func (r *Runner) Health() Health {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Health{Alive: r.guardian != nil, Fenced: r.fenced != 0, Commands: len(r.tasks)}
}
