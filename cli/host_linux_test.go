//go:build integration

package cli_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// testHost runs nodes as systemd would. Node i uses the ports base+i and base+10+i.
type testHost struct {
	*testing.T
	dir  string
	base int
}

func newTestHost(t *testing.T) *testHost {
	if testing.Short() {
		t.Skip("starts processes")
	}
	return &testHost{t, t.TempDir(), machine.Base(20)}
}

func (h *testHost) addr(offset int) string { return fmt.Sprint("127.0.0.1:", h.base+offset) }

func (h *testHost) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *testHost) write(name, text string) string {
	h.must(os.WriteFile(h.dir+"/"+name, []byte(text), 0o644))
	return h.dir + "/" + name
}

func (h *testHost) config(i, servers int, more string) string {
	var list []string
	for s := 1; s <= servers; s++ {
		list = append(list, fmt.Sprintf("{name: n%d, addr: %q}", s, h.addr(s)))
	}
	return h.write(fmt.Sprint("n", i, ".yaml"), fmt.Sprintf(`node: {name: n%d, data_dir: n%[1]d}
cluster: {lease_ttl: 10s, servers: [%s]}
admin: {listen: %q}
exec: {enabled: true, allow: ["/**"]}
%s`, i, strings.Join(list, ", "), h.addr(10+i), more))
}

func (h *testHost) spawn(cmd *exec.Cmd) {
	cmd.Stderr = h.Output()
	h.must(cmd.Start())
	h.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// start starts a node. until returns its notifications up to the first that contains a text.
func (h *testHost) start(config string, wrapper ...string) (process *os.Process, until func(string) string) {
	socket, err := net.ListenPacket("unixgram", config+".sock")
	h.must(err)
	args := append(wrapper, os.Args[0], "start", "--config", config)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), asSupnode+"=1", "NOTIFY_SOCKET="+config+".sock")
	h.spawn(cmd)
	h.Cleanup(func() { socket.Close() })
	return cmd.Process, func(text string) (all string) {
		h.must(socket.SetReadDeadline(time.Now().Add(await.Timeout)))
		for message := make([]byte, 4096); !strings.Contains(all, text); {
			n, _, err := socket.ReadFrom(message)
			if all += string(message[:n]) + "\n"; err != nil {
				h.Fatalf("no %q in %q: %v", text, all, err)
			}
		}
		return all
	}
}

// run runs the CLI and returns an error unless its status and output match the regular expression.
func (h *testHost) run(want, command string) error {
	var out strings.Builder
	status := new(cli.Program).Run(h.Context(), strings.Fields(command), cli.IO{Out: &out, Err: &out})
	if got := fmt.Sprint(status, " ", out.String()); !regexp.MustCompile("(?s)^" + want).MatchString(got) {
		return fmt.Errorf("%s: got %q, want %q", command, got, want)
	}
	return nil
}

func TestServiceLifecycle(t *testing.T) {
	h := newTestHost(t)
	process, until := h.start(h.config(1, 1, ""))
	until("READY=1")
	h.must(h.run("0", "run job --addr "+h.addr(11)+" -- sleep 1000"))
	h.must(process.Signal(syscall.SIGHUP))
	until("RELOADING=1\nMONOTONIC_USEC=")
	until("READY=1")
	h.must(process.Signal(syscall.SIGTERM))
	until("STOPPING=1")
}

func TestFailedStartIsNeverReady(t *testing.T) {
	h := newTestHost(t)
	h.write("n1", "not a directory")
	_, until := h.start(h.config(1, 1, ""))
	if all := until("STATUS=failed"); strings.Contains(all, "READY=1") {
		t.Error(all)
	}
}

func TestClusterStartupAndTop(t *testing.T) {
	t.Parallel()
	h := newTestHost(t)
	_, until := h.start(h.config(1, 3, ""))
	until("READY=1") // although the other servers are missing
	addr := " --addr " + h.addr(11)
	held := make(chan error, 1)
	go func() { held <- h.run("0", "nodes list --timeout 1m"+addr) }()
	h.must(h.run("1 .*is starting", "nodes list --timeout 100ms"+addr))
	h.start(h.config(2, 3, ""))
	n3, _ := h.start(h.config(3, 3, ""))
	h.must(<-held)
	await.Nil(t, "all nodes are up", func() error { return h.run(`0(.* up ){3}`, "nodes list"+addr) })

	// An orphan uses CPU on a node other than the one that serves the request.
	h.must(h.run("0", "apply"+addr+" "+h.write("app.yaml", `{name: app, children: [
  {id: idle, command: sleep, args: [1000]},
  {id: spin, selector: {node: n2}, command: sh, args: [-c, "(env -i setsid sh -c 'while :; do :; done' &); exec sleep 1000"]}]}`)))
	await.Nil(t, "top shows the load", func() error {
		return h.run(`0 .*app/spin +n2 +[1-9]\S+% +\S+MiB +\S+ +2\b.*app/idle +n\d +0.0%`, "top app"+addr)
	})
	h.must(h.run("1", "top missing"+addr))
	h.must(n3.Kill())
	await.Nil(t, "top reports the lost node", func() error { return h.run("0 .*app/spin.*no data from node n3", "top"+addr) })
}

