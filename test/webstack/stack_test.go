//go:build integration

package webstack

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) { os.Exit(machine.Run(m)) }

// stack is a running example.
type stack struct {
	*testing.T
	host, dir string
}

func start(t *testing.T) *stack {
	if testing.Short() {
		t.Skip("starts real daemons")
	}
	t.Parallel()
	s := &stack{T: t, host: fmt.Sprintf("127.%d.%d.1", 1+rand.N(250), rand.N(250))}
	binary := machine.Program(t, "cmd/supnode")
	run := exec.Command("../../examples/web-stack/run")
	run.Env = append(os.Environ(), "SUPNODE="+binary, "WEB_STACK_HOST="+s.host)
	var stderr strings.Builder
	run.Stderr = &stderr
	out, err := run.StdoutPipe()
	s.check(err)
	s.spawn(run)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if dir, ok := strings.CutPrefix(lines.Text(), "  cd "); ok {
			s.dir = dir
			t.Cleanup(s.diagnose)
			s.supnode("cluster set lease_ttl=" + machine.Lease.String())
			return s
		}
	}
	const packagesMissing = 69
	if err = run.Wait(); run.ProcessState.ExitCode() == packagesMissing {
		t.Skip("needs the packages of the example: ", &stderr)
	}
	t.Fatalf("run: %v\n%s", err, &stderr)
	return nil
}

func (s *stack) diagnose() {
	if s.Failed() {
		cmd := exec.Command("sh", "-c", "./supnode events --addr $0:8101 | tail -n 30; tail -n 10 n?.log", s.host)
		cmd.Dir = s.dir
		out, _ := cmd.CombinedOutput()
		s.Logf("%s", out)
	}
}

func (s *stack) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// spawn runs cmd until the test ends.
func (s *stack) spawn(cmd *exec.Cmd) {
	s.check(cmd.Start())
	s.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
	})
}

func (s *stack) command(line string) *exec.Cmd {
	cmd := exec.Command("./supnode", strings.Fields(line)...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "SUPNODE_ADDR="+s.host+":8101")
	return cmd
}

func (s *stack) supnode(line string) string {
	s.Helper()
	out, err := s.command(line).CombinedOutput()
	if err != nil {
		s.Fatalf("supnode %s: %v\n%s", line, err, out)
	}
	return string(out)
}

// edit replaces text in a file of the example.
func (s *stack) edit(file string, oldnew ...string) {
	path := filepath.Join(s.dir, file)
	text, err := os.ReadFile(path)
	s.check(err)
	s.check(os.WriteFile(path, []byte(strings.NewReplacer(oldnew...).Replace(string(text))), 0o644))
}

func (s *stack) signal(node string, sig syscall.Signal) error {
	text, err := os.ReadFile(filepath.Join(s.dir, node+".pid"))
	s.check(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	s.check(err)
	return syscall.Kill(pid, sig)
}

// restart stops a node with SIGTERM, starts it again and waits until it has rejoined.
func (s *stack) restart(node string) {
	s.check(s.signal(node, syscall.SIGTERM))
	await.True(s.T, node+" to exit", func() bool { return s.signal(node, 0) != nil })
	cmd := s.command("start --config " + node + ".yaml")
	s.check(cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // a zombie would still accept signals
	s.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		<-exited
	})
	s.check(os.WriteFile(filepath.Join(s.dir, node+".pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o644))
	await.True(s.T, node+" to rejoin", func() bool {
		var info struct{ Status string }
		s.check(json.Unmarshal([]byte(s.supnode("nodes show "+node+" -o json")), &info))
		return info.Status == "up" || info.Status == "draining"
	})
}

// incarnations returns those of the running children.
func (s *stack) incarnations() map[string]uint64 {
	var list struct {
		Children []struct {
			ID, Status  string
			Incarnation uint64
		}
	}
	s.check(json.Unmarshal([]byte(s.supnode("children list shop -o json --timeout 1m")), &list))
	running := map[string]uint64{}
	for _, c := range list.Children {
		if c.Status == "running" {
			running[c.ID] = c.Incarnation
		}
	}
	return running
}

type reply struct{ Version, Replica, Node string }

// load sends requests, each on a new connection and without retries. Any failure fails the test.
type load struct {
	t    *testing.T
	stop func()

	mu      sync.Mutex
	replies []reply
}

func (s *stack) startLoad(ports ...int) *load {
	ctx, cancel := context.WithCancel(s.Context())
	var workers sync.WaitGroup
	l := &load{t: s.T}
	l.stop = func() {
		cancel()
		workers.Wait()
		s.Logf("%d requests succeeded", len(l.replies))
	}
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, port := range ports {
		workers.Go(func() {
			for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
				if err := l.get(client, fmt.Sprintf("http://%s:%d/", s.host, port)); err != nil {
					s.Errorf("%s: request failed: %v", time.Now().Format(time.StampMilli), err)
					return
				}
			}
		})
	}
	return l
}

func (l *load) get(client *http.Client, url string) error {
	res, err := client.Get(url)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	var r reply
	if err := json.NewDecoder(res.Body).Decode(&r); err != nil || res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s, %v", url, res.Status, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replies = append(l.replies, r)
	return nil
}

// await waits until the latest replies all have the version and come from so many replicas and nodes.
func (l *load) await(version string, replicas, nodes int) {
	l.t.Helper()
	const window = 40
	l.mu.Lock()
	begin := len(l.replies)
	l.mu.Unlock()
	await.Nil(l.t, fmt.Sprintf("replies of %s from %d replicas on %d nodes", version, replicas, nodes), func() error {
		if l.t.Failed() {
			l.t.FailNow()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		latest := l.replies[max(begin, len(l.replies)-window):]
		senders, hosts := map[reply]bool{}, map[string]bool{}
		for _, r := range latest {
			if r.Version != version {
				return fmt.Errorf("got %v", r)
			}
			senders[r], hosts[r.Node] = true, true
		}
		if len(latest) < window || len(senders) != replicas || nodes > 0 && len(hosts) != nodes {
			return fmt.Errorf("got %d replies from %v", len(latest), senders)
		}
		return nil
	})
}
