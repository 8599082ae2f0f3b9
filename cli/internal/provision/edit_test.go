package provision

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
)

func TestEditsKeepTheRestOfTheFile(t *testing.T) {
	edits := []edit{{"cluster", "servers", "- a\n"}}
	for text, want := range map[string]string{
		"log: {}":                                         "log: {}\n\ncluster:\n  servers:\n    - a\n",
		"cluster:\n    x: 1 # mine\n\nlog: {}\n":          "cluster:\n    x: 1 # mine\n    servers:\n      - a\n\nlog: {}\n",
		"cluster:\n  servers:\n  - b # old\n\n  x: 1\n":   "cluster:\n  # old\n  servers:\n    - a\n\n  x: 1\n",
		"cluster:\r\n  servers: [b,\r\n   c]\r\nx: 1\r\n": "cluster:\r\n  servers:\n    - a\nx: 1\r\n",
		"cluster: {servers: [b]}\n":                       "",
		"cluster: &c\n  servers: [b]\nother: *c\n":        "",
	} {
		if got, err := applyEdits(text, edits); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzApplyEdits(f *testing.F) {
	f.Add("rpc:\n  advertise: a # b\n")
	f.Fuzz(func(t *testing.T, text string) {
		edited, err := applyEdits(text, []edit{{"rpc", "advertise", "new"}})
		if err == nil && !strings.Contains(edited, "advertise: new\n") {
			t.Errorf("got %q", edited)
		}
	})
}

// testdata/COMMIT.yaml is the config file that a release wrote for the agent n2, without its link to the manual.
// The other files of their directories have kept their format.
func TestReleasedAgentIsMovedAndPromoted(t *testing.T) {
	releases := []string{
		"f01589df", "8828d402", "b492c68d", "bef91411", "91a0e387", "8812b010", "9d4ec0b4", "de3abf0d", "61909fc5", "24a5fdc1",
	}
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			dir := t.TempDir()
			mustInit(t, dir, "n1=10.0.0.1 n2=10.0.0.2,n2.example.com", false)
			config, err := os.ReadFile("testdata/" + release + ".yaml")
			expect.NoError(t, err)
			expect.NoError(t, os.WriteFile(filepath.Join(dir, "n2", ConfigFile), config, 0o644))
			p, err := Open(dir)
			expect.NoError(t, err)
			running := situation(t, 1, 1, "n2=10.0.0.9:7200 n3=10.0.0.3")
			running.Hosts[0].Files = p.readCopy("n2")
			running.Hosts[0].CAFile = []byte(p.CA())
			s, err := p.Situation(running.Hosts)
			expect.NoError(t, err)
			s.Members, s.AsServers, s.Now = running.Members, true, time.Now()

			d, err := Decide(s)
			expect.NoError(t, err)
			expect.NoError(t, p.Adopt(d))
			expect.NoError(t, p.Write(nil, nil))
			uploads, err := p.Uploads(d.Changes[0])
			expect.NoError(t, err)
			expect.NoError(t, p.UpdateCopy(d.Changes[0]))

			files := p.readCopy("n2")
			if len(uploads) != 4 || string(uploads[ConfigFile]) != files.Config {
				t.Errorf("%d uploads, with the config file\n%s", len(uploads), uploads[ConfigFile])
			}
			if got := files.addresses(); !slices.Equal(got, []string{"n2", "n2.example.com", "10.0.0.9", "127.0.0.1"}) {
				t.Errorf("the certificate is for %v", got)
			}
			cfg := copied(t, dir, "n2")
			if n := cfg.Node; n.RPC.Advertise != "10.0.0.9:7200" || cfg.Admin.Listen != "0.0.0.0:8200" || len(n.Servers) != 3 || n.Secrets.KeyFile == "" {
				t.Errorf("the config file is\n%s", files.Config)
			}
		})
	}
}
