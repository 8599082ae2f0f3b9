package compose

import (
	"cmp"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// startTimeout is long because Compose never kills a service that is slow to start.
	startTimeout = sup.Duration(time.Hour)
	// Docker's defaults for a health check.
	defaultInterval, defaultTimeout, defaultRetries = 30 * time.Second, 30 * time.Second, 3
)

// awaitedAs returns a service that waits for this one with the given condition, or nil.
func (s *service) awaitedAs(condition string) *service {
	for _, other := range s.services {
		if other.config.DependsOn[s.Name].Condition == condition {
			return other
		}
	}
	return nil
}

func (s *service) mustComplete() bool {
	return s.awaitedAs(types.ServiceConditionCompletedSuccessfully) != nil
}

// awaitsHealth reports whether the health check becomes ready. That withholds traffic, which Compose does
// not, so the image's own check needs a reason: a dependent service, or a rollout that must keep a replica
// serving. A worker often has the image of a web server, whose check it would never pass.
func (s *service) awaitsHealth() bool {
	h, disabled := classify.Healthcheck(s.config)
	judgesRollout := s.isReplicated() || s.config.HealthCheck != nil && !s.known.Legacy
	return !disabled && !s.secretCheck && !s.inactive && !s.mustComplete() && !s.isScheduled() && s.extra["ready"] == nil &&
		(s.awaitedAs(types.ServiceConditionHealthy) != nil || judgesRollout && (len(h.Test) > 0 || s.image.Healthcheck != nil))
}

func (s *service) hasReady() bool {
	return s.awaitsHealth() || s.mustComplete() || s.extra["ready"] != nil
}

func (s *service) convertDependencies() {
	for _, name := range sortedKeys(s.config.DependsOn) {
		switch other := s.byName[name]; {
		case other == nil: // it is optional, and its profile is not active
		case s.isScheduled():
			s.warn(s.place("depends_on"), "depends_on is ignored: a scheduled service runs at its times")
		// A service that only has to be started may need this one to become ready.
		case s.config.DependsOn[name].Condition != types.ServiceConditionStarted || !other.hasReady():
			s.after = append(s.after, name)
		case !s.known.Legacy: // the two start together
			s.after = append(s.after, other.after...)
		}
	}
	slices.Sort(s.after)
	s.after = slices.Compact(s.after)
	s.child.set("after", s.after)

	h, disabled := classify.Healthcheck(s.config)
	switch waiter := s.awaitedAs(types.ServiceConditionHealthy); {
	case waiter != nil && !s.inactive && !s.awaitsHealth() && s.extra["ready"] == nil:
		waiter.blame(cause.NeverHealthy, s.Name)
		s.refuse(waiter.place("depends_on", s.Name),
			"%s cannot become healthy: its health check is disabled, or it runs to completion", s.Name)
	case s.mustComplete():
		s.child.put("ready", object{{"exit", true}})
	case s.awaitsHealth():
		s.convertHealthcheck(h)
	case s.secretCheck:
		s.warn(s.place("healthcheck"), "the healthcheck of %s is ignored, because its credential would be stored unencrypted; "+
			"set the variable in environment and let a shell expand $$NAME", s.Name)
	case len(h.Test) > 0 && !disabled && s.extra["ready"] == nil:
		s.warn(s.place("healthcheck"), "the healthcheck of %s is ignored: nothing waits for it", s.Name)
	}
	if s.hasReady() {
		s.child.put("init_timeout", startTimeout)
	}
	if s.isReplicated() && !s.hasReady() && (len(s.config.Ports) > 0 || s.extra["route"] != nil) {
		s.warn(s.place(), "%s has no healthcheck here, so a deploy may replace all replicas before one is serving", s.Name)
	}
}

func (s *service) convertHealthcheck(h types.HealthCheckConfig) {
	check := sup.Liveness{Interval: sup.Of(defaultInterval), Timeout: sup.Of(defaultTimeout), Failures: defaultRetries}
	check = *cmp.Or(s.image.Healthcheck, &check)
	or := func(d *types.Duration, otherwise sup.Duration) sup.Duration {
		return cmp.Or(durationOr(d, 0), otherwise)
	}
	check.Interval, check.Timeout = or(h.Interval, check.Interval), or(h.Timeout, check.Timeout)
	if h.Retries != nil && *h.Retries > 0 {
		check.Failures = int(min(*h.Retries, 1000))
	}
	var ready object
	switch {
	case len(h.Test) == 0:
		ready.put("healthcheck", true)
	case h.Test[0] == "CMD-SHELL":
		check.Command = append([]string{"/bin/sh", "-c"}, h.Test[1:]...)
		ready.put("command", check.Command)
	default:
		check.Command = h.Test[1:]
		ready.put("command", check.Command)
	}
	s.child.put("ready", append(ready, object{
		{"interval", or(h.StartInterval, min(check.Interval, sup.Of(time.Second)))},
		{"timeout", check.Timeout}, {"recheck", check.Interval}, {"failures", check.Failures},
	}...))
	unhealthyAfter := or(h.StartPeriod, check.InitialDelay) + sup.Duration(check.Failures)*check.Interval + check.Timeout
	s.Checks[sup.ChildID(s.Name)] = Check{check.Command, unhealthyAfter.Std()}
}
