package node

import (
	"fmt"
	"strings"
	"testing"
)

func TestContainersConfigIsValidated(t *testing.T) {
	allowing := func(images ...string) ExecConfig {
		return ExecConfig{Enabled: true, Containers: ContainersConfig{Images: images}}
	}
	isolated, mounting := allowing("**"), allowing("**")
	isolated.Isolation, mounting.Containers.Volumes = "pid_namespace", []string{"srv/*"}
	for _, c := range []struct {
		exec ExecConfig
		want string
	}{
		{allowing("**", "uploaded", "localhost:5000/**", "docker.io/library/*"), ""},
		{allowing("nginx"), "matches no image"},
		{allowing("docker.io/library/nginx:1"), "matches no image"},
		{allowing("docker.io/a**"), "not a valid glob"},
		{isolated, "exec.isolation"},
		{mounting, "absolute paths"},
		{ExecConfig{Containers: isolated.Containers}, "exec.enabled"},
	} {
		got := fmt.Sprint(Config{Exec: c.exec}.WithDefaults().Validate())
		if strings.Contains(got, "exec.containers") != (c.want != "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %q", c.exec.Containers, got, c.want)
		}
	}
}
