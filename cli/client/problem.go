package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// Problem is an API error in application/problem+json format.
type Problem struct {
	Title  string  `json:"title"`
	Status int     `json:"status"`
	Detail string  `json:"detail"`
	Code   string  `json:"code"`
	Errors []Wrong `json:"errors"`

	Reasons map[string]string `json:"reasons"`
	Bound   uint64            `json:"bound"`

	// MayCommit reports that a write which failed with no_leader may still take effect.
	MayCommit bool `json:"may_commit"`
	// Body is the complete response, including fields that this type omits.
	Body []byte `json:"-"`
}

// Wrong describes an invalid field in a request.
type Wrong struct {
	Location string `json:"location"`
	Message  string `json:"message"`
}

func (p *Problem) Error() string {
	switch {
	case p.Detail == "":
		return p.Title
	case p.Code == "init_failed": // the title would only repeat the detail
		return p.Detail
	}
	return p.Title + ": " + p.Detail
}

// problemOf decodes an error response. Other bodies become a Problem without a code.
func problemOf(addr string, res *http.Response, body []byte) *Problem {
	p := &Problem{Body: body}
	if json.Unmarshal(body, p) == nil && p.Code != "" {
		return p
	}
	p = &Problem{Title: fmt.Sprintf("%s returned status %d", addr, res.StatusCode), Status: res.StatusCode, Detail: firstLine(body)}
	if strings.HasPrefix(res.Header.Get("Content-Type"), "text/html") {
		p.Detail = http.StatusText(res.StatusCode) + " (from a proxy or another web server)"
	}
	if to := res.Header.Get("Location"); to != "" {
		p.Detail = fmt.Sprintf("not a supnode address: it redirects to %s", to)
	}
	return p
}

// maxShown limits how much of an unrecognized response is quoted, in bytes.
const maxShown = 200

func firstLine(b []byte) string {
	for i, c := range b {
		if c == '\n' || i == maxShown {
			return string(b[:i])
		}
	}
	return string(b)
}
