package view

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
)

// File is the name of the saved view in the data directory. It holds a SHA-256 checksum, followed by CBOR.
const File = "view"

const (
	// servicesPause is the least time between two saves for the services alone, which a rollout changes often.
	// It does not apply to the guards of routes, without which a restarted server would admit too many.
	servicesPause = time.Second
	// saveRetry is the pause after a failed save.
	saveRetry = 10 * time.Second
	// closeTimeout bounds the last save, so that a hung disk does not block the shutdown.
	closeTimeout = 5 * time.Second
)

// Open loads the view of a data directory. cluster is the directory's cluster ID, or "" if it has never joined.
func Open(dir, cluster string, log hclog.Logger) (*Holder, error) {
	removeUnfinished(dir)
	saved, err := Read(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	v := View{Cluster: cluster}
	switch {
	case cluster == "":
		// The empty file distinguishes this directory from that of an earlier release after a crash.
		saved = v
		if err := write(dir, &saved); err != nil {
			return nil, fmt.Errorf("save the view of the cluster: %w", err)
		}
	case err != nil && !missing:
		log.Error("cannot read the saved view of the cluster; no token works until a leader is reached", "error", err)
	default:
		if saved.Cluster == cluster {
			v = saved
		}
		if err := v.mergeTokenFile(dir, missing); err != nil {
			log.Error("cannot read the copy of the stored tokens; no token works until a leader is reached", "error", err)
		}
	}
	h := New(v)
	h.dir, h.log = dir, log
	h.saved.Store(&saved)
	return h, nil
}

// removeUnfinished deletes the temporary files of saves that a crash has interrupted. They may hold keys.
func removeUnfinished(dir string) {
	entries, _ := os.ReadDir(dir) // Read reports an unreadable directory
	for _, e := range entries {
		random, ok := strings.CutPrefix(e.Name(), "."+File+"-")
		if ok && strings.Trim(random, "0123456789") == "" {
			os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Read returns the view that is saved in a data directory.
func Read(dir string) (View, error) {
	path := filepath.Join(dir, File)
	data, err := os.ReadFile(path)
	if err != nil {
		return View{}, err
	}
	n := min(len(data), sha256.Size)
	if sum := sha256.Sum256(data[n:]); !bytes.Equal(sum[:], data[:n]) {
		return View{}, fmt.Errorf("%s has a wrong checksum", path)
	}
	var v View
	if err := cbor.Unmarshal(data[n:], &v); err != nil { // unlike rpc.Decode, it skips the fields of later releases
		return View{}, fmt.Errorf("decode %s: %w", path, err)
	}
	return v, nil
}

func write(dir string, v *View) error {
	data, err := rpc.Encode(v)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(data)
	return durable.WriteFile(filepath.Join(dir, File), append(sum[:], data...))
}

// Saved returns the view that is on disk.
func (h *Holder) Saved() *View { return h.saved.Load() }

// Persist saves each change of content until ctx is done, and then once more. It begins when the data
// directory has recorded its cluster (see SetCluster), because Open would discard the view otherwise.
func (h *Holder) Persist(ctx context.Context) {
	done := make(chan struct{})
	go func() { // ends with its last write, which a hung disk can delay
		defer close(done)
		h.saveChanges(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(closeTimeout):
	}
}

func (h *Holder) saveChanges(ctx context.Context) {
	var err error // a failed save is repeated even if its change was undone, so that its warning ends
	isUnsaved := func(now *Snapshot) bool {
		return err != nil || now.recorded && !sameContent(now.toSave(), h.Saved())
	}
	isUrgent := func(now *Snapshot) bool {
		v := now.toSave()
		services := v.Services.Content
		v.Services = h.Saved().Services
		return !sameContent(v, h.Saved()) || !sameGuards(&services, &v.Services.Content)
	}
	for last := false; !last && h.Await(ctx, isUnsaved); {
		last = ctx.Err() != nil
		err = h.save(h.Load().toSave())
		health.Report(ctx, "save the view of the cluster", err)
		if err != nil {
			h.log.Error("cannot save the view of the cluster", "error", err)
			poll.Sleep(ctx, saveRetry)
		}
		pause, cancel := context.WithTimeout(ctx, servicesPause)
		h.Await(pause, isUrgent)
		cancel()
	}
}

// toSave returns a copy of the sections that belong on disk.
func (s *Snapshot) toSave() *View {
	v := s.View
	if s.agent {
		v.Services.forget()
	}
	return &v
}

func (h *Holder) save(v *View) error {
	if err := v.writeTokenFile(h.dir); err != nil {
		return err
	}
	if err := write(h.dir, v); err != nil {
		return err
	}
	h.saved.Store(v)
	return nil
}
