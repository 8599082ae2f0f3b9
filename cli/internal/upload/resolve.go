package upload

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// resolver replaces the local paths in a manifest or child spec by digests, and collects the bundles
// to upload. It leaves malformed specs for the cluster to reject.
type resolver struct {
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

// Resolve returns a spec with its paths resolved relative to dir, and its bundles.
func Resolve(spec []byte, dir string, omit ...fs.FileInfo) ([]byte, []*bundle.Source, error) {
	u := resolver{dir: dir, omit: omit, opened: map[localPath]supervisor.Digest{}}
	resolved, err := EditCommands(spec, u.command)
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

// A CommandEditor changes the fields of a command.
type CommandEditor func(map[string]json.RawMessage) error

// EditCommands applies edit to each command of a manifest or child spec, and keeps the rest as written.
func EditCommands(spec []byte, edit CommandEditor) ([]byte, error) {
	return editObject(spec, edit.spec)
}

// spec edits a supervisor or a child.
func (edit CommandEditor) spec(fields map[string]json.RawMessage) (err error) {
	for _, name := range []string{"supervisor", "child_template"} {
		if fields[name] != nil {
			if fields[name], err = editObject(fields[name], edit.spec); err != nil {
				return err
			}
		}
	}
	switch behavior := string(fields["behavior"]); {
	case behavior == `"`+supervisor.ExecBehavior+`"`:
		return editList(fields, "args", 1, edit)
	case fields["command"] != nil || fields["image"] != nil:
		return edit(fields)
	}
	return editList(fields, "children", math.MaxInt, edit.spec)
}

// command resolves the fields of supervisor.ExecArgs.
func (u *resolver) command(fields map[string]json.RawMessage) error {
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
func (u *resolver) resolve(path, as string, open func(string, ...fs.FileInfo) (*bundle.Source, error)) (supervisor.Digest, error) {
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

// files resolves the paths in the field files of a command.
func (u *resolver) files(command map[string]json.RawMessage) (err error) {
	if command["files"] == nil {
		return nil
	}
	command["files"], err = editObject(command["files"], func(files map[string]json.RawMessage) (err error) {
		for _, name := range slices.Sorted(maps.Keys(files)) {
			files[name], err = editObject(files[name], func(file map[string]json.RawMessage) error { return u.file(name, file) })
			if err != nil {
				return fmt.Errorf("files.%s.from: %w", name, err)
			}
		}
		return nil
	})
	return err
}

func (u *resolver) file(name string, file map[string]json.RawMessage) error {
	var from string
	if json.Unmarshal(file["from"], &from) != nil || from == "" {
		return nil
	}
	base := path.Base(name) // by which the node tells a file from a directory
	digest, err := u.resolve(from, base, func(local string, omit ...fs.FileInfo) (*bundle.Source, error) {
		s, err := bundle.OpenAs(local, base, omit...)
		if err != nil {
			return nil, err
		}
		if s.Size > supervisor.MaxFileBytes {
			return nil, fmt.Errorf("%s is larger than %s; use bundle for it", local, supervisor.Size(supervisor.MaxFileBytes))
		}
		if inner, err := os.Lstat(path.Join(local, base)); err == nil && inner.Mode().IsRegular() && s.Entries == 1 {
			return nil, fmt.Errorf("%s holds only a file named like its destination; list that file as %s/%s", local, name, base)
		}
		s.Warning = "" // other users cannot read the source of a file on a node
		return s, nil
	})
	if err == nil {
		file["from"], err = json.Marshal(digest)
	}
	return err
}

// imagePath tells a local archive from a reference.
var imagePath = regexp.MustCompile(`^\.{0,2}/|^[^:@]*\.(tar|tar\.gz|tgz|tar\.zst|tzst)$`)

// image resolves the field image of a command if it is a path.
func (u *resolver) image(command map[string]json.RawMessage) error {
	var path string
	if json.Unmarshal(command["image"], &path) != nil || !imagePath.MatchString(path) {
		return nil
	}
	digest, err := u.resolve(path, "", bundle.Open)
	if err != nil {
		return fmt.Errorf("image: %w", err)
	}
	command["image"], err = json.Marshal(digest)
	return err
}
