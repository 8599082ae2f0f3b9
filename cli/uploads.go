package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// uploads replaces the local paths in a manifest or child spec by digests, and collects the bundles
// to upload. It leaves malformed specs for the cluster to reject.
type uploads struct {
	dir     string        // base of relative paths
	omit    []fs.FileInfo // the manifest, whose edits must not change a bundle that contains it
	sources []*bundle.Source
	opened  map[localPath]supervisor.Digest
}

// A localPath is read once, however many children name it.
type localPath struct {
	path string
	as   string // the name of its entry in files, or "" for a bundle
}

// resolveUploads returns a spec with its paths resolved relative to dir, and its bundles.
func resolveUploads(spec []byte, dir string, omit ...fs.FileInfo) ([]byte, []*bundle.Source, error) {
	u := uploads{dir: dir, omit: omit, opened: map[localPath]supervisor.Digest{}}
	resolved, err := editObject(spec, u.spec)
	if err != nil || len(u.sources) == 0 {
		return spec, nil, err
	}
	return resolved, u.sources, nil
}

// editObject applies edit to raw if it is a JSON object.
func editObject(raw json.RawMessage, edit func(map[string]json.RawMessage) error) (json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(raw, &fields) != nil || fields == nil {
		return raw, nil
	}
	if err := edit(fields); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// editList applies edit to the first limit objects of a field that holds a list.
func editList(fields map[string]json.RawMessage, name string, limit int, edit func(map[string]json.RawMessage) error) (err error) {
	var list []json.RawMessage
	if json.Unmarshal(fields[name], &list) != nil {
		return nil
	}
	for i := range min(len(list), limit) {
		if list[i], err = editObject(list[i], edit); err != nil {
			return err
		}
	}
	fields[name], err = json.Marshal(list)
	return err
}

// spec resolves a supervisor or a child.
func (u *uploads) spec(fields map[string]json.RawMessage) (err error) {
	for _, name := range []string{"supervisor", "child_template"} {
		if fields[name] != nil {
			if fields[name], err = editObject(fields[name], u.spec); err != nil {
				return err
			}
		}
	}
	switch behavior := string(fields["behavior"]); {
	case behavior == `"`+supervisor.ExecBehavior+`"`:
		return editList(fields, "args", 1, u.command)
	case fields["command"] != nil || fields["image"] != nil:
		return u.command(fields)
	}
	return editList(fields, "children", math.MaxInt, u.spec)
}

// command resolves the fields of supervisor.ExecArgs.
func (u *uploads) command(fields map[string]json.RawMessage) error {
	if err := errors.Join(u.files(fields), u.image(fields)); err != nil {
		return err
	}
	var path string
	if json.Unmarshal(fields["bundle"], &path) != nil || path == "" {
		return nil
	}
	digest, err := u.resolve(path, "", bundle.Open)
	if err != nil {
		return fmt.Errorf("bundle: %w", err)
	}
	fields["bundle"], err = json.Marshal(digest)
	return err
}

// resolve returns the digest of a path, or the path itself if it is a digest.
func (u *uploads) resolve(path, as string, open func(string, ...fs.FileInfo) (*bundle.Source, error)) (supervisor.Digest, error) {
	switch {
	case strings.HasPrefix(path, supervisor.DigestPrefix):
		return supervisor.Digest(path), nil
	case strings.Contains(path, "://"):
		return "", errors.New("URLs are not supported; download the file and give its path")
	case !filepath.IsAbs(path):
		path = filepath.Join(u.dir, path)
	}
	if digest, ok := u.opened[localPath{path, as}]; ok {
		return digest, nil
	}
	source, err := open(path, u.omit...)
	if err != nil {
		return "", err
	}
	u.opened[localPath{path, as}] = source.Digest
	if !slices.ContainsFunc(u.sources, func(s *bundle.Source) bool { return s.Digest == source.Digest }) {
		u.sources = append(u.sources, source)
	}
	return source.Digest, nil
}

// withUploads uploads the bundles of a spec, whose paths are relative to dir, and returns the spec
// with their digests.
func (c *command) withUploads(ctx context.Context, spec []byte, dir string, omit ...fs.FileInfo) ([]byte, error) {
	spec, sources, err := resolveUploads(spec, dir, omit...)
	if err != nil {
		return nil, usagef("%w", err)
	}
	return spec, c.upload(ctx, sources)
}

// resolved returns the manifest with its paths replaced by digests, and the bundles to upload.
func (m manifest) resolved() (_ manifest, sources []*bundle.Source, err error) {
	if m.part, sources, err = resolveUploads(m.body(), m.dir, m.self...); err != nil {
		err = usagef("%w", err)
	}
	return m, sources, err
}

// statManifest returns the file that a manifest is read from, if there is one.
func (c *command) statManifest(name string) []fs.FileInfo {
	info, err := os.Stat(name)
	if in, ok := c.In.(*os.File); ok && name == "-" {
		info, err = in.Stat()
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return []fs.FileInfo{info}
}
