package runcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/supervisor"
)

// removeWithin bounds the removal of a one-off command.
const removeWithin = time.Minute

// A one-off command takes these fields of a child's spec, and all fields of its command except those
// that describe the child's own program.
var (
	inheritedFields = []string{"secrets", "require", "selector", "shared_paths", "scratch"}
	programFields   = []string{"command", "args", "ready", "liveness", "watchdog", "normal_exit", "stdin_open", "tty",
		"stop_signal", "stop_signal_to", "container_port", "attach", "terminal", "replaces"}
)

// runFrom runs a command once with the spec of the child at path, and then removes it.
func (c *command) runFrom(ctx context.Context, f *childFlags, streams jobStreams, path string, command []string) error {
	top, _, _ := strings.Cut(path, "/")
	export, err := session.Send(ctx, c.Session, session.InspectManifest(supervisor.Name(top)))
	if err != nil {
		return err
	}
	var manifest supervisor.Spec
	unknown, err := httpclient.DecodeSpec(export.Pages[0].Body, &manifest)
	if err != nil {
		return fmt.Errorf("decode response: %w", err)
	}
	parent, source, err := declaredChild(new(asWritten(manifest, streams.version)), unknown, path)
	if err != nil {
		return err
	}
	usual, err := f.inherit(source)
	if err != nil {
		return err
	}
	isService, first := manifest.Compose && usual.Image != "", append(usual.Args, "CMD")[0]
	switch {
	case len(command) == 0 && !isService:
		return session.Usagef("expected -- and the command; only a Compose service can run without one")
	case f.exec["image"] == nil || f.entrypoint != "":
	case len(command) == 0:
		f.entrypoint, command = usual.Command, usual.Args
	// A spec does not say where a service's own entrypoint ends, and a path may be part of it, as in "sh /start".
	case isService && (usual.Command == "" || first != "CMD" && !strings.Contains(first, "/")):
		f.entrypoint, f.exec["replaces"] = usual.Command, first // the node decides, because it has the image
	default: // as with exec, the words are the whole command
		f.entrypoint, command = command[0], command[1:]
	}
	if feature.CommandDefaults.In(streams.version) {
		f.inheritSurroundings(top, source)
	}
	streams.input.keepOpen = true
	streams.splitLog(f)
	if f.exec["attach"] != nil && f.exec["log"] == nil && feature.CommandDefaults.In(streams.version) { // the output may be a dump
		f.exec["log"], streams.unlogged = supervisor.LogUnattached, true
	}
	name := "run-" + strings.ToLower(rand.Text()[:10])
	j := job{Key: session.ChildKey(name, soleChild)}
	var body []byte
	// Named volumes and private networks belong to the child's supervisor.
	hasVolume := slices.ContainsFunc(source.Mounts(), func(m supervisor.Mount) bool { return m.Volume != "" })
	if isPrivate(f) || hasVolume || c.isLimitedToApps(ctx) {
		j = job{session.ChildKey(parent, name), true}
		f.spec["id"], f.spec["restart"] = name, supervisor.Temporary
		body, err = f.siblingSpec(command, streams.version)
	} else {
		body, err = f.manifest(name, command, true)
	}
	if err == nil {
		body, err = upload.Spec(ctx, c.Session, body, ".")
	}
	if err != nil {
		return err
	}
	defer upload.ShowPulls(ctx, c.Session, body)()
	// A closed output must not end the process before the removal. SIGPIPE cannot stand for it, because
	// a closed connection raises it too.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err = c.runJob(ctx, j, streams, body)
	stop() // a second signal ends the process
	if failed := c.removeJob(ctx, j); failed != nil {
		fmt.Fprintf(c.Err, "warning: cannot remove %s, which may still run; see supnode ps %s\n", j.Key, j.Supervisor)
		return cmp.Or(err, failed)
	}
	return err
}

// isLimitedToApps reports whether the client's token has a scope, and so cannot start an app for a one-off command.
func (c *command) isLimitedToApps(ctx context.Context) bool {
	var me struct{ Scope *auth.Scope }
	_ = c.Get(ctx, &me, nil, "v1", "me") // the start reports the same failure
	return me.Scope != nil
}

func isPrivate(f *childFlags) bool {
	var network supervisor.Network
	return reencode(f.exec["network"], &network) == nil && network.IsPrivate()
}

// inheritSurroundings gives a one-off command the account of its source app, or the host's network if its source has that
// because of a port. An older cluster does both by default.
func (f *childFlags) inheritSurroundings(app string, source supervisor.ChildSpec) {
	switch {
	case f.exec["image"] == nil:
		f.exec.fillFrom(map[string]json.RawMessage{"account_of": strconv.AppendQuote(nil, app)})
	case !source.HasOwnNetwork() && f.exec["container_port"] == nil:
		f.exec.fillFrom(map[string]json.RawMessage{"network": strconv.AppendQuote(nil, string(supervisor.NetworkHost))})
	}
}

