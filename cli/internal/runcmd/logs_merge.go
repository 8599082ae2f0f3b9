package runcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

const (
	maxFollowed    = 64       // commands whose logs are followed together
	maxPartialLine = 64 << 10 // bytes of an unfinished line that are held back
	rescanEvery    = 2 * time.Second
)

// printLogs prints the log of a command, or the logs of a replica set or tree. An empty q.Child
// selects the whole supervisor.
func (c *command) printLogs(ctx context.Context, cl *httpclient.Client, q httpclient.LogQuery) error {
	if q.Access {
		return c.printLog(ctx, cl, q, c.printRecord)
	}
	if q.Child != "" {
		var ch supervisor.ChildInfo
		err := cl.Get(ctx, &ch, url.Values{"consistency": {"stale"}}, session.ChildPath(q.Supervisor, q.Child)...)
		if ch.Type == supervisor.TypeSupervisor {
			q.Supervisor, q.Child = q.Supervisor+"/"+q.Child, ""
		} else if needsSearch(q, err) {
			return c.printFoundLogs(ctx, cl, q, err)
		} else if !isGone(err) {
			return c.printLog(ctx, cl, q, c.printRecord)
		}
	}
	m := &logMerger{command: c, client: cl, query: q}
	commands, err := m.commands(ctx, q.Supervisor, false)
	if (err == nil || isGone(err)) && len(commands) == 0 { // logs matter most after the supervisor has failed
		m.query.Follow = false
		commands, _ = m.commands(ctx, q.Supervisor, true) // only the current ones can fail
	}
	switch {
	case needsSearch(q, err):
		return c.printFoundLogs(ctx, cl, q, err)
	case len(commands) == 0 && q.Child != "":
		return c.printLog(ctx, cl, q, c.printRecord)
	case err != nil && (len(commands) == 0 || !isGone(err)):
		return err
	case len(commands) == 0:
		return fmt.Errorf("%s has no commands, and only commands have logs", q.Supervisor)
	case m.query.Follow:
		return m.follow(ctx, commands)
	}
	return m.printAll(ctx, commands)
}

// needsSearch reports whether no server knows the children, so that only their files can show which logs exist.
func needsSearch(q httpclient.LogQuery, err error) bool {
	return !q.Follow && session.FailedWith(err, supervisor.CodeNoLeader)
}

// memberSuffix matches what follows the path of a child in those of its replicas, per-node members and descendants.
var memberSuffix = regexp.MustCompile(`^(\.\d+|@.+)?(/|$)`)

// printFoundLogs prints the selected logs that the reachable nodes have. It returns noLeader if there are none.
func (c *command) printFoundLogs(ctx context.Context, cl *httpclient.Client, q httpclient.LogQuery, noLeader error) error {
	var list struct{ Commands []supervisor.Name }
	err := cl.Get(httpclient.WithoutOutageReads(ctx), &list, nil, "v1", "supervisors", q.Supervisor, "logs")
	if session.UnlessOlder(err) != nil {
		return err
	}
	named := q.Supervisor + "/" + q.Child
	var commands []supervisor.Key
	for _, path := range list.Commands {
		rest, hasName := strings.CutPrefix(string(path), named)
		if q.Child == "" || hasName && memberSuffix.MatchString(rest) {
			k, _ := path.Parent()
			commands = append(commands, k)
		}
	}
	switch {
	case len(commands) > 0 && !slices.Contains(list.Commands, supervisor.Name(named)):
		return (&logMerger{command: c, client: cl, query: q}).printAll(ctx, commands)
	case q.Child != "":
		return c.printLog(ctx, cl, q, c.printRecord)
	}
	return noLeader
}

func (m *logMerger) printAll(ctx context.Context, commands []supervisor.Key) error {
	var errs []error
	for _, k := range commands {
		if err := m.print(ctx, k); !isGone(err) { // it may not have run yet
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// isGone reports whether a child or its supervisor does not exist, as after a failed start.
func isGone(err error) bool {
	return session.FailedWith(err, supervisor.CodeChildNotFound, supervisor.CodeSupervisorNotFound)
}

// logMerger prints whole lines from several commands, each prefixed with the command's path below
// the supervisor.
type logMerger struct {
	*command
	client *httpclient.Client
	query  httpclient.LogQuery
	mu     sync.Mutex // serializes output
}

// commands lists the selected commands in the tree of sup: the current or the ended ones.
func (m *logMerger) commands(ctx context.Context, sup string, ended bool) (keys []supervisor.Key, err error) {
	var children []supervisor.ChildInfo
	if ended {
		children = lookup.FormerChildren(ctx, m.Session, sup)
	} else {
		children, err = session.Fetch(ctx, m.command.Session, session.With((*api.Client).Children, supervisor.Name(sup)))
	}
	seen := map[supervisor.ChildID]bool{} // an ID can have ended more than once
	for _, ch := range children {
		named := string(ch.ReplicaOf) == m.query.Child || ch.Type == supervisor.TypeSupervisor && string(ch.ID) == m.query.Child
		switch {
		case seen[ch.ID], sup == m.query.Supervisor && m.query.Child != "" && !named:
		case ch.Type == supervisor.TypeSupervisor:
			nested, err := m.commands(ctx, sup+"/"+string(ch.ID), ended)
			if err != nil && !session.FailedWith(err, supervisor.CodeSupervisorNotFound) { // not started yet
				return nil, err
			}
			keys = append(keys, nested...)
		case ch.Behavior == supervisor.ExecBehavior:
			keys = append(keys, supervisor.Key{Supervisor: supervisor.Name(sup), Child: ch.ID})
		}
		seen[ch.ID] = true
	}
	return keys, err
}

// follow follows all commands, including those added later, until none is left.
func (m *logMerger) follow(ctx context.Context, commands []supervisor.Key) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	streams, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var following sync.Map
	for len(commands) > 0 && streams.Err() == nil {
		if len(commands) > maxFollowed {
			return fmt.Errorf("cannot follow %d logs; the limit is %d", len(commands), maxFollowed)
		}
		for _, k := range commands {
			if _, known := following.LoadOrStore(k, true); !known {
				wg.Go(func() {
					defer following.Delete(k)
					if err := m.print(streams, k); err != nil && !session.IsChildNotFound(err) {
						cancel(err)
					}
				})
			}
		}
		poll.Sleep(streams, rescanEvery)
		if now, err := m.commands(streams, m.query.Supervisor, false); err == nil || !httpclient.Passing(err) {
			commands = now
		}
	}
	if ctx.Err() != nil {
		return nil // interrupted
	}
	return context.Cause(streams)
}

func (m *logMerger) print(ctx context.Context, k supervisor.Key) error {
	id := strings.TrimPrefix(k.String(), m.query.Supervisor+"/")
	var partial []byte
	emit := func(rec httpclient.LogRecord) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.JSON() {
			return json.NewEncoder(m.Out).Encode(struct {
				Child string `json:"child"`
				httpclient.LogRecord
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
		rec.Note = describe.When(rec.Note != "", id+": "+rec.Note)
		return m.printRecord(rec)
	}
	q := m.query
	q.Supervisor, q.Child = string(k.Supervisor), string(k.Child)
	err := m.printLog(ctx, m.client, q, emit)
	if len(partial) > 0 {
		err = errors.Join(err, emit(httpclient.LogRecord{Data: []byte("\n")}))
	}
	return err
}
