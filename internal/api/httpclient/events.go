package httpclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// maxEvent limits the size of an event. A node failure event lists every affected child.
const maxEvent = 64 << 20

// Event is a lifecycle event in JSON, with its ID.
type Event struct {
	ID   uint64
	Data []byte
}

// Stream calls take for each event after since, failing over between addresses. It returns when all
// addresses have failed, take returns an error or ctx is done. It returns the ID to resume after,
// and an error that is never nil.
func (c *Client) Stream(ctx context.Context, since uint64, take func(Event) error) (uint64, error) {
	err := c.failover(ctx, retryStream, func(addr string) error {
		query := url.Values{"since": {strconv.FormatUint(since, 10)}}
		return c.listen(ctx, addr, "text/event-stream", Request{
			Method: http.MethodGet, Path: []string{"v1", "events"}, Query: query,
		}, func(in io.Reader) error {
			return readEvents(in, &since, take)
		})
	})
	return since, err
}

// readEvents reads server-sent events and advances since.
func readEvents(from io.Reader, since *uint64, take func(Event) error) error {
	in := bufio.NewScanner(from)
	in.Buffer(nil, maxEvent)
	var e Event
	for in.Scan() {
		name, value, _ := strings.Cut(in.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case in.Text() == "" && e.Data != nil:
			if err := take(e); err != nil {
				return callbackError{err}
			}
			*since, e = e.ID, Event{}
		case name == "id":
			id, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				return fmt.Errorf("invalid event ID %q", value)
			}
			e.ID = id
		case name == "data":
			e.Data = append(e.Data, value...)
		}
	}
	if err := in.Err(); err != nil {
		return err
	}
	return errors.New("event stream ended")
}
