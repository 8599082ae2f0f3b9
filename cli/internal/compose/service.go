package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/argsecrets"
	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/escape"
	"github.com/supnode/supnode/cli/internal/compose/networks"
	sup "github.com/supnode/supnode/supervisor"
)

// service converts a service or a scheduled job to a child.
type service struct {
	*converter
	config   types.ServiceConfig
	Name     string
	section  string         // services or jobs
	values   map[string]any // its part of the model
	extra    map[string]any // the fields of x-supnode
	inactive bool           // its profile is not active

	externalNetworks []string // those on which it waits for a proxy that the cluster replaces
	readsLabels      bool     // it has a route, or may get one
	isServed         bool     // it has a route or a published port

	secretCheck bool // its health check contains a credential, and is therefore omitted
	credentials argsecrets.Set
	firstUses   map[string]entry // the first command that has each of the credentials
	child       object
	image       sup.ImageConfig // zero until it is known
	after       []string
	environment []byte
	sourceDirs  []*sourceDir
	mountList
}

func (c *converter) newService(section string, config types.ServiceConfig) *service {
	values, _ := c.model[section].(map[string]any)[config.Name].(map[string]any)
	return &service{converter: c, config: config, Name: config.Name, section: section,
		values: values, extra: withoutAccept(values[extension]),
		credentials: argsecrets.Set{}, firstUses: map[string]entry{}}
}

// collectServices lists the active services, and the jobs that have a schedule, in dependency order.
func (c *converter) collectServices() {
	add := func(section string, config types.ServiceConfig) *service {
		s := c.newService(section, config)
		for other := range c.byName {
			if strings.EqualFold(other, s.Name) {
				s.refuse(s.place(), "%s and %s are the same host name; rename one of them", other, s.Name)
			}
		}
		c.byName[s.Name] = s
		return s
	}
	for _, name := range sortedKeys(c.Project.config.Services) {
		add("services", c.Project.config.Services[name])
	}
	for _, name := range sortedKeys(c.Project.config.Jobs) {
		job := c.Project.config.Jobs[name]
		if job.Triggers == nil || len(job.Triggers.Schedule) == 0 {
			c.warn(c.At("jobs", name), "job %s is ignored: it has no schedule", name)
			continue
		}
		add("jobs", types.ServiceConfig{
			Name: name, ContainerSpec: job.ContainerSpec, WorkloadSpec: job.WorkloadSpec,
		}).schedule(job.Triggers.Schedule)
	}
	visited := map[*service]bool{}
	var visit func(*service)
	visit = func(s *service) {
		if s == nil || visited[s] { // compose-go has refused cycles
			return
		}
		visited[s] = true
		for _, name := range sortedKeys(s.config.DependsOn) {
			visit(c.byName[name])
		}
		c.services = append(c.services, s)
	}
	for _, name := range sortedKeys(c.byName) {
		visit(c.byName[name])
	}
}

// schedule turns the triggers of a job into the field that x-supnode would give.
func (s *service) schedule(triggers []types.ScheduleConfig) {
	if len(triggers) > 1 {
		s.refuse(s.place("triggers", "schedule"), "a job can have only one schedule; make a job for each")
	}
	t := triggers[0]
	schedule := object{{"cron", t.Cron}}
	schedule.set("time_zone", t.Timezone)
	schedule.set("overlap", map[string]sup.OverlapPolicy{"queue": sup.OverlapWait}[t.Concurrency])
	schedule.set("missed", map[string]sup.MissedPolicy{"skip": sup.MissedSkip}[t.MissedFires])
	s.child.put("schedule", schedule)
}

func (s *service) path(keys ...string) []string { return append([]string{s.section, s.Name}, keys...) }
func (s *service) place(keys ...string) entry   { return s.At(s.path(keys...)...) }
func (s *service) isScheduled() bool            { return s.section == "jobs" || s.extra["schedule"] != nil }

func (s *service) accepts(word string) bool {
	return s.projectAccepts(word) || accepted(s.values[extension], word)
}

// blame records the cause of a refusal that an override file can remove.
func (s *service) blame(kind cause.Kind, subject string) {
	about := cause.Service{ServiceConfig: s.config, Section: s.section, Extra: s.extra, Replicated: s.isReplicated()}
	s.Causes = append(s.Causes, cause.Cause{Kind: kind, Subject: subject, Service: about})
}

