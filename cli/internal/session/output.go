package session

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// WriteIndented writes indented JSON, preserving key order.
func WriteIndented(w io.Writer, body []byte) error {
	var b bytes.Buffer
	if err := json.Indent(&b, bytes.TrimSpace(body), "", "  "); err != nil {
		return fmt.Errorf("decode response: %w", err)
	}
	b.WriteByte('\n')
	_, err := w.Write(b.Bytes())
	return err
}

// WriteJSON writes a value as indented JSON.
func WriteJSON(w io.Writer, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return WriteIndented(w, body)
}

// Table prints rows in columns; the first is the heading.
func Table(w io.Writer, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if row[i] = eventline.Printable(oneLine(cell)); cell == "" {
				row[i] = "-"
			}
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return t.Flush()
}

// oneLine truncates multiline text, such as a stack trace, to its first line.
func oneLine(text string) string {
	if first, _, more := strings.Cut(text, "\n"); more {
		return first + " …"
	}
	return text
}

// Pairs prints aligned name-value rows, skipping empty values.
func Pairs(w io.Writer, rows [][2]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		if row[1] != "" {
			fmt.Fprintf(t, "%s\t%s\n", row[0], strings.ReplaceAll(eventline.Printable(row[1]), "\n", "\n\t"))
		}
	}
	return t.Flush()
}

// PrintJSONList prints items in the form of the API's last page.
func (s *Session) PrintJSONList(field string, items []json.RawMessage) error {
	page := map[string]any{field: items}
	if field == "children" || field == "names" { // the other lists omit an empty cursor
		page["next"] = ""
	}
	return WriteJSON(s.Out, page)
}

// PrintResult prints a value under -o json, and otherwise a line.
func (s *Session) PrintResult(value any, line string) error {
	if s.JSON() {
		return WriteJSON(s.Out, value)
	}
	_, err := fmt.Fprintln(s.Out, eventline.Printable(line))
	return err
}

// PrintAnswer prints a response: verbatim under -o json, otherwise with print.
func (s *Session) PrintAnswer(ans httpclient.Answer, print func(httpclient.Answer) error) error {
	if s.JSON() && len(ans.Body) > 0 {
		return WriteIndented(s.Out, ans.Body)
	}
	return print(ans)
}

// LinePrinter returns a printer that writes one line in table mode and nothing under -o json.
func (s *Session) LinePrinter(format string, args ...any) func(httpclient.Answer) error {
	return func(httpclient.Answer) error {
		if !s.JSON() {
			fmt.Fprintf(s.Out, format+"\n", args...)
		}
		return nil
	}
}

// PrintWarnings prints the warnings in the response to a start or a scale.
func (s *Session) PrintWarnings(started httpclient.Answer) error {
	var info supervisor.Info
	if err := started.Into(&info); err != nil {
		return err
	}
	for _, w := range info.Warnings {
		fmt.Fprintln(s.Err, "warning:", w)
	}
	return nil
}

// warnOfOrphans tells the user if a copy of a stopped child may still be running.
func (s *Session) warnOfOrphans(ans httpclient.Answer) {
	if nodes := ans.Header.Get("Supnode-Orphans"); nodes != "" {
		fmt.Fprintf(s.Err, "supnode: warning: a copy may still be running on %s; it stops when the node reconnects\n", nodes)
	}
}

// Notef writes to stderr. It is for the goroutines that report on a request while it is in progress.
func (s *Session) Notef(format string, args ...any) {
	s.noteLock.Lock()
	defer s.noteLock.Unlock()
	fmt.Fprint(s.Err, s.mask.Apply(fmt.Sprintf(format, args...)))
}

// Hide masks credentials in later notes and in the final error, which can quote a program.
func (s *Session) Hide(credentials []string) {
	s.noteLock.Lock()
	defer s.noteLock.Unlock()
	s.mask.AddCredentials(credentials)
}

// warnOfKill tells the user that a child could not finish its work.
func (s *Session) warnOfKill(kill string) {
	s.Notef("warning: killed %s; it may have lost unsaved data, so check its stop_signal and shutdown_timeout\n", eventline.Printable(kill))
}

// WarnIfUnencrypted warns if the servers have stored a secret without encrypting it.
func (s *Session) WarnIfUnencrypted(secret supervisor.SecretInfo) {
	if secret.Key == "" && secret.Version != 0 {
		fmt.Fprintln(s.Err, "warning: the value is stored unencrypted on the servers and in backups; set secrets.key_file on every server")
	}
}

// Decoded adapts a function that prints the decoded body of an answer.
func Decoded[T any](print func(T) error) func(httpclient.Answer) error {
	return func(ans httpclient.Answer) error {
		var body T
		if err := ans.Into(&body); err != nil {
			return err
		}
		return print(body)
	}
}

// WarnOfLeftovers says that the stop of a child has killed processes besides its main one.
func (s *Session) WarnOfLeftovers(child, processes string) {
	s.Notef("warning: the stop of %s killed leftover processes (%s); if a shell or script starts the program, "+
		"start it with exec, so that it gets the stop signal and the time to finish; if the stop waited for them, "+
		"raise shutdown_timeout, or set stop_signal_to: main to avoid the wait\n",
		eventline.Printable(child), eventline.Printable(processes))
}
