package admission

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// checkImageVolumes refuses a new or changed container that would lose, at each exit, what it writes to a
// path that its image declares with VOLUME.
func (r *candidate) checkImageVolumes(ctx context.Context) *sup.Problem {
	// The first dry run of a Compose project is what asks for these paths, and its second one has volumes for them.
	if !r.isWritten() || r.mode == Drift || r.mode == DryRun && r.Spec.Compose || len(r.Spec.Images()) == 0 {
		return nil
	}
	checked := map[sup.Key]bool{}
	for _, d := range declarations(r.Spec) {
		if checked[d.key] || !r.keepsImageData(d) {
			continue
		}
		checked[d.key] = true
		command, _ := sup.ParseExecArgs(d.spec.SpawnArgs())
		image, _ := r.Images.Inspect(command.Image)
		paths := slices.DeleteFunc(image.Config.Uncovered(command), func(p string) bool { return p == "/" })
		if len(paths) == 0 || command.Attach != "" { // a client waits for a one-off command
			continue
		}
		if r.isUnchanged(d) {
			continue
		}
		_, isDeployed := r.deployed()[d.key]
		if paths = r.uncoveredThroughLinks(ctx, command, paths); len(paths) > 0 {
			return refuseUncovered(d, paths, isDeployed)
		}
	}
	return nil
}

// keepsImageData reports whether a worker is expected to find its data again. A command that runs to completion
// often only borrows the image of a database, and Docker gives each replica of a service an empty volume too.
func (r *candidate) keepsImageData(d declaration) bool {
	c := d.spec
	isOneOff := c.OneOff || c.Restart == sup.Temporary && c.Significant // the form of supnode run --wait
	return len(c.Images()) > 0 && !c.IsJob() && c.Schedule == nil && !isOneOff && !(r.Spec.Compose && d.replicated)
}

// uncoveredThroughLinks returns those paths that no mount covers after the image's symbolic links are followed.
func (r *candidate) uncoveredThroughLinks(ctx context.Context, command sup.ExecArgs, paths []string) (uncovered []string) {
	targets := command.MountPoints()
	if len(targets) == 0 {
		return paths
	}
	resolved := r.Images.ResolveLinks(ctx, sup.ImageSource{Image: command.Image, PullSecret: command.PullSecret}, slices.Concat(paths, targets))
	if len(resolved) != len(paths)+len(targets) {
		return paths
	}
	mounts := sup.ExecArgs{Tmpfs: resolved[len(paths):]}
	for i, name := range paths {
		if len(sup.ImageConfig{Volumes: resolved[i : i+1]}.Uncovered(mounts)) > 0 {
			uncovered = append(uncovered, name)
		}
	}
	return uncovered
}

func refuseUncovered(d declaration, paths []string, isDeployed bool) *sup.Problem {
	var mounts []string
	for _, name := range paths {
		volume := string(d.key.Child) + "-" + strings.Trim(separators.ReplaceAllString(path.Base(name), "-"), "-")
		for slices.ContainsFunc(mounts, func(m string) bool { return strings.HasPrefix(m, volume+":") }) {
			volume += "_"
		}
		mounts = append(mounts, strings.TrimPrefix(volume, "-")+":"+name)
	}
	keep := fmt.Sprintf("add `volumes: [%.1000s]`", strings.Join(mounts, ", "))
	if d.replicated {
		keep = "run one copy and " + keep
	}
	if isDeployed {
		keep = "copy it out of the running container first, and " + keep
	}
	list := strings.Join(paths, ", ")
	return refuse(d.key, fmt.Sprintf("the image of %s keeps data in %.1000s (VOLUME), which would be deleted whenever the container exits; "+
		"to keep the data, %s, or to discard it, add `tmpfs: [%.1000s]` (supnode run has the flags --volumes and --tmpfs)", d, list, keep, list))
}
