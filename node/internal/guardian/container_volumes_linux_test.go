package guardian

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyTheTimeZoneIsMountedWithoutAnAllowList(t *testing.T) {
	if _, err := os.Stat("/etc/localtime"); err != nil {
		t.Skip("needs /etc/localtime")
	}
	dir := t.TempDir()
	for volume, want := range map[string]string{
		"/etc/localtime:/zone:ro":  ":/zone:ro] <nil>",
		"/etc/localtime:/zone":     "is not allowed",
		dir + ":/etc/localtime:ro": "is not allowed",
		dir + "/missing:/data":     "create it and add it to exec.containers.volumes",
	} {
		mounts, err := Program{Volumes: []string{volume}}.volumes(nil, "", "")
		if got := fmt.Sprint(mounts, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", volume, got, want)
		}
	}
}

func TestMountCannotLeaveItsBundleOrFiles(t *testing.T) {
	host, uploaded := t.TempDir(), t.TempDir()
	if err := errors.Join(os.Symlink(host, uploaded+"/out"), os.Symlink(".", uploaded+"/in")); err != nil {
		t.Fatal(err)
	}
	for source, isRefused := range map[string]bool{
		uploaded + "/out": true, uploaded + "/../" + filepath.Base(host): true, uploaded + "/in": false, host: false,
	} {
		for _, dirs := range [][2]string{{uploaded, ""}, {"", uploaded}} {
			_, err := Program{Volumes: []string{source + ":/data"}}.volumes(Allow{host}, dirs[0], dirs[1])
			if (err != nil) != isRefused {
				t.Errorf("mounting %s with the bundle and files %q: got %v, want a refusal: %t", source, dirs, err, isRefused)
			}
		}
	}
}
