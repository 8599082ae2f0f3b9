// Package subscription lets the function that ends a subscription wait for the callback, unless a callback
// has called that function and would wait for itself.
package subscription

import (
	"reflect"
	"runtime"
)

// Run calls deliver, which runs the callbacks of a subscription on the current goroutine.
//
//go:noinline
func Run(deliver func()) { deliver() }

// Wait waits until done is closed. Within [Run] it returns at once, whichever subscription done belongs to,
// so that two callbacks may also end each other's subscriptions.
func Wait(done <-chan struct{}) {
	if !withinRun() {
		<-done
	}
}

// withinRun searches the stack, because a stop function has no parameter that could identify its caller.
func withinRun() bool {
	run := runtime.FuncForPC(reflect.ValueOf(Run).Pointer()).Name()
	var pcs [64]uintptr
	for skip := 0; ; skip += len(pcs) {
		n := runtime.Callers(skip, pcs[:])
		for _, pc := range pcs[:n] {
			if runtime.FuncForPC(pc-1).Name() == run {
				return true
			}
		}
		if n < len(pcs) {
			return false
		}
	}
}
