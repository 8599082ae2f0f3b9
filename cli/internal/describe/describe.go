// Package describe formats the children, supervisors and values that several command groups print.
// Its functions return "" for a value that is not set.
package describe

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

// When returns text if the condition holds, and "" otherwise.
func When(holds bool, text string) string {
	if !holds {
		return ""
	}
	return text
}

// Time formats a time in UTC with milliseconds. The zero time is empty.
func Time(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05.000Z")
}

// WholeSeconds formats a time in its own zone, without fractions of a second.
func WholeSeconds(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Format("2006-01-02 15:04:05Z07:00")
}

// Tags formats a map as KEY=VALUE pairs in the order of the keys.
func Tags(t map[string]string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(t)) {
		out = append(out, k+"="+t[k])
	}
	return strings.Join(out, ",")
}

// IDs joins child IDs with commas.
func IDs(ids []supervisor.ChildID) string {
	return textutil.Join(ids, ", ")
}

// Size formats a number of bytes with at most one decimal.
func Size(n int64) string {
	switch {
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

// unescaped undoes encoding/json's HTML escaping.
var unescaped = strings.NewReplacer(`\\`, `\\`, `\u0026`, "&", `\u003c`, "<", `\u003e`, ">")

// Args formats a child's arguments on one line.
func Args(values []json.RawMessage) string {
	text := make([]string, len(values))
	for i, v := range values {
		text[i] = unescaped.Replace(string(v))
	}
	return strings.Join(text, " ")
}

// Selector formats a placement selector.
func Selector(s *supervisor.Selector) string {
	if s == nil {
		return ""
	}
	return s.String()
}

// PullStatus says where an image is being pulled and where a pull has failed.
func PullStatus(i supervisor.ImageInfo) string {
	var parts []string
	if len(i.Pulling) > 3 {
		parts = append(parts, fmt.Sprintf("pulling on %d nodes", len(i.Pulling)))
	} else if len(i.Pulling) > 0 {
		parts = append(parts, "pulling on "+strings.Trim(fmt.Sprint(i.Pulling), "[]"))
	}
	if len(i.Failures) > 0 {
		parts = append(parts, fmt.Sprintf("failed on %s; %s: %s",
			textutil.Count(len(i.Failures), "node", "nodes"), i.Failures[0].Node, i.Failures[0].Reason))
	}
	return strings.Join(parts, "; ")
}
