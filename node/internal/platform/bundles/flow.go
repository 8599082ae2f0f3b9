package bundles

import (
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/supnode/supnode/internal/bundle"
)

// TCP alone would fill the queue of a slow link and delay Raft and lease renewals behind it. The
// receiver of an archive therefore requests one piece at a time, as a four-byte length, and sizes
// the pieces so that each occupies the link only briefly.
const (
	minPiece, maxPiece = 16 << 10, 8 << 20
	pieceTime          = 100 * time.Millisecond // in addition to the round trip
)

// pieceReader receives an archive from sendPieces.
type pieceReader struct {
	conn      net.Conn
	roundTrip time.Duration

	size, left int // of the current piece
	requested  time.Time
}

func (r *pieceReader) Read(p []byte) (int, error) {
	if err := r.conn.SetDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	if r.left == 0 {
		r.size = nextPiece(r.size, time.Since(r.requested)-r.roundTrip)
		r.left, r.requested = r.size, time.Now()
		if err := binary.Write(r.conn, binary.BigEndian, uint32(r.size)); err != nil {
			return 0, err
		}
	}
	n, err := r.conn.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}

// nextPiece returns the size of a piece, given the size and duration of the previous one.
func nextPiece(size int, took time.Duration) int {
	switch {
	case took > pieceTime:
		size /= 2
	case took < pieceTime/2:
		size *= 2
	}
	return min(max(size, minPiece), maxPiece)
}

// sendPieces answers requests until the archive ends or the connection fails.
func sendPieces(conn net.Conn, archive io.Reader) {
	for {
		var size uint32
		if conn.SetDeadline(time.Now().Add(idleTimeout)) != nil || binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		extend := func(int) error { return conn.SetDeadline(time.Now().Add(idleTimeout)) }
		if _, err := io.CopyN(conn, bundle.Metered(archive, extend), int64(size)); err != nil {
			return
		}
	}
}
