package childlog

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/supnode/supnode/node/internal/guardian"
)

// lastLines returns r without all but the last n lines that exist now. It counts them in an
// equivalent reader that does not follow, so that it needs no buffer.
func lastLines(ctx context.Context, n int, counted, r Reader) (Reader, error) {
	if n < 0 || n >= guardian.MaxLogLines {
		return r, nil
	}
	lines, unterminated := 0, 0
	for {
		p, err := counted.Next(ctx)
		if errors.Is(err, io.EOF) {
			return &skipper{r, lines + unterminated - n}, nil
		}
		if err != nil {
			return nil, err
		}
		if len(p.Data) > 0 {
			lines, unterminated = lines+bytes.Count(p.Data, []byte("\n")), 0
			if p.Data[len(p.Data)-1] != '\n' {
				unterminated = 1
			}
		}
	}
}

// skipper drops the first lines of a Reader.
type skipper struct {
	Reader
	lines int
}

// Next implements Reader.
func (s *skipper) Next(ctx context.Context) (Piece, error) {
	p, err := s.Reader.Next(ctx)
	for s.lines > 0 && len(p.Data) > 0 {
		var whole bool
		if _, p.Data, whole = bytes.Cut(p.Data, []byte("\n")); whole {
			s.lines--
		}
	}
	return p, err
}
