package bundles

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"
)

func TestPiecesCarryAnyLength(t *testing.T) {
	for _, size := range []int{0, 1, minPiece, 3 * minPiece, 1<<20 + 1} {
		archive := bytes.Repeat([]byte("x"), size)
		sender, receiver := net.Pipe()
		go func() {
			sendPieces(sender, bytes.NewReader(archive))
			sender.Close()
		}()
		if got, err := io.ReadAll(&pieceReader{conn: receiver}); !bytes.Equal(got, archive) {
			t.Errorf("received %d of %d bytes: %v", len(got), size, err)
		}
	}
}

func TestPiecesDoNotFillASlowLink(t *testing.T) {
	for _, bytesPerSecond := range []int{250e3, 2500e3, 125e6} {
		size, took := 0, time.Hour
		for range 20 {
			size = nextPiece(size, took)
			if took = time.Duration(size) * time.Second / time.Duration(bytesPerSecond); took > pieceTime {
				t.Errorf("at %d B/s, a piece takes %s", bytesPerSecond, took)
			}
		}
		if took < pieceTime/2 {
			t.Errorf("at %d B/s, pieces stay at %d bytes", bytesPerSecond, size)
		}
	}
}
