// Command notices prints the license texts of the third-party code that a program links.
//
//	notices PACKAGE
//
// It runs "go list" in the current directory, so GOOS, GOARCH and CGO_ENABLED must be those of the build.
// It fails if a linked module has no recognized license.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// minCoverage is the percentage of a file that must match known licenses, as on pkg.go.dev.
const minCoverage = 75

const preamble = `Third-party notices

This program contains the following software, each part under its own terms. The source code of a Go module,
including any under the Mozilla Public License, is available with "go mod download MODULE@VERSION".
`

// legalName matches the names of files with licenses and notices.
var legalName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)([-._].*)?$`)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: notices PACKAGE")
		os.Exit(2)
	}
	if err := run(os.Stdout, ".", os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

// run writes the notices for a package of the module in dir.
func run(w io.Writer, dir, pkg string) error {
	components, err := linkedComponents(dir, pkg)
	if err != nil {
		return err
	}
	text := bytes.NewBufferString(preamble)
	var failures []error
	for _, c := range components {
		failures = append(failures, c.describe(text))
	}
	if err := errors.Join(failures...); err != nil {
		return err
	}
	_, err = text.WriteTo(w)
	return err
}

// describe writes the component's name, the names of its licenses, and its legal files.
func (c *component) describe(out *bytes.Buffer) error {
	files, err := c.legalFiles()
	if err != nil {
		return err
	}
	var texts bytes.Buffer
	var licenses []string
	isLicensed := false
	for _, name := range files {
		text, err := os.ReadFile(filepath.Join(c.root, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&texts, "\n--- %s ---\n\n%s\n", filepath.ToSlash(name), bytes.TrimRight(text, "\n"))
		found := recognize(text)
		licenses = append(licenses, found...)
		// A license in a subdirectory covers only that directory.
		isLicensed = isLicensed || len(found) > 0 && filepath.Dir(name) == "."
	}
	switch {
	case c.isMain && len(files) == 0:
		return nil
	case !c.isMain && !isLicensed:
		return fmt.Errorf("%s has no recognized license in %s; remove the dependency, or use a version that has one", c.name, c.root)
	}
	slices.Sort(licenses)
	fmt.Fprintf(out, "\n%s\n%s\nLicenses: %s\n%s", strings.Repeat("=", 80), c.name, strings.Join(slices.Compact(licenses), ", "), &texts)
	return nil
}

// legalFiles lists the licenses and notices in the component's directories, relative to its root.
func (c *component) legalFiles() (files []string, err error) {
	for dir := range c.dirs {
		entries, err := os.ReadDir(filepath.Join(c.root, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && legalName.MatchString(e.Name()) && filepath.Ext(e.Name()) != ".go" {
				files = append(files, filepath.Join(dir, e.Name()))
			}
		}
	}
	slices.Sort(files)
	return files, nil
}

// recognize returns the SPDX identifiers of the licenses of which a text consists.
func recognize(text []byte) (ids []string) {
	coverage := licensecheck.Scan(text)
	if coverage.Percent < minCoverage {
		return nil
	}
	for _, match := range coverage.Match {
		ids = append(ids, match.ID)
	}
	return ids
}
