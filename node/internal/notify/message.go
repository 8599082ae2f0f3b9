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
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	callTimeout = 5 * time.Second
	// Slack splits a text of more than 4,000 characters.
	maxLines, maxDetail = 8, 300
)

// message is the body of a post. Slack and Mattermost show Text and ignore the rest.
type message struct {
	Text     string       `json:"text"`
	From     sup.NodeName `json:"from"`
	Problems []change     `json:"problems"`
}

var (
	// markup are the characters with which Slack writes links and mentions.
	markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	// mention matches the words with which Mattermost alerts users, but not the digest of an image.
	mention = regexp.MustCompile(`(^|\W)@`)
)

// compose returns the message for some changes, or the test message if there are none.
func (s *Service) compose(changes []change) message {
	m := message{From: s.host.Peers.Name, Problems: append([]change{}, changes...)}
	lines := []string{fmt.Sprintf("supnode on %s reports:", m.From)}
	for _, c := range changes[:min(len(changes), maxLines)] {
		line := c.Severity + ": "
		if c.Status == resolved {
			line = "resolved: "
		}
		if c.Node != "" {
			line += string(c.Node) + ": "
		}
		line += fmt.Sprintf("%.*s", maxDetail, strings.Join(strings.Fields(c.Detail), " "))
		if c.Others > 0 {
			line += fmt.Sprintf(" (and %d more of this kind)", c.Others)
		}
		lines = append(lines, line)
	}
	if len(changes) == 0 {
		lines = append(lines, "This is a test. Problems will be posted here.")
	} else if more := len(changes) - maxLines; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; run `supnode status`", more))
	}
	m.Text = mention.ReplaceAllString(markup.Replace(strings.Join(lines, "\n")), "$1@\u200b")
	return m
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
