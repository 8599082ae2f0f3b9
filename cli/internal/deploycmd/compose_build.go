package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/buildflags"
	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// resolveBuilds gives each built service an archive: the one that it runs, unless a build is requested.
func (c *command) resolveBuilds(ctx context.Context, f *applied) error {
	p := f.project
	if len(p.Builds) == 0 {
		return nil
	}
	recorded, err := c.recordedArchives(ctx, supervisor.Name(f.Supervisor))
	if err != nil {
		return err
	}
	p.known.Built = map[supervisor.ChildID]supervisor.Image{}
	for _, b := range p.Builds {
		i := slices.IndexFunc(b.Services, func(id supervisor.ChildID) bool { return recorded[id] != "" })
		if i >= 0 && !p.rebuild && !b.Always {
			fmt.Fprintf(c.Err, "keeping the image of %s; pass --build to build it again\n", describe.IDs(b.Services))
			for _, id := range b.Services {
				p.known.Built[id] = cmp.Or(recorded[id], recorded[b.Services[i]])
			}
			continue
		}
		archive, err := c.build(ctx, f, b)
		if err != nil {
			return fmt.Errorf("%s: build the image of %s: %w; nothing was changed", f.File, describe.IDs(b.Services), err)
		}
		p.archives = append(p.archives, archive)
		for _, id := range b.Services {
			p.known.Built[id] = supervisor.Image(archive.Digest)
		}
	}
	return f.convert()
}

// recordedArchives returns the uploaded images in a supervisor's current manifest.
func (c *command) recordedArchives(ctx context.Context, name supervisor.Name) (map[supervisor.ChildID]supervisor.Image, error) {
	export, err := session.Fetch(ctx, c.Session, session.InspectManifest(name))
	if err != nil && !session.FailedWith(err, supervisor.CodeSupervisorNotFound,
		supervisor.CodeNotRetained, supervisor.CodeSupervisorStopped) {
		return nil, err
	}
	archives := map[supervisor.ChildID]supervisor.Image{}
	for _, child := range export.Manifest.Children {
		if images := child.Images(); len(images) == 1 && images[0].Image.Bundle() != "" {
			archives[child.ID] = images[0].Image
		}
	}
	return archives, nil
}

// build builds an image with the client's Docker or Podman, and saves it by its ID. The archive thus has
// no tags and, as a bundle, no times, so an unchanged image keeps its digest.
func (c *command) build(ctx context.Context, f *applied, b *compose.Build) (*bundle.Source, error) {
	program, err := buildflags.Builder()
	if err != nil {
		return nil, err
	}
	if err := buildflags.CheckContexts(program, b.Args); err != nil {
		return nil, err
	}
	platform, err := c.nodePlatform(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "supnode-build-")
	if err != nil {
		return nil, err
	}
	f.buildDirs = append(f.buildDirs, dir)
	run := func(args ...string) error {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(b.Inline), c.Err, c.Err
		// Only Docker's format keeps a HEALTHCHECK, and attestations differ in every build.
		cmd.Env = slices.Concat(os.Environ(), b.Env, []string{"BUILDAH_FORMAT=docker", "BUILDX_NO_DEFAULT_ATTESTATIONS=1"})
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s %s: %w", filepath.Base(program), args[0], err)
		}
		return nil
	}
	idFile, archive := filepath.Join(dir, "id"), filepath.Join(dir, filepath.Base(b.Name)+".tar")
	if err := run(append([]string{
		"build", "--platform=" + cmp.Or(b.Platform, platform), "--tag=" + b.Name, "--iidfile=" + idFile,
	}, b.Args...)...); err != nil {
		return nil, err
	}
	id, err := os.ReadFile(idFile)
	if err != nil {
		return nil, err
	}
	if err := run("save", "--output="+archive, strings.TrimSpace(string(id))); err != nil {
		return nil, err
	}
	return bundle.Open(archive)
}

// removeBuilds deletes the archives that were built for a file.
func (f *applied) removeBuilds() {
	for _, dir := range f.buildDirs {
		_ = os.RemoveAll(dir) // it is temporary
	}
}

// nodePlatform returns the platform of the node that answers.
func (c *command) nodePlatform(ctx context.Context) (string, error) {
	cl, err := c.HTTP()
	if err != nil {
		return "", err
	}
	var status struct{ Arch string }
	if err := cl.Get(ctx, &status, nil, "v1", "status"); err != nil {
		return "", err
	} else if status.Arch == "" {
		return "", errNoCompose
	}
	return "linux/" + status.Arch, nil
}
