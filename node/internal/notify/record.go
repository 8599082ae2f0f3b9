package notify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// recordName holds the problems whose beginning was posted and whose end was not, so that the next leader, or this
// one after a restart, can continue. It is written only after a message, and is deleted once it is empty. It is a
// secret because every release that has notifications can store one.
const recordName = secret.NotifyPosted

// postedProblem is an entry of the record. It omits the detail, which may change at every check.
type postedProblem struct {
	subject
	Since time.Time `json:"since"`
}

func readRecord(server service.Server) (x *fsm.Secret) {
	server.View(func(state *fsm.State) { x = state.Secret(recordName) })
	return x
}

// loadRecord takes over the posted problems if another leader has written the record.
func (w *watcher) loadRecord(server service.Server) {
	var value []byte
	var err error
	if x := readRecord(server); x != nil {
		value, err = w.decrypt(x)
	}
	if err != nil || bytes.Equal(value, w.record) { // a missing key is the problem secrets_key
		return
	}
	w.record = value
	var posted []postedProblem
	_ = json.Unmarshal(value, &posted) // without a record, the current problems are posted again
	w.tracker.keepOnly(w.isOwn)
	for _, p := range posted {
		c := change{Status: firing, subject: p.subject, Since: p.Since}
		c.Detail = health.Title(c.problem())
		w.tracker.add(&tracked{change: c, posted: firing, lastSeen: time.Now(), quiet: takeoverQuiet})
	}
}

// saveRecord writes the record if it has changed. If that fails, the next check retries.
func (w *watcher) saveRecord(ctx context.Context, server service.Server) {
	if value := w.encodeRecord(); !bytes.Equal(value, w.record) && w.writeRecord(ctx, server, value) {
		w.record = value
	}
}

// deleteRecord removes what remains after the targets were removed. server is nil on an agent.
func (w *watcher) deleteRecord(ctx context.Context, server service.Server) {
	if server != nil && server.IsLeader() && readRecord(server) != nil {
		w.writeRecord(ctx, server, nil)
	}
}

func (w *watcher) writeRecord(ctx context.Context, server service.Server, value []byte) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := storeSecret(ctx, server, recordName, value, "", "")
	if err != nil {
		w.host.Log.Debug("cannot record the posted problems", "error", err)
	}
	return err == nil
}

// encodeRecord returns as many posted problems as fit into a secret, or nil if there are none.
func (w *watcher) encodeRecord() []byte {
	var posted []postedProblem
	for k, x := range w.tracker.problems {
		if x.posted == firing && !w.isOwn(k) {
			posted = append(posted, postedProblem{k, x.Since})
		}
	}
	slices.SortFunc(posted, func(a, b postedProblem) int { // the critical ones first
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Kind, b.Kind),
			cmp.Compare(a.Supervisor, b.Supervisor), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name))
	})
	for ; len(posted) > 0; posted = posted[:len(posted)*3/4] {
		if value, _ := json.Marshal(posted); len(value) <= sup.MaxSecret { // plain data always encodes
			return value
		}
	}
	return nil
}
