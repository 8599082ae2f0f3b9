package identity

import (
	"maps"
	"path/filepath"
	"testing"
)

func TestKnownHostsSurviveRestart(t *testing.T) {
	o := Options{Dir: filepath.Join(t.TempDir(), "data"), Name: "n1"}
	var want map[string]string
	for _, next := range []map[string]string{{"n2.test:7101": "127.0.0.2:7101"}, {"n3.test:7101": "[::1]:7101"}, nil} {
		id, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if got := id.KnownHosts(); !maps.Equal(got, want) {
			t.Errorf("the known hosts are %v, want %v", got, want)
		}
		if err := id.SetKnownHosts(next); err != nil {
			t.Error(err)
		}
		want = next
		id.Close()
	}
}