func TestPID1ReapsOrphans(t *testing.T) {
	h := newTestHost(t)
	container := []string{"unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", `true & exec "$@"`, "-"}
	if exec.Command(container[0], append(container[1:], "true")...).Run() != nil {
		t.Skip("unshare cannot create a PID namespace")
	}
	process, until := h.start(h.config(1, 1, ""), container...)
	until("READY=1")
	children := func(pid any) string {
		list, err := os.ReadFile(fmt.Sprintf("/proc/%v/task/%[1]v/children", pid))
		h.must(err)
		return strings.TrimSpace(string(list))
	}
	pid1 := children(process.Pid)
	h.must(exec.Command("nsenter", "--target", pid1, "--pid", "sh", "-c", "sleep 0.1 &").Run())
	await.True(t, "the orphans are reaped", func() bool { return children(pid1) == "" })
}

func TestConfigCheckSeesTheNodesUser(t *testing.T) {
	h := newTestHost(t)
	h.must(os.Mkdir(h.dir+"/n1", 0o700))
	if os.Chown(h.dir+"/n1", 65534, 65534) != nil {
		t.Skip("needs root")
	}
	h.must(h.run("0", "tls init n1 --dir "+h.dir))
	h.must(h.run(`0 .*cannot read \S+n1-key.pem; run: chgrp \d+ \S+n1-key.pem`,
		"config check "+h.config(1, 1, "rpc: {tls: {ca: ca.pem, cert: n1.pem, key: n1-key.pem}}")))
}

// The configuration comes from docs/start/install.md.
func TestReverseProxy(t *testing.T) {
	t.Parallel()
	h := newTestHost(t)
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not installed")
	}
	file := h.config(1, 1, "")
	h.must(cluster.Configure(file, "admin: {insecure: true}")) // in place of tokens
	_, until := h.start(file)
	until("READY=1")
	h.must(h.run("0", "tls init proxy=127.0.0.1 --dir "+h.dir))
	page, err := os.ReadFile("../docs/start/install.md")
	h.must(err)
	site := strings.NewReplacer("443", h.addr(5), "/etc/nginx", h.dir, "127.0.0.1:8101", h.addr(11),
		"location", "location /down/ { return 502; } location /plain/ { proxy_pass http://"+h.addr(11)+"/; } location",
	).Replace(regexp.MustCompile("(?s)```nginx(.*?)```").FindStringSubmatch(string(page))[1])
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		site += kind + "_temp_path tmp;"
	}
	h.spawn(exec.Command("nginx", "-p", h.dir, "-e", "stderr", "-c",
		h.write("nginx.conf", "daemon off; master_process off; pid pid; events {} http { access_log off;"+site+"}")))
	await.Nil(t, "nginx listens", func() error { return h.run("1 .*--ca-cert", "sup list --addr https://"+h.addr(5)) })

	via := " --ca-cert " + h.dir + "/ca.pem --addr https://" + h.addr(5)
	program, err := os.Executable()
	h.must(err)
	h.must(h.run("0", "apply"+via+"/supnode "+h.write("shop.yaml", fmt.Sprintf(`{name: shop, children: [{id: db, supervisor:
  {children: [{id: echo, command: %q, env: {%s: %q}, ready: {tcp: %[3]q}}]}}]}`, program, asEcho, h.addr(6)))))
	for _, prefix := range []string{"/supnode", "/plain"} {
		h.must(h.run("0 .*echo", "children list shop/db"+via+prefix))
		h.must(h.run("0", "children restart shop/db echo"+via+prefix))
		h.must(h.run("0", "children logs shop/db echo"+via+prefix))
	}
	h.must(h.run("1 [^<]*502: Bad Gateway[^<]*$", "sup list"+via+"/down"))

	ctx, stop := context.WithCancel(t.Context())
	done := make(chan int)
	go func() {
		command := fmt.Sprintf("forward %s shop/db/echo:%d%s/supnode", h.addr(7), h.base+6, via)
		done <- new(cli.Program).Run(ctx, strings.Fields(command), cli.IO{Out: io.Discard, Err: t.Output()})
	}()
	defer func() { stop(); <-done }()
	await.Nil(t, "forward reaches the command", func() error {
		conn, err := net.Dial("tcp", h.addr(7))
		if err == nil {
			defer conn.Close()
			_, err = fmt.Fscanf(conn, "n1\n")
		}
		return err
	})
}
