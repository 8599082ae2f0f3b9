package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A component is a module or Go itself.
type component struct {
	name string
	root string
	// dirs has the directories whose files are linked or embedded, and their parents, relative to root.
	dirs map[string]bool
	// isMain marks the program's own module. Only its subdirectories can hold third-party code, such as a
	// library that the dashboard embeds.
	isMain bool
}

// listedPackage and listedModule are parts of the output of "go list".
type listedPackage struct {
	Dir        string
	EmbedFiles []string
	Module     *listedModule // nil in the standard library
}

type listedModule struct {
	Path, Version, Dir string
	Main               bool
	Replace            *listedModule
}

// linkedComponents returns Go, and then the modules that a package links, sorted by their names.
func linkedComponents(dir, pkg string) ([]*component, error) {
	toolchain, err := goComponent(dir)
	if err != nil {
		return nil, err
	}
	listing, err := runGo(dir, "list", "-deps", "-json=Dir,EmbedFiles,Module", pkg)
	if err != nil {
		return nil, err
	}
	modules := map[string]*component{}
	for packages := json.NewDecoder(bytes.NewReader(listing)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			return nil, fmt.Errorf("cannot read the output of go list: %w", err)
		}
		if p.Module == nil {
			continue
		}
		if modules[p.Module.Path] == nil {
			modules[p.Module.Path] = &component{name: p.Module.name(), root: p.Module.Dir, dirs: map[string]bool{}, isMain: p.Module.Main}
		}
		if err := modules[p.Module.Path].add(p); err != nil {
			return nil, err
		}
	}
	components := []*component{toolchain}
	for _, path := range slices.Sorted(maps.Keys(modules)) {
		components = append(components, modules[path])
	}
	return components, nil
}

func (m *listedModule) name() string {
	switch {
	case m.Main:
		return "Third-party files in " + m.Path
	case m.Replace != nil && m.Replace.Version != "":
		return m.Replace.name()
	}
	return m.Path + "@" + m.Version
}

// add records the directories of one of the component's packages.
func (c *component) add(p listedPackage) error {
	packageDir, err := filepath.Rel(c.root, p.Dir)
	if err != nil {
		return err
	}
	used := []string{packageDir}
	for _, file := range p.EmbedFiles {
		used = append(used, filepath.Dir(filepath.Join(packageDir, file)))
	}
	for _, dir := range used {
		for ; dir != "."; dir = filepath.Dir(dir) {
			c.dirs[dir] = true
		}
	}
	if !c.isMain {
		c.dirs["."] = true
	}
	return nil
}

// goComponent describes the runtime and the standard library. The modules that it vendors have the same license.
func goComponent(dir string) (*component, error) {
	settings, err := runGo(dir, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return nil, err
	}
	version, root, _ := strings.Cut(strings.TrimSpace(string(settings)), "\n")
	if _, err := os.Stat(filepath.Join(root, "LICENSE")); err != nil { // some distributions move the file
		root = filepath.Join(root, "src/vendor/golang.org/x/crypto")
	}
	return &component{name: "The Go runtime and standard library, " + version, root: root, dirs: map[string]bool{".": true}}, nil
}

func runGo(dir string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out, nil
}
