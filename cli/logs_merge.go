package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/supervisor"
)

const (
	maxFollowed    = 64       // replicas whose logs are followed together
	maxPartialLine = 64 << 10 // bytes of an unfinished line that are held back
	rescanEvery    = 2 * time.Second
)

// printLogs prints the log of a child or, if no child has that ID, of a replica set.
func (c *command) printLogs(ctx context.Context, cl *client.Client, q client.LogQuery) error {
	var replicas []supervisor.ChildInfo
	stale := map[string][]string{"consistency": {"stale"}} // logs must stay readable without a leader
	if isNotThere(cl.Get(ctx, &struct{}{}, stale, childPath(q.Supervisor, q.Child)...)) {
		replicas, _ = c.replicas(ctx, q.Supervisor, q.Child)
	}
	if len(replicas) == 0 {
		return c.printLog(ctx, cl, q, c.printRecord)
	}
	m := &logMerger{command: c, client: cl, query: q}
	if q.Follow {
		return m.follow(ctx, replicas)
	}
	var errs []error
	for _, ch := range replicas {
		errs = append(errs, m.print(ctx, ch.ID))
	}
	return errors.Join(errs...)
}

// logMerger prints whole lines from several replicas, each prefixed with its replica's ID.
type logMerger struct {
	*command
	client *client.Client
	query  client.LogQuery
	mu     sync.Mutex // serializes output
}

// follow follows all replicas, including those added later, until the set is gone.
func (m *logMerger) follow(ctx context.Context, replicas []supervisor.ChildInfo) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	streams, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var following sync.Map
	for len(replicas) > 0 && streams.Err() == nil {
		if len(replicas) > maxFollowed {
			return fmt.Errorf("cannot follow %d replicas; the limit is %d", len(replicas), maxFollowed)
		}
		for _, ch := range replicas {
			if _, known := following.LoadOrStore(ch.ID, true); !known {
				wg.Go(func() {
					defer following.Delete(ch.ID)
					if err := m.print(streams, ch.ID); err != nil && !isNotThere(err) {
						cancel(err)
					}
				})
			}
		}
		wait(streams, rescanEvery)
		if now, err := m.replicas(streams, m.query.Supervisor, m.query.Child); err == nil || !client.Passing(err) {
			replicas = now
		}
	}
	if ctx.Err() != nil {
		return nil // interrupted
	}
	return context.Cause(streams)
}

func (m *logMerger) print(ctx context.Context, id supervisor.ChildID) error {
	var partial []byte
	emit := func(rec client.LogRecord) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.output == "json" {
			return json.NewEncoder(m.Out).Encode(struct {
				Child supervisor.ChildID `json:"child"`
				client.LogRecord
			}{id, rec})
		}
		text := append(partial, rec.Data...)
		partial, rec.Data = nil, nil
		for line := range bytes.Lines(text) {
			if line, complete := bytes.CutSuffix(line, []byte("\n")); complete || len(line) >= maxPartialLine {
				rec.Data = fmt.Appendf(rec.Data, "%s | %s\n", id, line)
			} else {
				partial = line
			}
		}
		rec.Note = when(rec.Note != "", string(id)+": "+rec.Note)
		return m.printRecord(rec)
	}
	q := m.query
	q.Child = string(id)
	err := m.printLog(ctx, m.client, q, emit)
	if len(partial) > 0 {
		err = errors.Join(err, emit(client.LogRecord{Data: []byte("\n")}))
	}
	return err
}
