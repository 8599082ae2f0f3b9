package volumes

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodCopy asks a node to act on a copy for an administrator: copyRequest → the ticket of a tunnel, if
// there is an archive. It travels in HTTP's chunked encoding, and the node then sends a transferResult.
const methodCopy = "volume.copy"

const (
	// idleTimeout ends a transfer that makes no progress. It must allow for syncing a large file.
	idleTimeout = 10 * time.Minute
	// chunkSize keeps the encoding's overhead low; its reader refuses many tiny chunks.
	chunkSize = 64 << 10
	// maxResult bounds an encoded transferResult.
	maxResult = 64 << 10
)

type copyRequest struct {
	Volume   fsm.Volume `cbor:"1,keyasint"`
	Export   bool       `cbor:"2,keyasint,omitempty"`
	Import   bool       `cbor:"3,keyasint,omitempty"`
	Override override   `cbor:"4,keyasint"`
	// Restore turns an import into the exchange of restore.go.
	Restore *Layout `cbor:"5,keyasint,omitempty" since:"7"`
	// Room makes the request fail unless the node has the space for these downloads.
	Room []Download `cbor:"6,keyasint,omitempty" since:"7,optional"`
}

type transferResult struct {
	Failure  string `json:"failure,omitempty"`
	Copy     string `json:"copy,omitempty"` // the copy that an import has staged
	Disowned bool   `json:"disowned,omitempty"`
	Mismatch string `json:"mismatch,omitempty"` // how a restored copy differs from the volume's layout
}

// link is a tunnel on which every read and write has a deadline.
type link struct {
	conn   net.Conn
	in     *bufio.Reader
	idle   time.Duration
	broken bool // a write has failed

	interrupted atomic.Bool
}

func newLink(conn net.Conn) *link {
	l := &link{conn: conn, idle: idleTimeout}
	l.in = bufio.NewReaderSize(l, chunkSize)
	return l
}

func (l *link) Read(p []byte) (int, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(l.idle))
	if l.interrupted.Load() {
		return 0, context.Canceled
	}
	return l.conn.Read(p)
}

// interrupt fails the current read and all later ones. Writes still work.
func (l *link) interrupt() {
	l.interrupted.Store(true)
	_ = l.conn.SetReadDeadline(time.Now())
}

func (l *link) Write(p []byte) (int, error) {
	_ = l.conn.SetWriteDeadline(time.Now().Add(l.idle))
	n, err := l.conn.Write(p)
	l.broken = l.broken || err != nil
	return n, err
}

// send sends what write writes. The stream is ended even if write fails, so that a result can follow.
func (l *link) send(write func(io.Writer) error) error {
	chunks := httputil.NewChunkedWriter(l)
	w := bufio.NewWriterSize(chunks, chunkSize)
	err := write(w)
	if err == nil {
		err = w.Flush()
	}
	return errors.Join(err, chunks.Close())
}

func (l *link) sendResult(r transferResult, err error) {
	if err != nil {
		r.Failure = fsm.KeptText(err.Error())
	}
	_ = json.NewEncoder(l).Encode(r) // the receiver fails without it
}

func (l *link) readResult(from sup.NodeName) (r transferResult, err error) {
	if err := json.NewDecoder(io.LimitReader(l.in, maxResult)).Decode(&r); err != nil {
		return r, unreachable(from, err)
	} else if r.Failure != "" {
		return r, conflict("node %s: %s; nothing was changed", from, r.Failure)
	}
	return r, nil
}

func unreachable(n sup.NodeName, err error) error {
	if p := (*sup.Problem)(nil); errors.As(err, &p) {
		return p
	}
	return &sup.Problem{
		Code: sup.CodeNodeUnreachable, Node: n,
		Detail: fmt.Sprintf("the connection to node %s failed: %s", n, peers.Describe(err)),
	}
}

