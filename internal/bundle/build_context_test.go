package bundle

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestBuildContextMustNotExposeACluster(t *testing.T) {
	for ignored, want := range map[string]string{
		"":                                    "add the line `ops/prod` to",
		"*.pem\n**/*.yaml":                    "ops/prod/admin.token",
		"**/*.token\nops/prod/*.pem":          "ops/prod/n1/n1-key.pem",
		"ops\n!ops/prod/n1":                   "ops/prod/n1/n1-key.pem",
		"ops/prod":                            "<nil>",
		"\ufeffops/\r\n":                      "<nil>",
		"*\n!src":                             "<nil>",
		"**/*.token\n**/*.pem\n!test-key.pem": "<nil>",
	} {
		dir := writeTree(t, map[string]string{
			"src/app": "", "test-key.pem": "", ".dockerignore": ignored,
			"ops/prod/" + ClusterMarker: "", "ops/prod/admin.token": "", "ops/prod/n1/n1-key.pem": "",
		})
		err := CheckBuildContext(dir, filepath.Join(dir, ".containerignore"), filepath.Join(dir, ".dockerignore"))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q ignored: got %v, want %s", ignored, err, want)
		}
	}
}

func TestBuildContextMustNotExposeTheBackups(t *testing.T) {
	for ignored, want := range map[string]string{"": "add the line `ops/backup.env` to", "ops/backup.env": "<nil>", "**/*.env": "<nil>"} {
		dir := writeTree(t, map[string]string{"app.env": "", "ops/backup.env": "", ".dockerignore": ignored})
		if err := CheckBuildContext(dir, filepath.Join(dir, ".dockerignore")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q ignored: got %v, want %s", ignored, err, want)
		}
	}
}
