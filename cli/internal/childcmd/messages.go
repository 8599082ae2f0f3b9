package childcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// maxMessage is the size in bytes of the largest message value that a node accepts.
const maxMessage = 1 << 20

// addressee identifies an actor by supervisor and ID, or by global name.
type addressee struct {
	words []string
	path  func(words []string) []string
}

var (
	aChild = addressee{[]string{"SUP", "CHILD"}, func(words []string) []string { return session.ChildPath(words[0], words[1]) }}
	aName  = addressee{[]string{"NAME"}, func(words []string) []string { return []string{"v1", "names", words[0]} }}
)

func (to addressee) usage(verb string) string {
	return verb + " " + strings.Join(to.words, " ") + " TYPE [VALUE]"
}

func (c *command) call(to addressee) *cobra.Command {
	var timeout string
	cmd := &cobra.Command{
		Use: to.usage("call"), Short: "Call an actor and print its reply", Args: to.takesMessage,
		Long: "Call an actor and print its reply. VALUE is JSON (default null; - reads stdin). The call\n" +
			"waits for the actor to start and is delivered at most once.",
		RunE: func(cmd *cobra.Command, args []string) error {
			body := map[string]any{}
			if timeout != "" {
				body["timeout"] = timeout
			}
			request, err := c.message(cmd, to, "call", args, body)
			if err != nil {
				return err
			}
			return c.Show(cmd.Context(), request, session.Decoded(func(answer struct{ Reply json.RawMessage }) error {
				return session.WriteIndented(c.Out, answer.Reply)
			}))
		},
	}
	cmd.Flags().StringVar(&timeout, "timeout", "", "how long to wait for the actor to start and reply (default 5s)")
	return cmd
}

func (c *command) cast(to addressee) *cobra.Command {
	return &cobra.Command{
		Use: to.usage("cast"), Short: "Send a one-way message to an actor", Args: to.takesMessage,
		Long: "Send a one-way message to an actor and return once it is queued. VALUE is JSON (default\n" +
			"null; - reads stdin).",
		RunE: func(cmd *cobra.Command, args []string) error {
			request, err := c.message(cmd, to, "cast", args, map[string]any{})
			if err != nil {
				return err
			}
			n := len(to.words)
			args[n-1] = describe.ChildName(supervisor.ChildID(args[n-1]))
			return c.Show(cmd.Context(), request, c.LinePrinter("%s is queued for %s", args[n], strings.Join(args[:n], "/")))
		},
	}
}

// takesMessage checks the arguments of call and cast.
func (to addressee) takesMessage(cmd *cobra.Command, args []string) error {
	all := append(slices.Clone(to.words), "TYPE")
	if len(args) == len(all)+1 {
		args = args[:len(all)]
	}
	return session.Takes(all...)(cmd, args)
}

// message builds the request that sends a message.
func (c *command) message(cmd *cobra.Command, to addressee, kind string, args []string, body map[string]any) (httpclient.Request, error) {
	request := httpclient.Request{Method: http.MethodPost, Path: append(to.path(args), kind), Light: true}
	if cmd.Flags().Changed(keyFlag) { // this route creates a missing key
		request.Path = []string{"v1", "supervisors", args[0], kind}
		request.Query = url.Values{"key": {cmd.Flag(keyFlag).Value.String()}}
	}
	args = args[len(to.words):]
	body["type"] = args[0]
	if len(args) > 1 {
		value := []byte(args[1])
		if args[1] == "-" {
			var err error
			if value, err = c.ReadFile("-", maxMessage); err != nil {
				return request, session.Usagef("read the value: %w", err)
			}
			if len(value) > maxMessage {
				return request, session.Usagef("the value exceeds %d bytes", maxMessage)
			}
		}
		if value = bytes.TrimSpace(value); len(value) > 0 {
			if !json.Valid(value) {
				return request, session.Usagef("the value is not valid JSON: %s", shortened(value))
			}
			body["value"] = json.RawMessage(value)
		}
	}
	var err error
	request.Body, err = json.Marshal(body)
	return request, err
}

// shortened truncates an invalid value for display, and hints at the usual mistake: missing
// quotes.
func shortened(value []byte) string {
	const most = 60
	text := string(value[:min(len(value), most)])
	if len(value) > most {
		return text + "…"
	}
	return fmt.Sprintf("%s (quote a string as '\"%s\"')", text, text)
}