func (s *service) convert() object {
	s.child = append(object{{"id", s.Name}}, s.child...)
	if !sup.ChildID(s.Name).Valid() {
		s.refuse(s.place(), "%.140q cannot be the ID of a child; use up to 128 letters, digits, _, - and non-leading dots", s.Name)
	}
	if !s.mergesNetworks {
		s.externalNetworks = networks.External(s.Project.config, s.config)
	}
	s.readsLabels = !s.inactive && (s.extra["route"] != nil || s.routes[s.Name].Hosts != nil || len(s.externalNetworks) > 0)
	s.checkKeys(s.values, "services.*", s.path())
	s.checkExtension(s.values[extension], s.path(extension), "id", "behavior", "supervisor", "image", "volumes")
	s.checkVariables()
	s.convertImage()
	s.convertProcess()
	s.convertCredentials()
	s.convertSecurity()
	s.convertEnvironment()
	s.convertNetwork()
	s.convertRoute()
	s.convertMounts()
	s.convertStop()
	s.convertDeploy()
	s.convertRestart()
	s.convertDependencies()
	s.child.merge(s.extra)
	if !s.known.Version12 && s.extra["args"] == nil { // those of x-supnode are written as in a manifest
		args, warning := escape.Args(s.child, s.config)
		s.child.set("args", args)
		if warning != "" {
			s.advise(s.place("command"), "%s", warning)
		}
	}
	return s.child
}

func (s *service) convertImage() {
	image := sup.Image(s.config.Image)
	if b := s.build(); b != nil {
		image = cmp.Or(s.known.Built[sup.ChildID(s.Name)], sup.Image(b.Name))
	} else if policy := s.config.PullPolicy; policy != "" && policy != types.PullPolicyMissing {
		s.warn(s.place("pull_policy"), "pull_policy is ignored: a tag keeps its digest until you apply with --pull")
	}
	if s.config.Platform != "" && s.config.Build == nil {
		s.warn(s.place("platform"), "platform is ignored: each node runs the image for its own architecture")
	}
	if repository, _, _ := image.Split(); repository == "" && image.Bundle() == "" {
		s.refuse(s.place("image"), "%.200q is not an image reference, such as registry.example.com/shop/web:2.1", image)
	}
	s.child.put("image", image)
	i := slices.IndexFunc(s.known.Images, func(r sup.ResolvedImage) bool {
		return r.Image == image || strings.HasPrefix(string(r.Image), string(image)+"@")
	})
	if i >= 0 {
		s.image = s.known.Images[i].Config
	} else if !slices.Contains(s.Unresolved, image) {
		s.Unresolved = append(s.Unresolved, image)
	}
}

// defaultStopTimeout is Docker's.
const defaultStopTimeout = 10 * time.Second

func (s *service) convertProcess() {
	c := s.config
	words := slices.Concat(c.Entrypoint, c.Command)
	switch {
	case c.Entrypoint != nil && len(words) == 0:
		s.refuse(s.place("entrypoint"), "an empty entrypoint requires a command")
	case c.Entrypoint != nil:
		s.child.put("command", words[0])
		words = words[1:]
	case c.Command != nil && len(words) == 0:
		s.warn(s.place("command"), "the command of %s is empty, so that of its image applies; set entrypoint to avoid it", s.Name)
	}
	s.child.set("args", words)
	s.child.set("dir", c.WorkingDir)
	user, group, _ := strings.Cut(c.User, ":")
	s.child.set("user", user)
	s.child.set("group", group)
	if c.Umask != nil {
		s.child.put("umask", fmt.Sprintf("%03o", *c.Umask))
	}
	if c.Init == nil || !*c.Init {
		s.child.put("init", false)
	}
	s.child.set("hostname", c.Hostname)
	s.child.set("tty", c.Tty)
	s.child.set("stdin_open", c.StdinOpen)
	s.child.set("shm_size", sup.Size(c.ShmSize))
	if c.Logging != nil && c.Logging.Driver == "none" && !s.known.Version11 {
		s.child.put("log", sup.LogNone)
	} else if !classify.IsDefault(s.values["logging"]) {
		s.warn(s.place("logging"), "logging is ignored: the nodes keep the output for supnode logs")
	}
	signal, _ := sup.ParseSignal(c.StopSignal) // validation explains an unknown one
	s.child.set("stop_signal", cmp.Or(signal, sup.StopSignal(c.StopSignal)))
}

// convertSecurity applies the restrictions that x-supnode does not waive.
func (s *service) convertSecurity() {
	s.child.set("read_only", s.config.ReadOnly && !s.accepts("read_only"))
	for _, option := range s.config.SecurityOpt {
		switch strings.Replace(option, "=", ":", 1) {
		case "no-new-privileges", "no-new-privileges:true":
			s.child.set("no_new_privileges", !s.accepts("security_opt"))
		case "no-new-privileges:false", "label:disable": // the defaults
		default:
			s.unsupported(s.Item(option, s.path("security_opt")...), "security_opt", "the only option is no-new-privileges")
		}
	}
}

// convertStop leaves a service with a volume the cluster's defaults for a database.
func (s *service) convertStop() {
	if s.config.StopGracePeriod != nil || !s.hasVolume() || s.known.Legacy {
		s.child.put("shutdown_timeout", durationOr(s.config.StopGracePeriod, defaultStopTimeout))
	}
}

func durationOr(d *types.Duration, otherwise time.Duration) sup.Duration {
	if d == nil {
		return sup.Of(otherwise)
	}
	return sup.Of(time.Duration(*d))
}
