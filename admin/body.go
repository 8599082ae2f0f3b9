package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/httpserver"
	sup "github.com/supnode/supnode/supervisor"
)

// unreadTimeout is the shorter limit for operations that take no body.
const unreadTimeout = 2 * time.Second

// readBody buffers the body so that handlers never wait for the client. It then clears the read
// deadline, which would otherwise cancel the request later.
func readBody(w http.ResponseWriter, r *http.Request, held *reservation) ([]byte, *sup.Problem) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	tooLarge := &sup.Problem{Code: sup.CodePayloadTooLarge, Bound: httpclient.MaxBody,
		Detail: fmt.Sprintf("the body exceeds %d bytes", httpclient.MaxBody)}
	size := int(r.ContentLength)
	switch {
	case r.ContentLength > httpclient.MaxBody:
		return nil, tooLarge
	case size < 0: // unknown length
		size = httpclient.MaxBody
	}
	if p := held.take(bodyWeight * size); p != nil {
		return nil, p
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, httpclient.MaxBody+1))
	switch {
	case err != nil:
		w.Header().Set("Connection", "close") // do not wait for the rest
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, invalidAt("body", "the body did not arrive within %s", httpserver.BodyTimeout)
		}
		return nil, invalidAt("body", "the body could not be read: %s", err)
	case len(body) > httpclient.MaxBody:
		return nil, tooLarge
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	body = bytes.TrimPrefix(body, []byte("\ufeff")) // some editors write a byte order mark
	r.Body = io.NopCloser(bytes.NewReader(body))
	if len(body) == 0 {
		return nil, nil
	}
	switch kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); {
	case kind == "application/json" || strings.HasSuffix(kind, "+json"):
	case kind == "" || kind == "application/x-www-form-urlencoded": // curl -d's default
		r.Header.Set("Content-Type", "application/json")
	default:
		return nil, invalidAt("Content-Type", "%s is not supported; use application/json", kind)
	}
	return body, nil
}

// strictJSON is huma's body format. The gate has already validated the body.
var strictJSON = huma.Format{
	Marshal: huma.DefaultJSONFormat.Marshal,
	Unmarshal: func(data []byte, v any) error {
		if err := json.Unmarshal(data, v); err != nil {
			return explain(data, v, err)
		}
		return nil
	},
}

// parse decodes JSON and rejects duplicate keys. Errors include the line and column.
func parse(data []byte) (v any, err error) {
	if err := json.Unmarshal(data, &v); err != nil {
		return nil, explain(data, &v, err)
	}
	if !utf8.Valid(data) {
		return nil, errors.New("invalid UTF-8")
	}
	if bytes.Count(data, []byte(":")) == countKeys(v) { // a repeated key would add a colon
		return v, nil
	}
	return v, noDuplicates(data)
}

func countKeys(v any) (n int) {
	switch v := v.(type) {
	case map[string]any:
		for _, member := range v {
			n += 1 + countKeys(member)
		}
	case []any:
		for _, element := range v {
			n += countKeys(element)
		}
	}
	return n
}

// explain adds the location to a JSON error.
func explain(data []byte, v any, err error) error {
	var syntax *json.SyntaxError
	var wrong *json.UnmarshalTypeError
	_, generic := v.(*any)
	switch {
	case errors.As(err, &syntax):
	case generic && errors.As(err, &wrong):
		return fmt.Errorf("the %s is too large", wrong.Value)
	default:
		if m := findTypeError(data, reflect.TypeOf(v), "", 0); m != nil {
			return m
		}
		return err
	}
	before := data[:max(0, min(int(syntax.Offset)-1, len(data)))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("invalid JSON: line %d, column %d: %s", line, column, syntax)
}

// noDuplicates rejects an object with a duplicate key.
func noDuplicates(data []byte) error {
	at, err := duplicate(json.NewDecoder(bytes.NewReader(data)))
	if at == nil {
		return err
	}
	slices.Reverse(at)
	return fmt.Errorf("duplicate field %s", strings.TrimPrefix(strings.Join(at, ""), "."))
}

// duplicate reads a value and returns the path of a duplicate key, innermost step first. Building
// the path only while unwinding keeps the cost linear in the nesting depth.
func duplicate(d *json.Decoder) (at []string, err error) {
	t, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch t {
	case json.Delim('{'):
		seen := map[string]bool{}
		for d.More() {
			k, err := d.Token()
			if err != nil {
				return nil, err
			}
			key := k.(string)
			if seen[key] {
				return []string{"." + key}, nil
			}
			seen[key] = true
			switch at, err := duplicate(d); {
			case err != nil:
				return nil, err
			case at != nil:
				return append(at, "."+key), nil
			}
		}
		_, err = d.Token()
	case json.Delim('['):
		for i := 0; d.More(); i++ {
			switch at, err := duplicate(d); {
			case err != nil:
				return nil, err
			case at != nil:
				return append(at, fmt.Sprintf("[%d]", i)), nil
			}
		}
		_, err = d.Token()
	}
	return nil, err
}
