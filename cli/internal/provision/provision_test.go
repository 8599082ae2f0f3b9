package provision

import (
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/rpc"
)

// initIn plans and writes the hosts of a command line.
func initIn(dir, line string, asServers bool) (*Plan, error) {
	var hosts []Host
	for arg := range strings.FieldsSeq(line) {
		h, err := ParseHost(arg)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, h)
	}
	p, err := NewPlan(dir, hosts, asServers)
	if err != nil {
		return nil, err
	}
	return p, p.Write(rand.Text, func(token string) string { return "- {role: admin, token: " + token + "}\n" })
}

func mustInit(t *testing.T, dir, line string, asServers bool) {
	t.Helper()
	if _, err := initIn(dir, line, asServers); err != nil {
		t.Fatal(err)
	}
}

func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			text, _ := os.ReadFile(filepath.Join(dir, name))
			files[name] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// copied loads the config of a host from a copy of its directory.
func copied(t *testing.T, dir, name string) *config.Config {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(filepath.Join(dir, name))); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(filepath.Join(to, ConfigFile))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestAddedHostInheritsContainers(t *testing.T) {
	for images, want := range map[string]bool{`"**"`: true, `"docker.io/library/*"`: false, "": false} {
		dir := t.TempDir()
		mustInit(t, dir, "n1=10.0.0.1", false)
		config := nodeConfig(Node{Host: Host{Name: "n1", Address: "10.0.0.1", Port: defaultPort}}, nil, sharedSettings{containers: images != ""})
		if err := os.WriteFile(filepath.Join(dir, "n1", ConfigFile), []byte(strings.Replace(string(config), `"**"`, images, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
		mustInit(t, dir, "n2=10.0.0.2", false)
		if got := (&Plan{Dir: dir}).RunsContainers("n2"); got != want {
			t.Errorf("n1 allows the images [%s], and n2 runs containers: %v", images, got)
		}
	}
}

func TestHostDirectoriesAreComplete(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	mustInit(t, dir, "n1=10.0.0.1,N1.example.com. 010=[fd00::2]:7200 null=db.example.com a1=fd00::4", false)
	for name, addrs := range map[string][]string{"n1": {"10.0.0.1", "n1.example.com"}, "010": {"fd00::2"}, "null": {"db.example.com"}, "a1": {"fd00::4"}} {
		cfg := copied(t, dir, name)
		n := cfg.Node
		if string(n.Name) != name || len(n.Servers) != 3 || n.Servers[1].Addr != "[fd00::2]:7200" || n.Exec.Uploads == "" ||
			len(cfg.Admin.Tokens) != 1 || (n.Secrets.KeyFile == "") != (name == "a1") {
			t.Errorf("%s: %+v", name, cfg)
		}
		if _, err := rpc.ReadCertificates(rpc.TLSFiles(*n.RPC.TLS), n.Name); err != nil {
			t.Error(err)
		}
		pair, err := tls.LoadX509KeyPair(cfg.Admin.TLS.Cert, cfg.Admin.TLS.Key)
		if err != nil {
			t.Fatal(err)
		}
		for _, addr := range addrs {
			if err := pair.Leaf.VerifyHostname(addr); err != nil {
				t.Error(err)
			}
		}
	}
	files := contents(t, dir)
	for name, text := range files {
		if strings.Contains(name, "/") && text == files[rpc.CAKeyFile] || strings.HasSuffix(name, "/"+TokenFile) || name == "a1/"+secretsFile {
			t.Errorf("%s must not go to that host", name)
		}
		info, _ := os.Stat(filepath.Join(dir, name))
		if (strings.Contains(name, "key") || strings.Contains(name, "token")) && info.Mode() != 0o600 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
	}
	ca, err := rpc.LoadCA(dir)
	if err == nil {
		_, _, err = ca.Renew("n1")
	}
	if err != nil || contents(t, dir)["n1/n1.pem"] == files["n1/n1.pem"] {
		t.Errorf("a renewal does not reach the host's directory: %v", err)
	}
}

func TestGitIgnoresKeysInAnExistingDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("dist"), 0o644); err != nil {
		t.Fatal(err)
	}
	mustInit(t, dir, "n1=10.0.0.1", false)
	files := contents(t, dir)
	patterns := strings.Split(files[".gitignore"], "\n")
	for name, private := range map[string]bool{
		"dist": true, "ca-key.pem": true, "n1/n1-key.pem": true, "admin.token": true, "n1/tokens.yaml": true, "n1/secrets.key": true, "shop.yaml": false,
	} {
		ignored := slices.ContainsFunc(patterns, func(p string) bool { ok, _ := filepath.Match(p, filepath.Base(name)); return ok })
		if _, written := files[name]; ignored != private || private && name != "dist" && !written {
			t.Errorf("%s: ignored is %t, written is %t", name, ignored, written)
		}
	}
}

func TestNumberOfServers(t *testing.T) {
	var hosts []Host
	for i, want := range []int{1, 1, 3, 3, 5, 5, 5} {
		h, _ := ParseHost(fmt.Sprintf("n%d=10.0.0.%[1]d", i+1))
		hosts = append(hosts, h)
		if p, err := NewPlan(t.TempDir(), hosts, false); err != nil || len(p.servers) != want {
			t.Errorf("%d hosts: %+v, %v", len(hosts), p, err)
		}
	}
}

func TestAddingHostsChangesNoFile(t *testing.T) {
	dir := t.TempDir()
	mustInit(t, dir, "n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", false)
	if err := os.RemoveAll(filepath.Join(dir, "n3")); err != nil { // as after it was copied
		t.Fatal(err)
	}
	before := contents(t, dir)
	mustInit(t, dir, "n1=10.0.0.1 a1=10.0.0.4", false)
	mustInit(t, dir, "n4=10.0.0.5", true)
	after := contents(t, dir)
	for name, text := range before {
		if after[name] != text {
			t.Errorf("%s changed", name)
		}
	}
	if n := copied(t, dir, "a1").Node; !slices.Equal(n.Servers, copied(t, dir, "n1").Node.Servers) || n.Secrets.KeyFile != "" {
		t.Errorf("the agent has %+v", n)
	}
	for _, shared := range []string{secretsFile, tokensFile, rpc.CAFile} {
		if after["n4/"+shared] != before["n1/"+shared] {
			t.Errorf("the new server has another %s", shared)
		}
	}
	refused := func(line, want string) {
		t.Helper()
		if _, err := initIn(dir, line, true); err == nil || !strings.Contains(err.Error(), want) || exists(filepath.Join(dir, "n9")) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
	refused("n9=10.0.0.9 n1=10.0.0.8", "already has the address 10.0.0.1:7101")
	refused("n3=10.0.0.8", "already has the address 10.0.0.3:7101")
	refused("n9=10.0.0.4", "same address")
	refused("n1=10.0.0.1,n1.example.com", "not valid for n1.example.com")
	for _, name := range []string{secretsFile, tokensFile, rpc.CAKeyFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		refused("n9=10.0.0.9", name)
	}
}

func TestBadHostsWriteNothing(t *testing.T) {
	for line, want := range map[string]string{
		"n1":                           "not NAME=ADDRESS",
		"10.0.0.1":                     "not NAME=ADDRESS",
		"n1=":                          "not NAME=ADDRESS",
		"=10.0.0.1":                    "not a node name",
		"../n1=10.0.0.1":               "not a node name",
		"ca=10.0.0.1":                  "reserved",
		"ca-key=10.0.0.1":              "reserved",
		"n1=https://10.0.0.1":          "without a scheme",
		"n1=root@10.0.0.1":             "without a user",
		"n1=10.0.0.1,n2=10.0.0.2":      "with spaces",
		"n1=10.0.0.256":                "neither",
		"n1=10.0.0.01":                 "neither",
		"n1=10.0.0.1/24":               "neither",
		"n1=10.0.0.1,":                 "neither",
		"n1=-oProxyCommand":            "neither",
		"n1=:7101":                     "neither",
		"n1=0.0.0.0":                   "cannot connect",
		"n1=[::]:7101":                 "cannot connect",
		"n1=10.0.0.1:0":                "port must be",
		"n1=10.0.0.1:65000":            "port must be",
		"n1=10.0.0.1:http":             "port must be",
		"n1=10.0.0.1 n1=10.0.0.2":      "twice",
		"n1=10.0.0.1 n2=10.0.0.1:72":   "same address",
		"n1=10.0.0.1 n2=127.0.0.1":     "cannot reach each other",
		"n1=127.0.0.1 n2=localhost":    "same port",
		"a=127.0.0.1 b=127.0.0.1:8101": "same port",
		"n1=n2 n2=10.0.0.2":            "impersonate",
	} {
		dir := filepath.Join(t.TempDir(), "cluster")
		if _, err := initIn(dir, line, false); err == nil || !strings.Contains(err.Error(), want) || exists(dir) {
			t.Errorf("%s: got %v, want %q and no directory", line, err, want)
		}
	}
}

func TestNodeHasRun(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, ConfigFile)
	missing := NodeHasRun(file)
	if err := os.WriteFile(file, []byte("node: {name: n1, data_dir: data}"), 0o600); err != nil {
		t.Fatal(err)
	}
	installed := NodeHasRun(file)
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	if started := NodeHasRun(file); missing || installed || !started {
		t.Errorf("without a file: %t, before the first start: %t, after it: %t", missing, installed, started)
	}
}

// Whatever ParseHost accepts must be safe in a config file and a shell command.
func FuzzParseHost(f *testing.F) {
	f.Add("n1=[fd00::1]:7101,a.example.com")
	f.Fuzz(func(t *testing.T, arg string) {
		h, err := ParseHost(arg)
		if err != nil {
			return
		}
		again, err := ParseHost(string(h.Name) + "=" + h.NodeAddr())
		if err != nil || again.NodeAddr() != h.NodeAddr() || strings.Trim(h.Public(), "abcdefghijklmnopqrstuvwxyz0123456789._-:") != "" {
			t.Errorf("%+v became %+v, %v", h, again, err)
		}
	})
}
