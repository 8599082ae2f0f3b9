package daemon

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestLogLevelReloads(t *testing.T) {
	t.Parallel()
	looked := 0
	u := &reloader{manager: &service{log: hclog.NewNullLogger()}, file: filepath.Join(t.TempDir(), "n1.yaml"), log: hclog.New(&hclog.LoggerOptions{Level: hclog.Info, Output: io.Discard})}
	u.onReload(func() { looked++ })
	for _, c := range []struct {
		level string
		want  hclog.Level
	}{{"debug", hclog.Debug}, {"loud", hclog.Debug}, {"warn", hclog.Warn}} {
		text := "node: {name: n1, data_dir: data}\ncluster:\n  servers: [{name: n1, addr: 127.0.0.1:7101}]\nlog: {level: " + c.level + "}\n"
		if err := os.WriteFile(u.file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		u.reread()
		if got := u.log.GetLevel(); got != c.want {
			t.Errorf("%s: the level is %s", c.level, got)
		}
	}
	if looked != 3 {
		t.Errorf("the other files were reloaded %d times", looked)
	}
}
