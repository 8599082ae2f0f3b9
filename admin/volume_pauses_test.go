package admin

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// importer reads an archive. Like a real node, it reports a failure as that of its connection to the volume's node.
type importer struct{ *memory }

func (importer) ImportVolume(_ context.Context, _ sup.Key, _ sup.NodeName, archive io.Reader) (sup.VolumeInfo, bool, error) {
	if _, err := io.Copy(io.Discard, archive); err != nil {
		return sup.VolumeInfo{}, false, &sup.Problem{Code: sup.CodeNodeUnreachable, Detail: "the connection failed"}
	}
	return sup.VolumeInfo{Copy: "imported"}, false, nil
}

func TestImportWaitsForASlowPipe(t *testing.T) {
	t.Parallel()
	for pause, want := range map[time.Duration]string{
		backend.MaxArchivePause - time.Minute: "imported",
		backend.MaxArchivePause + time.Minute: "its source sent nothing for 1h",
	} {
		synctest.Test(t, func(t *testing.T) {
			handler, err := newHandler(importer{newMemory(t)}, Options{Insecure: true})
			if err != nil {
				t.Fatal(err)
			}
			archive, source := io.Pipe()
			go func() {
				io.WriteString(source, "the beginning")
				time.Sleep(pause)
				source.Close()
			}()
			defer time.Sleep(pause)
			server := httptest.NewTestServer(t, handler)
			request, err := http.NewRequest(http.MethodPost, "http://localhost/v1/volumes/shop/data/import?node=n1", archive)
			if err != nil {
				t.Fatal(err)
			}
			response, err := server.Client().Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if got, _ := io.ReadAll(response.Body); !strings.Contains(string(got), want) {
				t.Errorf("after a pause of %s, the import answered %s, want %q", pause, got, want)
			}
		})
	}
}
