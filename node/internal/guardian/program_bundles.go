//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
)

var errNoUploads = errors.New("this node does not run uploaded files; set exec.uploads in its config file")

// taskBundles holds the bundles, the image and the volumes of an incarnation until it exits.
type taskBundles struct {
	cancel  context.CancelFunc // releases them
	dir     string             // the tree of the command's bundle, or its writable copy
	image   podman.Image
	volumes map[sup.ChildID]string // the directories of the named volumes
	err     error                  // why they could not be acquired

	bypassesEntrypoint bool // see ExecArgs.Replaces
}

// acquire unpacks the program's bundles. The caller must call release, even after an error.
func (p Program) acquire(ctx context.Context, c Config, k sup.Key) (dir string, release func(), err error) {
	var releases []func()
	release = func() {
		for _, f := range releases {
			f()
		}
	}
	held := sup.ExecArgs(p)
	held.Image = "" // an uploaded image is needed only until Podman has loaded it
	for _, d := range held.Bundles() {
		if c.Bundles == nil {
			return "", release, errNoUploads
		}
		f, err := c.Bundles.Acquire(ctx, d)
		if err != nil {
			return "", release, err
		}
		releases = append(releases, f)
	}
	if p.Bundle == "" {
		return "", release, nil
	}
	who, _, err := p.user(c, k)
	if err != nil {
		return "", release, err
	}
	dir, _ = c.Bundles.Dir(p.Bundle)
	if err := c.pool.Enclose(filepath.Dir(dir), who, p.Image != ""); err != nil {
		return "", release, err
	}
	if !p.Writable { // a tree is private until it is needed as a directory, because it may be the source of a private file
		return dir, release, c.pool.Share(dir, 0o5, who)
	}
	uid, gid := who.Owner()
	dir, remove, err := c.Bundles.Copy(ctx, p.Bundle, uid, gid)
	if err != nil {
		return "", release, fmt.Errorf("cannot copy bundle %s: %w", p.Bundle.Short(), err)
	}
	releases = append(releases, func() {
		if err := remove(); err != nil {
			c.Logger.Warn("cannot remove the writable copy of a bundle", "dir", dir, "error", err)
		}
	})
	return dir, release, nil
}

func (b *taskBundles) release() {
	if b != nil {
		b.cancel()
	}
}

// locate returns the program with the actual paths of its bundle and volumes, and a config that allows it
// to run the bundle's files. b may be nil.
func (b *taskBundles) locate(p Program, c Config) (Program, Config, error) {
	if b == nil {
		return p, c, nil
	}
	p = p.withVolumes(b.volumes)
	if b.err != nil || p.Bundle == "" {
		return p, c, b.err
	}
	if p.MountsOnly {
		return p.expandMounts("${BUNDLE_DIR}", b.dir), c, nil
	}
	p = p.expand(strings.NewReplacer("${BUNDLE_DIR}", b.dir, "${ARCH}", runtime.GOARCH))
	p.Env["BUNDLE_DIR"] = cmp.Or(p.Env["BUNDLE_DIR"], b.dir)
	usesEntrypoint := p.Command == "" && p.Dir == "" // an entrypoint expects the image's working directory
	if !filepath.IsAbs(p.Dir) && !strings.HasPrefix(p.Dir, "${") && !usesEntrypoint {
		p.Dir = filepath.Join(b.dir, p.Dir)
	}
	for _, program := range p.programs() {
		if strings.Contains(*program, "/") && !filepath.IsAbs(*program) && !strings.HasPrefix(*program, "${") {
			*program = filepath.Join(b.dir, *program)
		}
		if p.Image != "" && !strings.HasPrefix(*program, b.dir+"/") {
			continue // it is in the image
		}
		if err := b.check(p, *program); err != nil {
			return p, c, err
		}
	}
	c.Allow = append(slices.Clone(c.Allow), quoteGlob(b.dir)+"/**")
	return p, c, nil
}

var quoteGlob = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace

// check explains the problems of a program that must be fixed in the bundle, not on the node.
func (b *taskBundles) check(p Program, program string) error {
	name, inside := strings.CutPrefix(program, b.dir+"/")
	info, err := os.Lstat(filepath.Join(b.dir, name))
	isBareNameOfBundleFile := !inside && err == nil && !strings.Contains(program, "/")
	inheritsPath := p.Env["PATH"] == "" && len(p.EnvFile) == 0 && p.EnvSecret == ""
	switch {
	case isBareNameOfBundleFile && inheritsPath:
		if _, err := lookUp(program, os.Environ()); err != nil {
			return fmt.Errorf("command %q is not in PATH; write ./%[1]s for the file in the bundle", program)
		}
	case !inside:
	case errors.Is(err, os.ErrNotExist):
		if top, _ := os.ReadDir(b.dir); len(top) == 1 && top[0].IsDir() && !strings.HasPrefix(name, top[0].Name()+"/") {
			return fmt.Errorf(
				"bundle %s has no file ./%s, because all its files are in the directory %[3]q; write ./%[3]s/%[2]s and set dir: %[3]s",
				p.Bundle.Short(), name, top[0].Name())
		}
		return fmt.Errorf("bundle %s has no file ./%s", p.Bundle.Short(), name)
	case err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0:
		return fmt.Errorf("./%s in bundle %s is not executable; chmod +x it and upload the bundle again", name, p.Bundle.Short())
	default:
		if err := bundle.CheckPlatform(program, runtime.GOARCH); err != nil {
			return fmt.Errorf("cannot run ./%s: %w", name, err)
		}
	}
	return nil
}

// unpackedBundles is the counterpart of acquire for a preflight check. ok is false if a bundle has
// not been unpacked, so that nothing is known about the program.
func (p Program) unpackedBundles(c Config) (b *taskBundles, ok bool) {
	digests := sup.ExecArgs(p).Bundles()
	switch {
	case c.Bundles == nil && len(digests)+len(p.Files) > 0:
		return &taskBundles{err: errNoUploads}, true
	case p.needsFilesToResolve():
		return nil, false
	case len(digests) == 0:
		return nil, true
	}
	dir, _ := c.Bundles.Dir(p.Bundle)
	isMissing := func(d sup.Digest) bool {
		_, unpacked := c.Bundles.Dir(d)
		return !unpacked
	}
	return &taskBundles{dir: dir}, !slices.ContainsFunc(digests, isMissing)
}
