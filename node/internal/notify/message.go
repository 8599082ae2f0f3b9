package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/health"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	callTimeout         = 5 * time.Second
	maxLines, maxDetail = 8, 400
	// maxText is Discord's limit, the lowest of the receivers. It counts characters, of which there are no more than bytes.
	maxText = 2000
	// maxBody is below the 16 KiB of JSON that every version of ntfy accepts.
	maxBody = 15 << 10
)

// message is the body of a post. Slack and Mattermost show Text, and Discord and ntfy show Content, which lacks
// Slack's escapes.
type message struct {
	Text     string       `json:"text"`
	Content  string       `json:"content"`
	From     sup.NodeName `json:"from"`
	Cluster  string       `json:"cluster"`
	Problems []change     `json:"problems"`

	addr string // of From, because the nodes of different clusters often have the same names
}

var (
	// markup are the characters with which Slack writes links and mentions.
	markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	// mention matches the words with which Mattermost and Discord alert users, but not the digest of an image.
	mention = regexp.MustCompile(`(^|\W)@`)
)

// compose returns a message for as many of the changes as fit, or the test message if there are none.
func (s *Service) compose(changes []change) message {
	for limit := len(changes); ; limit /= 2 {
		m := s.emptyMessage()
		m.Problems = append([]change{}, health.Shorten(changes, limit, change.kind)...)
		for lines := maxLines; m.Text == "" || len(m.Text) > maxText; lines-- {
			m.Content = mention.ReplaceAllString(m.describe(lines), "$1@\u200b")
			m.Text = markup.Replace(m.Content)
		}
		if body, _ := json.Marshal(m); len(body) <= maxBody || limit <= 1 { // plain data always encodes
			return m
		}
	}
}

// emptyMessage returns a message that says only where it comes from.
func (s *Service) emptyMessage() message {
	known := s.host.View.Load()
	m := message{From: s.host.Peers.Name, Cluster: known.Cluster}
	for _, server := range known.Servers.Content {
		if server.Name == m.From {
			m.addr = server.Addr
		}
	}
	return m
}

// describe returns the text for at most limit of the message's problems.
func (m message) describe(limit int) string {
	lines := []string{fmt.Sprintf("supnode on %s reports:", m.From)}
	shown := health.Shorten(m.Problems, limit, change.kind)
	for _, c := range shown {
		lines = append(lines, c.describe())
	}
	if len(m.Problems) == 0 {
		lines = append(lines, "This is a test. Problems will be posted here.")
	} else if more := len(m.Problems) - len(shown); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; run `supnode status`", more))
	}
	origin := "cluster " + m.Cluster // last, because the preview on a phone has room for only a few lines
	if m.addr != "" {
		origin += " at " + m.addr
	}
	return strings.Join(append(lines, origin), "\n")
}

// describe returns the line for a change. That of a resolved problem has only its title, because the detail has a
// remedy that is no longer needed.
func (c change) describe() string {
	if c.Status == resolved {
		return fmt.Sprintf("%s: %.*s", resolved, maxDetail, health.Title(c.problem()))
	}
	line := fmt.Sprintf("%s: %.*s", c.Severity, maxDetail, c.problem())
	if c.Others > 0 {
		line += fmt.Sprintf(" (and %d more of this kind)", c.Others)
	}
	return line
}

// setNtfyTemplate makes ntfy show the text instead of the JSON, unless the URL has a template or a message of its
// own. ntfy can have any address, and other receivers ignore these headers.
func setNtfyTemplate(req *http.Request) {
	if !slices.ContainsFunc([]string{"x-template", "template", "tpl", "x-message", "message", "m"}, req.URL.Query().Has) {
		req.Header.Set("X-Template", "yes")
		req.Header.Set("X-Message", "{{.content}}")
	}
}

// newClient returns a client that follows no redirects, because those turn a POST into a GET.
func newClient() *http.Client {
	return &http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       callTimeout,
	}
}

func (s *Service) post(ctx context.Context, target string, m message) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return s.call(ctx, http.MethodPost, target, body)
}

// call makes one request. Viewers can read its error, so that has neither the URL nor the response.
func (s *Service) call(ctx context.Context, method, target string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
		setNtfyTemplate(req)
	}
	resp, err := s.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("the server answered %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	return nil
}
