package contexts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestSelect(t *testing.T) {
	saved := File{Current: "prod", Contexts: map[string]Context{
		"prod":  {Addrs: []string{"https://p1:8101", "https://p2:8101"}, CA: "prod-ca", Token: "prod-token"},
		"stage": {Addrs: []string{"http://s1:8101"}, Token: "stage-token"},
	}}
	addr := func(a string) []string { return []string{a} }
	for _, test := range []struct {
		name       string
		flags, env Settings
		want       string // addresses|token|CA|CA file
	}{
		{"the current context", Settings{}, Settings{}, "[https://p1:8101 https://p2:8101]|prod-token|prod-ca|"},
		{"a context from the environment", Settings{}, Settings{Context: "stage"}, "[http://s1:8101]|stage-token||"},
		{"the built-in context", Settings{Context: Local}, Settings{}, "[http://127.0.0.1:8101]|||"},
		{"--context ignores the environment", Settings{Context: "stage"}, Settings{Context: "prod", Addrs: addr("e:1"), Token: "e", CAFile: "e"}, "[http://s1:8101]|stage-token||"},
		{"another address gets no credentials", Settings{Addrs: addr("x:1")}, Settings{}, "[x:1]|||"},
		{"nor from the environment's context", Settings{}, Settings{Addrs: addr("x:1"), Context: "stage"}, "[x:1]|||"},
		{"nor does a list with another address", Settings{Addrs: addr("https://p1:8101,https://x:1")}, Settings{}, "[https://p1:8101,https://x:1]|||"},
		{"nor the same host without TLS", Settings{Addrs: addr("http://p1:8101")}, Settings{}, "[http://p1:8101]|||"},
		{"one of the context's addresses does", Settings{Addrs: addr("p2:8101")}, Settings{}, "[p2:8101]|prod-token|prod-ca|"},
		{"and so does any with --context", Settings{Context: "prod", Addrs: addr("x:1")}, Settings{}, "[x:1]|prod-token|prod-ca|"},
		{"the environment overrides credentials", Settings{}, Settings{Token: "e", CAFile: "e.pem"}, "[https://p1:8101 https://p2:8101]|e|prod-ca|e.pem"},
		{"flags override the environment", Settings{Addrs: addr("f:1"), Token: "f", CAFile: "f.pem"}, Settings{Addrs: addr("e:1"), Token: "e", CAFile: "e.pem"}, "[f:1]|f||f.pem"},
	} {
		c, err := Select(test.flags, test.env, func() (File, error) { return saved, nil })
		if got := fmt.Sprintf("%v|%s|%s|%s", c.Addrs, c.Token, c.CA, c.CAFile); err != nil || got != test.want {
			t.Errorf("%s: got %s, %v; want %s", test.name, got, err, test.want)
		}
	}
	if _, err := Select(Settings{}, Settings{Context: "prd"}, func() (File, error) { return saved, nil }); err == nil {
		t.Error("an unknown context selected a cluster")
	}
	invalid := func() (File, error) { return File{}, errors.New("invalid") }
	if _, err := Select(Settings{}, Settings{}, invalid); err == nil {
		t.Error("an invalid file selected a cluster")
	}
	if _, err := Select(Settings{}, Settings{Addrs: addr("x:1")}, invalid); err != nil {
		t.Errorf("an invalid file affects an explicit address: %v", err)
	}
	if _, err := Select(Settings{Context: Local, Addrs: addr("x:1")}, Settings{}, invalid); err != nil {
		t.Errorf("an invalid file affects the built-in context, which supnode dev uses: %v", err)
	}
}

func TestConcurrentUpdatesAreAllSavedPrivately(t *testing.T) {
	t.Setenv(DirEnv, filepath.Join(t.TempDir(), "new"))
	var updates sync.WaitGroup
	for i := range 8 {
		updates.Go(func() {
			err := Update(func(f *File) error {
				f.Contexts[fmt.Sprint(i)] = Context{Addrs: []string{"http://a:1"}, CA: "line 1\nline 2\n", Token: "010"}
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	updates.Wait()
	f, err := Load()
	if err != nil || len(f.Contexts) != 8 || f.Contexts["7"].CA != "line 1\nline 2\n" || f.Contexts["7"].Token != "010" {
		t.Errorf("loaded %+v, %v", f, err)
	}
	path, _ := Path()
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
}

func TestInvalidFileIsNeitherShownNorReplaced(t *testing.T) {
	t.Setenv(DirEnv, t.TempDir())
	path, _ := Path()
	const text = "contexts: {prod: {tokn: hunter2}}\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	err := Update(func(*File) error { return nil })
	if err == nil || !strings.Contains(err.Error(), path+":1:") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error is %v", err)
	}
	if after, _ := os.ReadFile(path); string(after) != text {
		t.Errorf("the file became %q", after)
	}
}
