package redact

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// otherApp replaces the path of a child or volume that a client may not see.
const otherApp = "another app"

// messageFields are the names of the fields in which supnode explains something. Such a message about one app can
// name a child of another, as in "port 80 is in use by blog/web".
var messageFields = []string{
	"Advice", "Blocked", "Cause", "Detail", "Error", "Failure", "Hold", "Message", "PendingReason", "Problem", "Problems", "Reason",
	"Refused", "Remedy", "Title", "Unready", "Waiting", "Warnings",
}

// childPath matches APP/CHILD and what may follow it, after a character that cannot be part of a path or URL.
var childPath = regexp.MustCompile(`(^|[^\w/.@:-])([\w-]+)(?:/[\w*-](?:[\w.@-]*[\w-])?)+`)

// OtherApps removes the paths within hidden apps from the messages in *v, and the panics of a node's process, which
// may come from any app. Like Output, it copies the memory that *v refers to before it changes any.
func OtherApps(v any, hides func(app sup.Name) bool) {
	concealer(hides).conceal(reflect.ValueOf(v).Elem(), false)
}

type concealer func(app sup.Name) bool

// conceal changes v, which must be settable.
func (hides concealer) conceal(v reflect.Value, isMessage bool) {
	switch {
	case v.IsZero():
	case v.Kind() == reflect.String && isMessage:
		v.SetString(hides.message(v.String()))
	case v.Kind() == reflect.Pointer:
		clone := reflect.New(v.Type().Elem())
		clone.Elem().Set(v.Elem())
		hides.conceal(clone.Elem(), isMessage)
		v.Set(clone)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			hides.conceal(v.Index(i), isMessage)
		}
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				hides.conceal(value, slices.Contains(messageFields, field.Name))
			}
		}
		hides.concealFields(v.Addr().Interface())
	}
}

func (hides concealer) concealFields(v any) {
	switch v := v.(type) {
	case *sup.Exit:
		if v.Reason == sup.ExitNodeDown {
			v.Detail = v.Discreet().Detail
		}
	case *sup.Event:
		v.Reason = (&sup.Exit{Reason: sup.ExitNodeDown, Detail: v.Reason}).Discreet().Detail
	case *sup.Problem:
		if app, _, _ := strings.Cut(string(v.Supervisor), "/"); app != "" && hides(sup.Name(app)) {
			v.Supervisor, v.Child = "", ""
		}
	}
}

func (hides concealer) message(text string) string {
	if !strings.Contains(text, "/") {
		return text
	}
	return childPath.ReplaceAllStringFunc(text, func(match string) string {
		parts := childPath.FindStringSubmatch(match)
		if before, app := parts[1], parts[2]; hides(sup.Name(app)) {
			return before + otherApp
		}
		return match
	})
}
