package actor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
)

// sentinels holds the errors that keep their identity across nodes. The names must never change.
var sentinels = struct {
	sync.RWMutex
	byName map[string]error
}{byName: map[string]error{
	"actor.busy":                ErrBusy,
	"actor.gone":                ErrGone,
	"actor.not_actor":           ErrNotActor,
	"actor.no_node":             ErrNoNode,
	"actor.stale":               ErrStale,
	"actor.deadlock":            ErrDeadlock,
	"actor.timeout":             ErrTimeout,
	"actor.outcome_unknown":     ErrOutcomeUnknown,
	"actor.unhandled":           ErrUnhandled,
	"actor.unbound":             ErrUnbound,
	"actor.closed":              ErrClosed,
	"context.canceled":          context.Canceled,
	"context.deadline_exceeded": context.DeadlineExceeded,
	"errors.unsupported":        errors.ErrUnsupported,
	"io.eof":                    io.EOF,
	"io.unexpected_eof":         io.ErrUnexpectedEOF,
	"fs.exist":                  fs.ErrExist,
	"fs.not_exist":              fs.ErrNotExist,
	"fs.permission":             fs.ErrPermission,
}}

// RegisterError makes errors.Is match err when a handler on another node returns or wraps it. Both
// programs must register it under the same name. It returns err, for use in a declaration:
//
//	var ErrOverdrawn = actor.RegisterError("bank.overdrawn", errors.New("insufficient funds"))
//
// The errors of this package and of package context are already registered, as are io.EOF,
// io.ErrUnexpectedEOF, fs.ErrExist, fs.ErrNotExist, fs.ErrPermission and errors.ErrUnsupported.
// RegisterError panics if err is nil, or if the name is invalid or belongs to another error.
func RegisterError(name string, err error) error {
	if why := badName(name); why != "" {
		panic(fmt.Sprintf("actor: invalid error name %q: %s", name, why))
	}
	if err == nil {
		panic(fmt.Sprintf("actor: error %q is nil", name))
	}
	sentinels.Lock()
	defer sentinels.Unlock()
	if old := sentinels.byName[name]; old != nil && !errors.Is(old, err) {
		panic(fmt.Sprintf("actor: error %q is already registered", name))
	}
	sentinels.byName[name] = err
	return err
}

// ErrorNames returns the sorted names of the registered errors that err matches. It is used by
// Router implementations.
func ErrorNames(err error) (names []string) {
	sentinels.RLock()
	defer sentinels.RUnlock()
	for name, sentinel := range sentinels.byName {
		if errors.Is(err, sentinel) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// ErrorFromNames returns an error that matches the registered errors with the given names, or nil
// if this program knows none of them.
func ErrorFromNames(names []string) error {
	sentinels.RLock()
	defer sentinels.RUnlock()
	var all error
	for _, name := range names {
		switch err := sentinels.byName[name]; {
		case all == nil:
			all = err
		case err != nil && !errors.Is(all, err):
			all = errors.Join(all, err)
		}
	}
	return all
}
