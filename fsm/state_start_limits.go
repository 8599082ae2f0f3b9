package fsm

import (
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// listenTimeout is long because many servers migrate their database before they listen.
	listenTimeout sup.Duration = 3600e9
	// listenClientTimeout is how long a client waits for such a server, which may also have the wrong port.
	listenClientTimeout sup.Duration = 120e9
	// slowStartInterval is the time between the reports about a start.
	slowStartInterval sup.Duration = 30e9
)

// StartLimits are the times that govern one start of a child. All count from the start of its program.
// docs/guides/health.md shows them as a table.
type StartLimits struct {
	Ready    sup.Duration // bounds the start
	Listen   sup.Duration // if set, replaces Ready while the start waits only for the port of a route
	Patience sup.Duration // if set, the timeout of clients that wait for that port; the start continues
	Report   sup.Duration // if set, the node reports the start's progress at this interval
	Proven   bool         // the child has run with this spec, so it is not killed for being slow to listen
}

// StartLimits returns the limits of a child's current or next start. They are not stored in its spec,
// so that a change of a default restarts nothing.
func (s *State) StartLimits(c *Child) StartLimits {
	limits := StartLimits{Ready: c.InitTimeout(), Proven: c.hasRunItsSpec()}
	if !s.has(feature.PatientStarts) || c.Spec.Behavior != sup.ExecBehavior {
		return limits
	}
	limits.Report = slowStartInterval
	switch {
	case c.Spec.Route == nil || limits.Proven:
	case !c.Stateful && limits.Ready == sup.DefaultInitTimeout:
		limits.Listen, limits.Patience = listenTimeout, listenClientTimeout
	case c.Swap != nil && s.HasLegacyDefaults(c.Key.Supervisor, c.Spec) && fitsLegacyTimeout(c.Spec):
		limits.Ready, limits.Listen = sup.DefaultInitTimeout, limits.Ready
	}
	return limits
}

// hasRunItsSpec is false during a child's first start and during its update.
func (c *Child) hasRunItsSpec() bool { return c.Started() && c.Swap == nil }

// fitsLegacyTimeout reports whether a spec stores the general init_timeout, and could be ready within it.
func fitsLegacyTimeout(spec *sup.ChildSpec) bool {
	command, _ := sup.ParseExecArgs(spec.Args)
	isDefault := spec.InitTimeout == nil || *spec.InitTimeout == sup.DefaultInitTimeout
	return isDefault && (command.Ready == nil || command.Ready.After < sup.DefaultInitTimeout)
}
