package runcmd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/manifest/selectorkind"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// childFlags holds the flags that describe a child, mostly derived from the spec's struct tags.
type childFlags struct {
	spec, exec                fields
	selector, pin, entrypoint string
	interactive               bool // of a job
}

// describeChild adds the child flags, except for the fields in but.
func describeChild(cmd *cobra.Command, but ...string) *childFlags {
	f := &childFlags{spec: fields{}, exec: fields{}}
	cmd.Flags().SetNormalizeFunc(shortScheduleFlags)
	f.spec.flags(cmd, reflect.TypeFor[supervisor.ChildSpec](),
		append(but, "args", "count", "per_node", "one_off", "selector", "supervisor", "-", "")...)
	f.exec.flags(cmd, reflect.TypeFor[supervisor.ExecArgs](), "command", "args", "attach", "terminal", "replaces", "mounts_only", "account_of")
	cmd.Flags().StringVar(&f.selector, "selector", "",
		strings.Join(selectorkind.Simple, ", ")+", or JSON: {\"custom\": NAME} (default: the supervisor's)")
	cmd.Flags().StringVar(&f.entrypoint, "entrypoint", "", "with --image, the program that replaces the image's entrypoint")
	cmd.Flags().StringVar(&f.pin, "node", "", "pin the child to this node")
	return f
}

func (c *command) startChild() *cobra.Command {
	var f *childFlags
	var wait, list string
	cmd := &cobra.Command{
		Use:   "start SUP (FILE | --id ID [flags] -- COMMAND [ARG…] | --args JSON)",
		Short: "Add a child to a supervisor and start it",
		Example: "  supnode children start pool --id w1 -- /bin/sh -c 'exec sleep 1000'\n" +
			"  supnode children start pool w1.yaml\n" +
			"  supnode children start jobs --args '[\"queue-7\", 3]'    # jobs is simple_one_for_one",
		Args: func(cmd *cobra.Command, args []string) error {
			return session.Takes("SUP")(cmd, args[:min(len(args), 1)])
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			if wait != "" {
				query.Set("wait", wait)
			}
			request := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors", args[0], "children"}, Query: query}
			if cmd.Flags().Changed("args") {
				body, err := argsAlone(cmd, args, list)
				if err != nil {
					return err
				}
				request.Body = body
				return rollout.Show(cmd.Context(), c.Session, args[0], request, c.PrintChild)
			}
			dash := cmd.ArgsLenAtDash()
			if dash < 0 && len(args) == 2 && f.spec["id"] == nil {
				return c.startChildFromFile(cmd, args[0], request, args[1])
			}
			usesEntrypoint := len(args) == 1 && f.exec["image"] != nil
			if !usesEntrypoint && (dash != 1 || len(args) < 2) || f.spec["id"] == nil {
				return session.Usagef(
					"specify --id ID -- COMMAND [ARG…], or a FILE with a child spec, or --args for a simple_one_for_one supervisor")
			}
			if err := f.checkTimeout(cmd); err != nil {
				return err
			}
			c.warnRelativePaths(f, args[min(2, len(args)):])
			body, err := f.body(args[1:])
			if err != nil {
				return err
			}
			if request.Body, err = upload.Spec(cmd.Context(), c.Session, body, "."); err != nil {
				return err
			}
			c.warnAboutChild(request.Body)
			return rollout.Show(cmd.Context(), c.Session, args[0], request, c.PrintChild)
		},
	}
	f = describeChild(cmd)
	session.AddChoiceFlag(cmd, &wait, "wait", "",
		"return when the child has started (default) or when the request is committed: started or committed",
		"started", "committed")
	cmd.Flags().StringVar(&list, "args", "", "JSON array appended to the args of a simple_one_for_one template ([] for none)")
	c.AddClientFlags(cmd)
	return cmd
}

// startChildFromFile sends request with the child spec in a file.
func (c *command) startChildFromFile(cmd *cobra.Command, sup string, request httpclient.Request, path string) error {
	self := c.StatManifest(path)
	name, src, err := c.ReadManifest(path)
	if err != nil {
		return err
	}
	file, err := yamlfile.Parse(name, src)
	if err != nil {
		return err
	}
	for _, flag := range describing(cmd) {
		fmt.Fprintf(c.Err, "warning: --%s has no effect, as %s describes the child\n", flag, path)
	}
	if request.Body, err = upload.Spec(cmd.Context(), c.Session, file.JSON(), filepath.Dir(name), self...); err != nil {
		return err
	}
	c.warnAboutChild(request.Body)
	err = rollout.Show(cmd.Context(), c.Session, sup, request, c.PrintChild)
	return session.LocateErrors(err, func(fields []supervisor.FieldError) yamlfile.Errors { return file.Locate("", fields) })
}