// asWritten adds the escapes that the export of a Compose project lacks at cluster version 12, because a one-off
// command is no part of the project. An earlier cluster may have a leader that would not remove them.
func asWritten(manifest supervisor.Spec, version int) supervisor.Spec {
	if !manifest.Compose || !feature.CommandDefaults.In(version) || feature.ExplicitProjects.In(version) {
		return manifest
	}
	return manifest.Escaped()
}

// claimingFields give a child something that a manifest could claim, so they exclude one_off.
var claimingFields = []string{"port", "publish", "route", "names", "aliases"}

// siblingSpec returns the spec of a command that joins the supervisor of its source. If possible, it is
// marked so that applies leave it running.
func (f *childFlags) siblingSpec(command []string, version int) ([]byte, error) {
	hasClaims := slices.ContainsFunc(claimingFields, func(name string) bool { return f.spec[name] != nil })
	if feature.MarkedOneOffs.In(version) && !hasClaims {
		f.spec["one_off"] = true
	}
	return f.body(command)
}

// declaredChild finds a child or set in the current manifest, whether or not it runs, and its supervisor. It
// fails if a one-off command might have to inherit a setting at one of the unknown locations.
func declaredChild(manifest *supervisor.Spec, unknown []string, path string) (sup string, child supervisor.ChildSpec, err error) {
	ids := strings.Split(path, "/")
	child.Supervisor = manifest
	if len(ids) == 1 && len(manifest.Children) == 1 {
		ids = append(ids, string(manifest.Children[0].ID))
	}
	var parentAt, childAt, selectorAt string
	for _, id := range ids[1:] {
		parent := cmp.Or(child.Supervisor, new(supervisor.Spec))
		i := slices.IndexFunc(parent.Children, func(s supervisor.ChildSpec) bool { return string(s.ID) == id })
		if i < 0 {
			return "", child, fmt.Errorf("the manifest of %s has no child or replica set %s", ids[0], path)
		}
		child = parent.Children[i]
		childAt, selectorAt = fmt.Sprintf("%schildren[%d].", parentAt, i), ""
		if child.Selector == nil {
			child.Selector, selectorAt = parent.Selector, parentAt+"selector"
		}
		parentAt = childAt + "supervisor."
	}
	if child.Behavior != supervisor.ExecBehavior {
		return "", child, session.Usagef("%s is not a command; use --from SUP/CHILD", path)
	}
	for _, location := range unknown {
		field, inChild := strings.CutPrefix(location, childAt)
		isNested := strings.Contains(field, ".") // as in a route, which is not inherited
		if inChild && !isNested || location == selectorAt {
			return "", child, httpclient.NeedsNewerClient(manifest.Name, location)
		}
	}
	return strings.Join(ids[:len(ids)-1], "/"), child, nil
}

// inherit fills in what the flags leave open. Maps, such as env, are merged. It returns the source's command.
func (f *childFlags) inherit(source supervisor.ChildSpec) (supervisor.ExecArgs, error) {
	command, wrong := supervisor.ParseExecArgs(source.SpawnArgs())
	if len(wrong) > 0 { // the cluster may be newer than this program
		return command, fmt.Errorf("cannot read the spec of %s: %s: %s; upgrade to a newer client",
			source.ID, wrong[0].Location, wrong[0].Message)
	}
	delete(command.Env, "SUPNODE_HOST_PORT") // no port is mapped
	var spec, exec map[string]json.RawMessage
	if err := errors.Join(reencode(source, &spec), reencode(command, &exec)); err != nil {
		return command, err
	}
	maps.DeleteFunc(spec, func(name string, _ json.RawMessage) bool { return !slices.Contains(inheritedFields, name) })
	maps.DeleteFunc(exec, func(name string, _ json.RawMessage) bool { return slices.Contains(programFields, name) })
	if f.pin != "" || f.selector != "" {
		delete(spec, "selector")
	}
	f.spec.fillFrom(spec)
	f.exec.fillFrom(exec)
	return command, nil
}

func (f fields) fillFrom(defaults map[string]json.RawMessage) {
	for name, value := range defaults {
		var merged map[string]json.RawMessage
		if f[name] == nil {
			f[name] = value
		} else if json.Unmarshal(value, &merged) == nil && reencode(f[name], &merged) == nil {
			f[name] = merged
		}
	}
}

func reencode(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// removeJob stops a job if it exists and purges its own supervisor, even if ctx is done.
func (c *command) removeJob(ctx context.Context, j job) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeWithin)
	defer cancel()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	if j.sibling {
		err := cl.TerminateChild(ctx, j.Key)
		if session.FailedWith(err, supervisor.CodeChildNotFound, supervisor.CodeSupervisorStopped, supervisor.CodeSupervisorNotFound) {
			return nil
		}
		return err
	}
	name := j.Supervisor
	s, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, name))
	if session.FailedWith(err, supervisor.CodeSupervisorNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if s.Status != supervisor.StatusStopped {
		err = cl.StopSupervisor(ctx, name, "") // it may have stopped meanwhile, so the purge decides
	}
	failed := cl.PurgeSupervisor(ctx, name)
	if failed != nil && !session.FailedWith(failed, supervisor.CodeSupervisorNotFound) {
		return cmp.Or(err, failed)
	}
	return nil
}