func (s *Service) serveCopy(from sup.NodeName, q copyRequest) (ticket string, err error) {
	dir, err := s.store.follow(q.Volume, q.Override)
	if q.Export && err == nil {
		dir, err = s.store.locate(q.Volume)
	}
	if err == nil {
		err = s.store.checkRoom(q.Room)
	}
	if err != nil || !q.Export && !q.Import {
		return "", err
	}
	return s.issueTicket(from, func(conn net.Conn) {
		defer conn.Close()
		l := newLink(conn)
		if q.Restore == nil { // the other node waits for a client, and must be the first to give up
			l.idle = 2 * backend.MaxArchivePause
		}
		if q.Export {
			l.sendResult(transferResult{}, l.send(func(w io.Writer) error { return pack(dir, w) }))
			return
		}
		if q.Restore != nil {
			s.store.receiveRestore(l, q.Volume.Key, dir, *q.Restore)
			return
		}
		var r transferResult
		var err error
		archive := httputil.NewChunkedReader(l.in)
		r.Copy, _, err = s.store.stage(q.Volume, func(dir string) (err error) {
			s.store.imports.Store(dir, true)
			defer s.store.imports.Delete(dir)
			r.Disowned, err = unpack(archive, dir)
			return err
		})
		l.sendResult(r, err)
		_, _ = io.Copy(io.Discard, archive) // closing with unread input could lose the result
	})
}

// issueTicket lets a node open a tunnel, which is paced at this end.
func (s *Service) issueTicket(to sup.NodeName, serve func(net.Conn)) (string, error) {
	return s.host.IssueTicket(to, func(conn net.Conn) { serve(s.host.Busy.Conn(conn)) })
}

// callHolder sends a request to a node, and opens a paced tunnel if there is one.
func (s *Service) callHolder(ctx context.Context, n sup.NodeName, method string, q any) (net.Conn, error) {
	addr, err := s.host.NodeAddr(ctx, n)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*s.peers.CallTimeout())
	defer cancel()
	var ticket string
	var conn net.Conn
	if err = s.peers.Port.Call(ctx, addr, n, method, q, &ticket); err == nil && ticket != "" {
		conn, err = s.peers.Port.DialTunnel(ctx, addr, n, ticket)
	}
	if err != nil {
		return nil, unreachable(n, err)
	}
	if conn == nil {
		return nil, nil
	}
	return s.host.Busy.Conn(conn), nil
}

// download writes the archive of a volume's bound copy, without its end marker.
func (s *Service) download(ctx context.Context, v fsm.Volume, w io.Writer) error {
	conn, err := s.callHolder(ctx, v.Node, methodCopy, copyRequest{Volume: v, Export: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	l := newLink(conn)
	if _, err := io.Copy(w, httputil.NewChunkedReader(l.in)); err != nil {
		return unreachable(v.Node, err)
	}
	_, err = l.readResult(v.Node)
	return err
}

// upload has a node stage the archive that write writes.
func (s *Service) upload(ctx context.Context, v fsm.Volume, to sup.NodeName, write func(io.Writer) error) (transferResult, error) {
	conn, err := s.callHolder(ctx, to, methodCopy, copyRequest{Volume: v, Import: true})
	if err != nil {
		return transferResult{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	result, err := newLink(conn).sendArchive(to, write)
	if err != nil {
		return result, err
	}
	return result, checkID(result.Copy)
}

// sendArchive sends what write writes to a node, and returns the node's answer.
func (l *link) sendArchive(to sup.NodeName, write func(io.Writer) error) (transferResult, error) {
	conn := l.conn
	var result transferResult
	var refusal error
	answered := make(chan struct{})
	go func() { // the node may refuse the archive long before its end
		defer close(answered)
		l.in = bufio.NewReader(conn) // the result is not due while the archive is sent
		if result, refusal = l.readResult(to); refusal != nil {
			conn.Close()
		}
	}()
	sent := l.send(write)
	_ = conn.SetReadDeadline(time.Now().Add(idleTimeout))
	<-answered
	if sent != nil && (refusal == nil || !l.broken) { // the source has failed
		return result, unreachable(to, sent)
	}
	return result, refusal
}
