package cli

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

func TestBackupSizeIsTheFileSize(t *testing.T) {
	t.Parallel()
	var snapshot, file bytes.Buffer
	if _, err := fsm.New().Capture().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	w, err := bundle.NewBackupWriter(&file, snapshot.Bytes())
	if err != nil || w.Close() != nil {
		t.Fatal("cannot write the backup:", err)
	}
	for _, data := range [][]byte{snapshot.Bytes(), file.Bytes()} {
		_, out, errs := run(t, "snapshot inspect - -o json", string(data))
		var b struct{ Size supervisor.Size }
		if err := json.Unmarshal([]byte(out), &b); err != nil || int(b.Size) != len(data) {
			t.Errorf("size %d, want %d; error %v %s", b.Size, len(data), err, errs)
		}
	}
}
