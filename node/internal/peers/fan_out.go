package peers

import "sync"

// maxFanOut bounds the concurrent calls of an operation that contacts many nodes.
const maxFanOut = 32

// FanOut runs call for each target, at most maxFanOut at a time, and returns the results in the order
// of the targets. Each call must bound its own duration.
func FanOut[T, R any](targets []T, call func(T) R) []R {
	results := make([]R, len(targets))
	var calls sync.WaitGroup
	slots := make(chan struct{}, maxFanOut)
	for i, target := range targets {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			results[i] = call(target)
		})
	}
	calls.Wait()
	return results
}
