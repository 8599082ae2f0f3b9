package admission

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
)

// checkImageVolumes refuses a new or changed container that would lose, at each exit, what it writes to a
// path that its image declares with VOLUME.
func (r *candidate) checkImageVolumes(ctx context.Context) *sup.Problem {
	// An earlier converter gives up if the dry run that asks for these paths is refused.
	if !r.isWritten() || r.mode == Drift || r.mode == DryRun && r.isEarlierProject || len(r.Spec.Images()) == 0 {
		return nil
	}
	for _, d := range distinctCommands(r.Spec) {
		command := d.command()
		if command.Image == "" || d.isEmptySet && r.isEarlierProject { // that converter marks no inactive service
			continue
		}
		image, _ := r.Images.Inspect(command.Image)
		covering := sup.ExecArgs{Volumes: command.Volumes, Tmpfs: slices.Concat(command.Tmpfs, d.spec.Scratch)}
		paths := slices.DeleteFunc(image.Config.Uncovered(covering), func(p string) bool { return slices.Contains(holdNoData, p) })
		if len(paths) == 0 || borrowsImage(d, command, image) || r.isUnchanged(d) {
			continue
		}
		command.Tmpfs = covering.Tmpfs
		if paths = r.uncoveredThroughLinks(ctx, command, paths); len(paths) > 0 {
			return r.refuseUncovered(d, paths)
		}
	}
	return nil
}

// holdNoData lists the paths that need no volume although an image declares them.
var holdNoData = []string{"/", "/tmp", "/var/tmp"}

// borrowsImage reports whether a worker is not expected to find its data again. A job with a command of its own
// often only borrows the image of a database, and so does a console or the command of run --from.
func borrowsImage(d declaration, command sup.ExecArgs, image podman.Image) bool {
	c := d.spec
	if c.OneOff || command.Log == sup.LogUnattached || command.Terminal != "" {
		return true
	}
	isAwaited := command.Attach != "" || c.Restart == sup.Temporary && c.Significant // the forms of supnode run --wait
	runsOwnCommand := command.Command == "" && (len(command.Args) == 0 || slices.Equal(command.Args, image.CmdWords))
	return (c.IsJob() || c.Schedule != nil || isAwaited) && !runsOwnCommand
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

func (r *candidate) refuseUncovered(d declaration, paths []string) *sup.Problem {
	var mounts []string
	for _, name := range paths {
		volume := string(d.key.Child) + "-" + strings.Trim(separators.ReplaceAllString(path.Base(name), "-"), "-")
		for slices.ContainsFunc(mounts, func(m string) bool { return strings.HasPrefix(m, volume+":") }) {
			volume += "_"
		}
		mounts = append(mounts, strings.TrimPrefix(volume, "-")+":"+name)
	}
	keep := fmt.Sprintf("add `volumes: [%.1000s]`", strings.Join(mounts, ", "))
	if d.replicated || r.Made {
		keep = "run one copy and " + keep
	}
	if _, isDeployed := r.deployed()[d.key]; isDeployed && d.spec.Schedule == nil && !d.spec.IsJob() {
		keep = "copy it out of the running container first, and " + keep
	}
	list := strings.Join(paths, ", ")
	discard := fmt.Sprintf("`scratch: [%.1000s]` for space on disk or `tmpfs: [%.1000s]` for memory",
		strings.Join(slices.Concat(d.spec.Scratch, paths), ", "), list)
	switch {
	case r.Spec.Compose:
		discard += " (in a Compose file, under x-supnode)"
	case r.Made:
		discard += " (scratch belongs to the template)"
	default:
		discard += " (supnode run has the flags --volumes, --scratch and --tmpfs)"
	}
	return refuse(d.key, fmt.Sprintf("the image of %s keeps data in %.1000s (VOLUME), which would be deleted whenever the container exits; "+
		"to keep the data, %s, or to discard it, add %s", d, list, keep, discard))
}
