//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	sup "github.com/supnode/supnode/supervisor"
)

// oneSibling is a Network with the name db.
type oneSibling struct{ Network }

func (*oneSibling) Siblings(sup.Key, sup.Incarnation) ([]string, bool, <-chan struct{}) {
	return []string{"db"}, true, nil
}

func TestUnwritableHostsFileIsAProblemUntilARetrySucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures, web := new(health.Tasks), agent.Spawn{}
		web.Key = sup.Key{Supervisor: "shop", Child: "web"}
		r := &Runner{
			config: Config{Network: new(oneSibling), Failures: failures, Logger: hclog.NewNullLogger()},
			record: &runrecord.Record{Path: filepath.Join(t.TempDir(), "record")},
		}
		hosts := r.networkDir(web).Hosts()
		if err := os.MkdirAll(filepath.Dir(hosts), 0o700); err != nil {
			t.Fatal(err)
		}
		go r.followSiblings(t.Context(), web)
		time.Sleep(time.Minute)
		if got := failures.Problems(time.Now()); len(got) != 1 || got[0].Subject != "update the hosts file of shop/web" {
			t.Errorf("without the file, the problems are %+v", got)
		}
		if err := os.WriteFile(hosts, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * hostsRetry)
		if got := failures.Problems(time.Now()); len(got) != 0 {
			t.Errorf("with the file, the problems are %+v", got)
		}
	})
}