// warnAboutChild prints the warnings of a child spec. The cluster reports any errors in it.
func (c *command) warnAboutChild(body []byte) {
	var spec supervisor.ChildSpec
	if json.Unmarshal(body, &spec) != nil {
		return
	}
	for _, w := range spec.WithDefaults().Warnings() {
		fmt.Fprintln(c.Err, "warning:", w)
	}
}

// describing returns the child spec flags that were set.
func describing(cmd *cobra.Command) (names []string) {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if _, field := flag.Value.(*fieldFlag); field || flag.Name == "selector" || flag.Name == "node" || flag.Name == "entrypoint" {
			names = append(names, flag.Name)
		}
	})
	return names
}

// argsAlone builds the request body for a simple_one_for_one child.
func argsAlone(cmd *cobra.Command, args []string, text string) ([]byte, error) {
	if names := describing(cmd); names != nil {
		return nil, session.Usagef("--args cannot be combined with --%s: a simple_one_for_one child is created from the template", names[0])
	}
	if len(args) != 1 {
		return nil, session.Usagef("with --args, the supervisor must be the only argument")
	}
	var list []json.RawMessage
	if err := json.Unmarshal([]byte(text), &list); err != nil || list == nil {
		return nil, session.Usagef("--args %s: expected a JSON array, such as '[\"queue-7\", 3]'", text)
	}
	return json.Marshal(map[string]any{"args": list})
}

// absoluteCommand resolves a path like ./app, since the command starts in another directory.
func absoluteCommand(command string) string {
	if strings.HasPrefix(command, "./") || strings.HasPrefix(command, "../") {
		if path, err := filepath.Abs(command); err == nil {
			return path
		}
	}
	return command
}

// warnRelativePaths warns about relative file arguments that the command will not find.
func (c *command) warnRelativePaths(f *childFlags, args []string) {
	here, err := os.Getwd()
	if err != nil || f.exec["dir"] != nil || f.exec["bundle"] != nil || f.exec["image"] != nil {
		return
	}
	for _, word := range args {
		if info, err := os.Stat(word); err == nil && info.Mode().IsRegular() && !filepath.IsAbs(word) {
			fmt.Fprintf(c.Err, "warning: %s is in the current directory, but the command starts in /; consider --dir %s\n", word, here)
			return
		}
	}
}

// body is the child spec that the flags describe.
func (f *childFlags) body(command []string) ([]byte, error) {
	if f.pin != "" && f.selector != "" {
		return nil, session.Usagef("--node cannot be combined with --selector")
	}
	switch {
	case f.exec["image"] != nil:
		if f.exec["args"] = command; f.entrypoint != "" {
			f.exec["command"] = f.entrypoint
		}
	case f.entrypoint != "":
		return nil, session.Usagef("--entrypoint requires --image")
	case f.exec["bundle"] != nil:
		f.exec["command"], f.exec["args"] = command[0], command[1:]
	default:
		f.exec["command"], f.exec["args"] = absoluteCommand(command[0]), command[1:]
	}
	f.spec["args"] = []any{f.exec}
	if f.spec["behavior"] == nil {
		f.spec["behavior"] = supervisor.ExecBehavior
	}
	switch {
	case f.pin != "":
		f.spec["selector"] = supervisor.OnNode(supervisor.NodeName(f.pin))
	case strings.HasPrefix(f.selector, "{"):
		var selector supervisor.Selector
		if err := json.Unmarshal([]byte(f.selector), &selector); err != nil {
			return nil, session.Usagef("--selector %s: %s", f.selector, phrase.SelectorForms)
		}
		f.spec["selector"] = selector
	case f.selector != "":
		f.spec["selector"] = f.selector
	}
	return json.Marshal(f.spec)
}

// checkTimeout refuses the client's --timeout where it would be mistaken for schedule.timeout.
func (f *childFlags) checkTimeout(cmd *cobra.Command) error {
	if f.spec["schedule"] != nil && cmd.Flags().Changed("timeout") && !cmd.Flags().Changed("schedule-timeout") {
		return session.Usagef(
			"--timeout is how long to wait for a leader; to limit each run, use --schedule-timeout (infinity for no limit)")
	}
	return nil
}

// shortScheduleFlags turns the derived --schedule-cron into --cron, and so on. --timeout is taken.
func shortScheduleFlags(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name != "schedule-timeout" {
		name = strings.TrimPrefix(name, "schedule-")
	}
	return pflag.NormalizedName(name)
}
