package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// goLicense returns the text of a license that is recognized.
func goLicense(t *testing.T) string {
	toolchain, err := goComponent(".")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(toolchain.root, "LICENSE"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// noticesOf returns the notices of a program that links the package used of the module example.test/lib.
func noticesOf(t *testing.T, moreFiles map[string]string) (string, error) {
	files := map[string]string{
		"go.mod":             "module example.test/app\ngo 1.27\nrequire example.test/lib v1.2.3\nreplace example.test/lib => ./lib\n",
		"main.go":            "package main\nimport (\"embed\"; _ \"example.test/lib/used\")\n//go:embed ui\nvar ui embed.FS\nfunc main() {}\n",
		"ui/index.html":      "",
		"lib/go.mod":         "module example.test/lib\n",
		"lib/used/notice.go": "package used\n",
	}
	maps.Copy(files, moreFiles)
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := run(&out, dir, ".")
	return out.String(), err
}

func TestNoticesCoverLinkedAndEmbeddedCode(t *testing.T) {
	got, err := noticesOf(t, map[string]string{
		"LICENSE":             "the program's own terms",
		"ui/chart/LICENSE.md": "the terms of the chart",
		"lib/LICENSE":         goLicense(t),
		"lib/NOTICE":          "the notice of the library",
		"lib/used/COPYING":    "the terms of the used package",
		"lib/unused/LICENSE":  "the terms of the unused package",
	})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"The Go runtime and standard library":             true,
		"example.test/lib@v1.2.3\nLicenses: BSD-3-Clause": true,
		"the notice of the library":                       true,
		"the terms of the used package":                   true,
		"the terms of the chart":                          true,
		"the terms of the unused package":                 false,
		"the program's own terms":                         false,
		"package used\n":                                  false,
	} {
		if has := strings.Contains(got, text); has != want {
			t.Errorf("the notices contain %q = %t, want %t", text, has, want)
		}
	}
}

func TestModuleWithoutRecognizedLicenseFails(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"no file":                  nil,
		"unknown terms":            {"lib/LICENSE": "You may look at this code, but not use it."},
		"only a part has one":      {"lib/used/LICENSE": goLicense(t)},
		"a known one with a rider": {"lib/LICENSE": goLicense(t) + strings.Repeat("You must also pay for each copy. ", 50)},
	} {
		got, err := noticesOf(t, files)
		if err == nil || !strings.Contains(err.Error(), "example.test/lib@v1.2.3 has no recognized license") || got != "" {
			t.Errorf("%s: got %d bytes of notices and the error %v, want only an error that names the module", name, len(got), err)
		}
	}
}
