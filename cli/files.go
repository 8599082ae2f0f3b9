package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// files resolves the paths in the field files of a command.
func (u *uploads) files(command map[string]json.RawMessage) (err error) {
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

func (u *uploads) file(name string, file map[string]json.RawMessage) error {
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
		return s, nil
	})
	if err == nil {
		file["from"], err = json.Marshal(digest)
	}
	return err
}

// addFileFlag adds the file that --files describes to the earlier ones.
func addFileFlag(before any, text string) (any, error) {
	name, source, _ := strings.Cut(text, "=")
	var file any = fields{"from": source}
	switch kind, rest, _ := strings.Cut(source, ":"); {
	case name == "" || source == "" || source[0] == '{' && !json.Valid([]byte(source)):
		return nil, errors.New(`NAME=PATH, NAME=secret:SECRET, NAME=content:TEXT or NAME={"from": PATH, "expand": true}`)
	case source[0] == '{':
		file = json.RawMessage(source)
	case kind == "secret" && rest != "", kind == "content" && kind != source:
		file = fields{kind: rest}
	}
	all, _ := before.(fields)
	if all == nil {
		all = fields{}
	}
	all[name] = file
	return all, nil
}
