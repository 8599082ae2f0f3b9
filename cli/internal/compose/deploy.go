package compose

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	sup "github.com/supnode/supnode/supervisor"
)

func (s *service) deploy() types.DeployConfig { return *cmp.Or(s.config.Deploy, &types.DeployConfig{}) }

// isReplicated reports whether several copies of the service can run.
func (s *service) isReplicated() bool {
	count, _ := s.extra["count"].(int)
	return max(s.config.GetScale(), count) > 1 || s.deploy().Mode == "global" || s.extra["per_node"] == true
}

// isPinned reports whether the user has said where the service runs.
func (s *service) isPinned() bool {
	_, selects := s.extra["selector"].(map[string]any)
	return s.namesNode() || len(s.deploy().Placement.Constraints) > 0 || selects || s.extra["require"] != nil
}

// namesNode reports whether each copy of the service stays on one node. Several nodes can have a label.
func (s *service) namesNode() bool {
	d := s.deploy()
	selector, _ := s.extra["selector"].(map[string]any)
	isFixed := selector["node"] != nil && selector["fallback"] == nil
	return isFixed || d.Mode == "global" || s.extra["per_node"] == true ||
		slices.ContainsFunc(d.Placement.Constraints, func(text string) bool {
			m := constraint.FindStringSubmatch(text)
			return m != nil && m[1] == "hostname"
		})
}

func (s *service) convertDeploy() {
	d := s.deploy()
	switch count := s.config.GetScale(); {
	case d.Mode == "global":
		s.child.put("per_node", true)
	case d.Mode != "" && d.Mode != "replicated":
		s.refuse(s.place("deploy", "mode"), "deploy.mode %.40q is not supported; use replicated or global", d.Mode)
	case s.config.Scale != nil || d.Replicas != nil:
		s.child.put("count", count)
	}
	if u := d.UpdateConfig; u != nil {
		var update object
		if u.Parallelism != nil { // 0 means all at once
			update.set("max_parallel", cmp.Or(int(*u.Parallelism), s.config.GetScale()))
		}
		update.set("min_healthy_time", sup.Of(time.Duration(max(u.Delay, u.Monitor))))
		s.child.set("update", update)
	}
	s.convertConstraints(d.Placement.Constraints)
	s.convertLimits(d.Resources)
}

var constraint = regexp.MustCompile(`^\s*node\.(hostname|labels\.([^\s=!]+))\s*==\s*(.*?)\s*$`)

func (s *service) convertConstraints(constraints []string) {
	var require object
	for _, text := range constraints {
		switch m := constraint.FindStringSubmatch(text); {
		case m == nil:
			s.blame(cause.Constraint, text)
			s.refuse(s.Item(text, s.path("deploy", "placement", "constraints")...),
				"the constraint %.100q is not supported; use node.hostname == NODE or node.labels.TAG == VALUE", text)
		case m[1] == "hostname":
			s.child.put("selector", object{{"node", m[3]}})
		default:
			require.put(m[2], m[3])
		}
	}
	s.child.set("require", require)
}

func (s *service) convertLimits(r types.Resources) {
	c, limit, reserved := s.config, cmp.Or(r.Limits, &types.Resource{}), cmp.Or(r.Reservations, &types.Resource{})
	// The shortest form of the float32 keeps 0.1 from becoming 0.10000000149.
	cpus, _ := strconv.ParseFloat(strconv.FormatFloat(float64(cmp.Or(limit.NanoCPUs.Value(), c.CPUS)), 'f', -1, 32), 64)
	var limits, reserve object
	limits.set("memory", sup.Size(max(cmp.Or(limit.MemoryBytes, c.MemLimit), 0)))
	limits.set("cpus", cpus)
	limits.set("pids", max(cmp.Or(limit.Pids, c.PidsLimit), 0)) // -1 means unlimited
	if files := c.Ulimits["nofile"]; files != nil {
		limits.set("open_files", cmp.Or(files.Single, files.Hard))
		if files.Soft != files.Hard {
			s.warn(s.place("ulimits"), "the soft limit on open files of %s is raised to its hard limit", s.Name)
		}
	}
	reserve.set("memory", sup.Size(cmp.Or(reserved.MemoryBytes, c.MemReservation)))
	s.child.set("limits", limits)
	s.child.set("reserve", reserve)
}

func (s *service) convertRestart() {
	policy, limit, _ := strings.Cut(s.config.Restart, ":")
	retries, err := strconv.ParseUint(cmp.Or(limit, "0"), 10, 31) // 0 means unlimited
	backoff := object{{"max", sup.DefaultBackoff.Max}}
	if p := s.deploy().RestartPolicy; p != nil {
		policy, retries = cmp.Or(p.Condition, "any"), *cmp.Or(p.MaxAttempts, new(uint64))
		if delay := durationOr(p.Delay, 0); delay > 0 {
			backoff = object{{"initial", delay}, {"max", max(delay, sup.DefaultBackoff.Max)}}
		}
	}
	always := slices.Contains([]string{"always", "unless-stopped", "any"}, policy)
	switch {
	case err != nil:
		s.refuse(s.place("restart"), "%.40q is not a number of retries", limit)
	case !always && !slices.Contains([]string{"", "no", "none", "false", "on-failure"}, policy):
		s.refuse(s.place("restart"), "unknown restart policy %.40q; use always, unless-stopped, on-failure or no", policy)
	case always && (s.isScheduled() || s.mustComplete()):
		s.blame(cause.AlwaysRestarted, "")
		s.refuse(s.place("restart"), "%s must run to completion, so it cannot always be restarted; remove its restart policy", s.Name)
	case s.isScheduled():
		return
	case !always: // a temporary child would vanish with its node
		s.child.put("restart", sup.Transient)
		// Unlike Docker, the cluster retries a server that has no policy.
		isNeeded := s.awaitedAs(types.ServiceConditionStarted) != nil || s.awaitedAs(types.ServiceConditionHealthy) != nil
		isServer := isNeeded || classify.Serves(s.config, s.extra)
		once := policy != "on-failure" && (policy != "" || s.mustComplete() || !isServer)
		if once {
			retries = 0
		}
		if (once || retries > 0) && !s.known.Legacy && s.extra["restart"] == nil {
			s.child.put("max_retries", retries)
			if policy == "" && !s.mustComplete() && s.extra["max_retries"] == nil {
				s.runOnce = append(s.runOnce, s.Name)
			}
		}
	case retries > 0:
		s.warn(s.place("deploy", "restart_policy"), "max_attempts is ignored unless the condition is on-failure")
	}
	s.child.put("backoff", backoff)
	// No other node could take over, so stopping it while its node is cut off would gain nothing.
	if !s.mustComplete() && s.hasVolume() {
		s.child.put("on_disconnect", sup.DisconnectKeep)
	}
}
