//go:build integration

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

const etcdDir = "/opt/etcd/bin" // see .ci/install

// TestReplicatedServiceKeepsItsMajority follows docs/guides/replicated.md while a client writes.
func TestReplicatedServiceKeepsItsMajority(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestPeersKeepTheirMajority checks the rules for every change
	machine.NeedFile(t, etcdDir+"/etcd")
	h := startVolumeHosts(t, 3, "")
	replacements := []string{"/usr/local/bin", etcdDir, "etcdctl ", etcdDir + "/etcdctl ", "    volumes:", "    secrets: {TOKEN: token}\n    volumes:"}
	w := &etcdWriter{t: t}
	for i := 1; i <= 3; i++ {
		client := machine.Addr()
		w.members = append(w.members, client)
		replacements = append(replacements, fmt.Sprintf("10.0.0.%d:2379", i), client, fmt.Sprintf("10.0.0.%d:2380", i), machine.Addr())
	}
	guide, err := os.ReadFile("../../docs/guides/replicated.md")
	h.Must(err)
	block := func(first string) string {
		found := regexp.MustCompile("(?s)```\\w+\n(" + regexp.QuoteMeta(first) + ".*?)```").FindSubmatch(guide)
		if found == nil {
			t.Fatalf("no block of the guide begins with %q", first)
		}
		return strings.NewReplacer(replacements...).Replace(string(found[1]))
	}
	h.Write("store.yaml", block("name: store"))
	h.Run("printf first | supnode secrets put token\n"+block("supnode apply store.yaml"), "store is ready")
	stopWriting := w.start()
	defer stopWriting()

	w.outlasts("a deploy", func() {
		h.Run(`sed -i 's/^\( *\)ETCD_INITIAL_CLUSTER_STATE.*/&\n\1RELEASE: two/' store.yaml; supnode apply store.yaml`)
	})
	w.outlasts("a bad deploy", func() {
		h.Refuses("sed 's/--name=/--no-such-flag=/' store.yaml | supnode apply -", "reverted")
		h.Run("supnode apply store.yaml")
		h.Await("supnode wait store --timeout 1s")
	})
	w.outlasts("a rotated secret", func() { h.Run("printf second | supnode secrets put token --restart") })
	for _, name := range h.Names() {
		w.outlasts("a reboot of "+name, func() {
			h.Terminate(name)
			h.StartNodes(name)
			h.Await("supnode wait store --timeout 1s")
		})
	}

	n1 := h.Via("n1")
	w.outlasts("a lost host", func() {
		var m3 sup.ChildInfo
		h.Must(json.Unmarshal([]byte(n1.Run("supnode show store/m3 -o json 2> /dev/null")), &m3))
		h.Kill("n3")
		_ = syscall.Kill(m3.PID, syscall.SIGKILL) // it may have ended with its node
		h.Must(os.RemoveAll(h.Node("n3").Volumes()))
		n1.Await("supnode status || true", "rejoins empty")
		n1.Run("sed -i 's/RELEASE: two/RELEASE: three/' store.yaml; supnode apply store.yaml || test $? = 3", "stopping m1 too")
		n1.Run(block("supnode nodes release"))
	})
	w.outlasts("the return of an empty member", func() {
		h.Must(os.MkdirAll(h.Node("n3").Volumes(), 0o755))
		h.StartNodes("n3")
		endpoints := "export ETCDCTL_ENDPOINTS=" + w.members[0] + "\n"
		n1.Await(endpoints + block("etcdctl member add")) // etcd refuses the change for some seconds after the last one
		n1.Run("supnode wait store", "store is ready")    // the deploy has continued
	})
	stopWriting()
	w.checkKeys()

	n1.Run("echo sesame > password.txt\n" + block("etcdctl --endpoints"))
	n1.Run("supnode restart store/m1; supnode wait store", "store is ready")
	get := etcdDir + "/etcdctl --endpoints=" + w.members[0] + " get k000000000"
	n1.Refuses(get, "user name is empty")
	n1.Run("ETCDCTL_USER=root:sesame "+get, "k000000000")
}

// etcdWriter writes numbered keys, and checks that two members are always up.
type etcdWriter struct {
	t       *testing.T
	members []string // their client addresses
	written atomic.Int64
	step    atomic.Value // what the test is doing
}

func (w *etcdWriter) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	w.step.Store("the start")
	var tasks sync.WaitGroup
	tasks.Go(func() {
		for attempt := 0; poll.Sleep(ctx, 20*time.Millisecond); attempt++ {
			key := fmt.Appendf(nil, "k%09d", w.written.Load())
			if w.call(w.members[attempt%3], "put", map[string]any{"key": key, "value": key}, new(any)) == nil {
				w.written.Add(1)
			}
		}
	})
	tasks.Go(func() {
		for poll.Sleep(ctx, 20*time.Millisecond) {
			if down := w.closedMembers(); len(down) > 1 && len(w.closedMembers()) > 1 { // one look is not atomic
				w.t.Errorf("during %s, the members at %v were down together", w.step.Load(), down)
				return
			}
		}
	})
	return func() {
		cancel()
		tasks.Wait()
	}
}

func (w *etcdWriter) closedMembers() (closed []string) {
	for _, addr := range w.members {
		if conn, err := net.Dial("tcp", addr); err != nil {
			closed = append(closed, addr)
		} else {
			conn.Close()
		}
	}
	return closed
}

// outlasts runs a step, and requires that writes are acknowledged afterwards.
func (w *etcdWriter) outlasts(step string, do func()) {
	w.t.Helper()
	w.step.Store(step)
	do()
	before := w.written.Load()
	await.True(w.t, "writes after "+step, func() bool { return w.written.Load() > before+3 })
}

// checkKeys requires every member to have all acknowledged keys.
func (w *etcdWriter) checkKeys() {
	want := fmt.Sprint(w.written.Load())
	query := map[string]any{"key": []byte("k"), "range_end": fmt.Appendf(nil, "k%09d", w.written.Load()), "count_only": true}
	for _, addr := range w.members {
		var answer struct{ Count string }
		await.True(w.t, "an answer from "+addr, func() bool { return w.call(addr, "range", query, &answer) == nil })
		if answer.Count != want {
			w.t.Errorf("the member at %s has %s keys, want %s", addr, answer.Count, want)
		}
	}
	w.t.Logf("%s writes were acknowledged", want)
}

func (w *etcdWriter) call(addr, method string, request, answer any) error {
	body, _ := json.Marshal(request) // it holds only bytes and flags
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Post("http://"+addr+"/v3/kv/"+method, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", method, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}
