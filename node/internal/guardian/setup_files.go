//go:build linux

package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/childfiles"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// writeFiles writes an incarnation's files beside its child socket, where a reboot or the node's next
// start removes them, and returns the program that refers to them. The caller must remove dir, even
// after an error.
func (r *Runner) writeFiles(p Program, c Config, spawn agent.Spawn) (_ Program, dir string, err error) {
	switch {
	case len(p.Files) == 0:
		return p, "", nil
	case c.Bundles == nil:
		return p, "", errNoUploads
	case r.record == nil:
		return p, "", errors.New("cannot write files: neither /run/supnode nor /dev/shm is writable on this node")
	}
	parent, err := r.makeFilesParent(p)
	if err != nil {
		return p, "", err
	}
	dir = filepath.Join(parent, socketName(&wire.Spawn{Key: spawn.Key, Inc: spawn.Inc})+".files")
	if p.MountsOnly {
		p = p.expandMounts(sup.FilesDir, dir)
	} else {
		p = p.expand(strings.NewReplacer(sup.FilesDir, dir))
		if _, set := p.Env["FILES_DIR"]; !set {
			p.Env["FILES_DIR"] = dir
		}
	}
	c.Logger = hclog.NewNullLogger() // Program.prepare logs the same warnings
	env, who, err := p.environ(c, spawn)
	if err != nil {
		return p, "", err
	}
	from := fileSources(c.Bundles, env) // awaitBundles holds the bundles
	for _, s := range spawn.Secrets {
		from.Secrets[s.Name] = s.Value
	}
	uid, gid := who.Owner()
	from.Listable = p.Image != ""
	from.Readable = p.Image != "" && p.User == "" // the entrypoint may switch from root to an unknown user
	return p, dir, childfiles.Write(dir, p.Files, from, uid, gid)
}

// makeFilesParent creates the directory that holds the directory of a program's files. If no file can be executed
// there, that is an error only if the node would execute one itself, since "sh FILE" still works.
func (r *Runner) makeFilesParent(p Program) (string, error) {
	if p.Image != "" {
		return r.record.MakePrivateDir()
	}
	if !childfiles.HasExecutable(p.Files, fileSources(r.config.Bundles, nil)) {
		return r.record.MakeSocketDir()
	}
	dir, err := r.record.MakeExecutableDir()
	if err == nil {
		return dir, nil
	}
	for _, program := range p.programs() {
		if p.isOwnFile(*program) {
			return "", fmt.Errorf("cannot execute %s: %w; run it through its interpreter, or deliver it in a bundle", *program, err)
		}
	}
	return r.record.MakeSocketDir()
}

// isOwnFile reports whether a command or probe names one of the program's files, directly or through its PATH.
func (p Program) isOwnFile(program string) bool {
	if strings.HasPrefix(program, sup.FilesDir) {
		return true
	}
	return slices.ContainsFunc(filepath.SplitList(p.Env["PATH"]), func(dir string) bool {
		below, inFiles := strings.CutPrefix(dir, sup.FilesDir)
		_, listed := p.Files[path.Join(".", below, program)]
		return inFiles && listed
	})
}

// fileSources returns the sources of files, without any secrets.
func fileSources(bundles Bundles, env []string) childfiles.Sources {
	from := childfiles.Sources{Secrets: map[string][]byte{}, Env: map[string]string{}, Bundle: func(d sup.Digest) fs.FS {
		tree, _ := bundles.Dir(d)
		return os.DirFS(tree)
	}}
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		from.Env[name] = value
	}
	return from
}

// removeFiles removes an incarnation's files, if it has any, in the background: the command may have
// added many.
func (r *Runner) removeFiles(dir string) {
	if dir == "" {
		return
	}
	r.background(func() {
		if err := os.RemoveAll(dir); err != nil {
			r.config.Logger.Warn("cannot remove the files of a command", "dir", dir, "error", err)
		}
	})
}
