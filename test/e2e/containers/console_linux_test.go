//go:build integration

package containers

import (
	"bufio"
	"context"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/stream/console"
)

func TestConsolesFollowTheClientsTerminal(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	h.Run("supnode run shop --image " + registry + "/shop/web:1")
	const script = `size() { until stty size | grep "$1"; do usleep 50000; done; }
		size '33 99'; size '44 111'; read line; echo "got ${#line} keys"; read line; exit 7`
	for _, words := range []string{"exec shop", "run --from shop"} {
		primary, replica := s.openTerminal()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		client := exec.CommandContext(ctx, h.Binary, append(strings.Fields(words), "--addr", h.Node("n1").Admin, "-it", "--", "sh", "-c", script)...)
		client.Stdin, client.Stdout, client.Stderr = replica, replica, replica
		client.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		s.Must(client.Start())
		replica.Close()
		screen := bufio.NewScanner(primary)
		sees := func(want string) {
			for !strings.Contains(screen.Text(), want) {
				if !screen.Scan() {
					t.Fatalf("%s ended before it showed %q", words, want)
				}
				t.Log(screen.Text())
			}
		}
		sees("33 99")
		console.Resize(primary, console.Size{Rows: 44, Columns: 111})
		sees("44 111")
		primary.WriteString("a\x10b\r") // Ctrl-P begins Podman's detach sequence
		sees("got 3 keys")
		primary.WriteString("\r")
		if err := client.Wait(); client.ProcessState.ExitCode() != 7 {
			t.Errorf("%s: got %v, want status 7", words, err)
		}
	}
}

func TestOneOffCommandOfAServiceUsesItsEntrypoint(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Write("root/wrap", "#!/bin/sh\nprintf 'wrapped '; exec \"$@\"\n")
	s.Push("v1", "shop/web:1", `--change 'ENTRYPOINT ["/wrap"]'`)
	s.Push("v2", "shop/app:1", `--change 'ENTRYPOINT ["echo", "app"]'`)
	h := s.startHosts(1)
	s.Write("shop/compose.yaml", s.Expand(`services:
  web: {image: "REGISTRY/shop/web:1"}
  app: {image: "REGISTRY/shop/app:1", command: serve, profiles: [tools]}
  own: {image: "REGISTRY/shop/app:1", entrypoint: /wrap, command: sleep 1, profiles: [tools]}
  script: {image: "REGISTRY/shop/app:1", entrypoint: sh /server, profiles: [tools]}
`))
	h.Run("supnode apply --watch 0 shop/compose.yaml; supnode run plain --image " + registry + "/shop/web:1")
	for words, want := range map[string]string{
		"shop/web -- echo hi":    "wrapped hi",
		"shop/own -- echo hi":    "wrapped hi",
		"shop/app -- migrate":    "app migrate",
		"shop/app":               "app serve",
		"shop/app -- echo hi":    "hi",
		"shop/script -- echo hi": "hi",
		"plain -- echo hi":       "hi",
	} {
		s.Contains(h.Run(`echo "[$(supnode run --from `+words+` < /dev/null)]"`), "["+want+"]")
	}
	h.Refuses("supnode run --from plain", "expected --")
}
