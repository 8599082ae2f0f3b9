package guardian

import (
	"fmt"
	"os"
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
