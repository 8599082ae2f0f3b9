package supervisor

import (
	"encoding/json"
	"strings"
	"testing"
)

func commandSpec(words ...string) ChildSpec {
	args, _ := json.Marshal(map[string]any{"command": words[0], "args": words[1:]})
	return ChildSpec{ID: "w", Behavior: ExecBehavior, Args: []json.RawMessage{args}}
}

func TestHandoffToAnotherServiceWarns(t *testing.T) {
	for _, c := range []struct {
		program string // that the warning names, if any
		words   []string
	}{
		{"docker", []string{"/usr/bin/docker", "run", "--rm", "nginx"}},
		{"docker", []string{"docker", "-H", "unix:///run/d.sock", "compose", "up"}},
		{"docker", []string{"sudo", "-u", "app", "docker", "start", "-a", "db"}},
		{"docker", []string{"/bin/sh", "-c", "docker rm -f db; A=1 exec \"docker\" \\\n run db"}},
		{"docker-compose", []string{"su", "app", "-c", "cd /srv && docker-compose up"}},
		{"systemd-run", []string{"systemd-run", "--wait", "/opt/job"}},
		{"systemctl", []string{"bash", "-c", "if true; then systemctl start db; fi"}},
		{"podman", []string{"podman", "--url=ssh://host", "run", "db"}},
		{"", []string{"podman", "run", "docker.io/library/nginx"}},
		{"", []string{"env", "podman", "run", "docker", "run"}},
		{"", []string{"systemd-run", "--scope", "/opt/job"}},
		{"", []string{"docker", "system", "prune"}},
		{"", []string{"/opt/app", "--driver", "docker", "run"}},
		{"", []string{"sh", "-c", "docker ps; echo docker run; app run"}},
	} {
		child := commandSpec(c.words...)
		nested := Spec{Children: []ChildSpec{{ID: "sub", Supervisor: &Spec{Children: []ChildSpec{child}}}}}
		for _, got := range [][]string{child.Warnings(), nested.Warnings(), Spec{ChildTemplate: &child}.Warnings()} {
			switch {
			case c.program == "" && len(got) > 0:
				t.Errorf("Warnings() for %q = %q, want none", c.words, got)
			case c.program != "" && (len(got) != 1 || !strings.HasPrefix(got[0], c.program+" in ")):
				t.Errorf("Warnings() for %q = %q, want one about %q", c.words, got, c.program)
			}
		}
	}
}

func TestDockerWarningPointsToImage(t *testing.T) {
	if got := commandSpec("docker", "run", "nginx").handoffWarning("w"); !strings.Contains(got, "set image") {
		t.Errorf("got %q", got)
	}
}

func FuzzHandoffWarning(f *testing.F) {
	f.Add("A=1 exec docker run x; (systemctl 'start' y) &")
	f.Fuzz(func(t *testing.T, script string) {
		if got := commandSpec("sh", "-c", script).handoffWarning("w"); len(got) > 200 {
			t.Errorf("the warning quotes the script: %q", got)
		}
	})
}
