package exec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/inplace"
	sup "github.com/supnode/supnode/supervisor"
)

// ServeChildSocket serves the HTTP API through which one incarnation of a command reads its own
// record and checkpoint (S60). It returns when the listener is closed.
func (s *Service) ServeChildSocket(listener net.Listener, k sup.Key, inc sup.Incarnation) {
	h := &socketHandler{cluster: s.cluster, key: k, inc: inc}
	h.seq.Store(s.restarts << 40) // above the checkpoints that the previous binary saved
	if socket, ok := listener.(inplace.Socket); ok {
		listener = s.childSockets.Add("", socket)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /checkpoint", h.get)
	mux.HandleFunc("PUT /checkpoint", h.put)
	mux.HandleFunc("DELETE /checkpoint", h.delete)
	mux.HandleFunc("GET /me", h.me)
	srv := http.Server{
		Handler: mux, MaxHeaderBytes: 8 << 10, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		ErrorLog: s.log.Named("exec").StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	s.childSockets.Watch(&srv)
	_ = srv.Serve(listener) // fails when the listener is closed
	_ = srv.Close()
}

// PauseChildSockets prepares for a restart in place. Open requests get time to finish.
func (s *Service) PauseChildSockets(ctx context.Context) (resume func()) {
	ctx, cancel := context.WithTimeout(ctx, inplace.Grace)
	defer cancel()
	return s.childSockets.Pause(ctx)
}

type socketHandler struct {
	cluster Cluster
	key     sup.Key
	inc     sup.Incarnation
	seq     atomic.Uint64 // of the last checkpoint
}

// me returns the child's record, as `children show` does.
func (h *socketHandler) me(w http.ResponseWriter, r *http.Request) {
	child, _, err := h.cluster.Child(r.Context(), h.key, "", false)
	if err == nil && child.Incarnation != h.inc.Token() {
		err = &sup.Problem{
			Code: sup.CodeStale, Supervisor: h.key.Supervisor, Child: h.key.Child,
			Detail: fmt.Sprintf("another incarnation of %s is running", h.key),
		}
	}
	if err != nil {
		h.writeError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(child)
}

func (h *socketHandler) get(w http.ResponseWriter, r *http.Request) {
	state, found, err := h.cluster.Checkpoint(r.Context(), h.key)
	switch {
	case err != nil:
		h.writeError(w, err)
	case !found:
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(state)
	}
}

func (h *socketHandler) put(w http.ResponseWriter, r *http.Request) {
	state, err := io.ReadAll(io.LimitReader(r.Body, fsm.MaxCheckpoint+1))
	if err != nil {
		return // the connection is broken
	}
	h.save(w, r, fsm.Checkpoint{State: state})
}

func (h *socketHandler) delete(w http.ResponseWriter, r *http.Request) {
	h.save(w, r, fsm.Checkpoint{Forget: true})
}

func (h *socketHandler) save(w http.ResponseWriter, r *http.Request, c fsm.Checkpoint) {
	c.Key, c.Inc, c.Seq = h.key, h.inc, h.seq.Add(1)
	if err := h.cluster.SaveCheckpoint(r.Context(), c); err != nil {
		h.writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// writeError sends a problem. A removed child gets the same status as a stale incarnation.
func (h *socketHandler) writeError(w http.ResponseWriter, err error) {
	p := &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	errors.As(err, &p)
	status := http.StatusServiceUnavailable
	switch p.Code {
	case sup.CodeStale, sup.CodeChildNotFound, sup.CodeSupervisorNotFound, sup.CodeQuotaExceeded, sup.CodeOlderNodes:
		status = http.StatusConflict
	case sup.CodePayloadTooLarge:
		status = http.StatusRequestEntityTooLarge
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(p)
}
