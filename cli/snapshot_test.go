package cli

import (
	"bytes"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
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
		if b, err := inspectBackup(bytes.NewReader(data)); err != nil || int(b.Size) != len(data) {
			t.Errorf("size %d, want %d; error %v", b.Size, len(data), err)
		}
	}
}
