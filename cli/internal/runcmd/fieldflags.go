package runcmd

import (
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// fields is a JSON object built from flags. The cluster validates it.
type fields map[string]any

// shorthands are the one-letter flags that docker run users expect.
var shorthands = map[string]string{"env": "e", "user": "u", "dir": "w", "volumes": "v", "tty": "t"}

// flags adds a flag for every struct field except those in but: ready.tcp becomes --ready-tcp.
func (into fields) flags(cmd *cobra.Command, of reflect.Type, but ...string) {
	into.below(cmd, of, nil, but)
}

func (into fields) below(cmd *cobra.Command, of reflect.Type, at, but []string) {
	for i := range of.NumField() {
		f := of.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if slices.Contains(but, name) {
			continue
		}
		at := append(slices.Clone(at), name)
		t := f.Type
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Struct {
			into.below(cmd, t, at, nil)
			continue
		}
		flag := &fieldFlag{into: into, at: at, kind: t}
		if enum := f.Tag.Get("enum"); enum != "" {
			flag.of = strings.Split(enum, ",")
		}
		name = strings.ReplaceAll(strings.Join(at, "-"), "_", "-")
		if name == "route-hosts" { // as in a manifest
			name = "route"
		}
		cmd.Flags().VarP(flag, name, shorthands[name], usage(f.Tag.Get("doc")))
		if t.Kind() == reflect.Bool {
			cmd.Flags().Lookup(name).NoOptDefVal = "true"
		}
		if flag.of != nil {
			_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(flag.of, cobra.ShellCompDirectiveNoFileComp))
		}
	}
}

// usage converts a doc tag to the style of flag help.
func usage(doc string) string {
	first, n := utf8.DecodeRuneInString(doc)
	if second, _ := utf8.DecodeRuneInString(doc[n:]); !unicode.IsUpper(second) {
		doc = string(unicode.ToLower(first)) + doc[n:]
	}
	return strings.TrimSuffix(doc, ".")
}

// fieldFlag is the flag of one field.
type fieldFlag struct {
	into  fields
	at    []string // JSON path of the field
	kind  reflect.Type
	of    []string // allowed values; nil allows any
	given []string
}

func (f *fieldFlag) String() string { return strings.Join(f.given, " ") }

// Type returns the value's name in help and error messages.
func (f *fieldFlag) Type() string {
	switch {
	case f.kind == reflect.TypeFor[supervisor.Duration]():
		return "duration"
	case f.kind == reflect.TypeFor[supervisor.Size]():
		return "size"
	case f.kind.Kind() == reflect.Map:
		return "NAME=VALUE"
	case f.kind.Kind() == reflect.Slice:
		return "list"
	case f.kind.Kind() == reflect.Float64:
		return "number"
	}
	return f.kind.Kind().String()
}

// Set stores the flag's value in the object.
func (f *fieldFlag) Set(text string) error {
	if text == "" && f.of == nil && f.kind.Kind() != reflect.Map && f.kind.Kind() != reflect.Bool {
		return nil // an unset shell variable selects the default
	}
	object := f.into
	for _, name := range f.at[:len(f.at)-1] {
		if object[name] == nil {
			object[name] = fields{}
		}
		object = object[name].(fields)
	}
	name := f.at[len(f.at)-1]
	value, err := f.value(object[name], text)
	if err != nil {
		return err
	}
	object[name], f.given = value, append(f.given, text)
	return nil
}

// value parses text and, for repeatable flags, merges it with the earlier value.
func (f *fieldFlag) value(before any, text string) (any, error) {
	if _, ok := reflect.New(f.kind).Interface().(encoding.TextUnmarshaler); ok {
		if err := reflect.New(f.kind).Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)); err != nil {
			return nil, errors.New("a size, such as 256MiB")
		}
		return text, nil
	}
	switch f.kind.Kind() {
	case reflect.Bool:
		return strconv.ParseBool(text)
	case reflect.Int:
		return strconv.Atoi(text)
	case reflect.Float64:
		n, err := strconv.ParseFloat(text, 64)
		if err != nil {
			err = errors.New("a number, such as 0.5")
		}
		return n, err
	case reflect.Map:
		if f.kind.Elem() == reflect.TypeFor[supervisor.File]() {
			return addFileFlag(before, text)
		}
		key, value, ok := strings.Cut(text, "=")
		if !ok || key == "" {
			return nil, errors.New("NAME=VALUE")
		}
		all, _ := before.(map[string]string)
		if all == nil {
			all = map[string]string{}
		}
		all[key] = value
		return all, nil
	case reflect.Slice:
		return f.list(before, text)
	}
	if f.of != nil && !slices.Contains(f.of, text) {
		return nil, errors.New(session.OneOf(f.of))
	}
	return text, nil
}

// list appends comma-separated numbers, the words of a command, or a single string.
func (f *fieldFlag) list(before any, text string) (any, error) {
	if f.kind.Elem().Kind() == reflect.Int {
		all, _ := before.([]int)
		for part := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(strings.TrimSpace(part))
			if err != nil {
				return nil, errors.New("integers, such as 0,3")
			}
			all = append(all, n)
		}
		return all, nil
	}
	all, _ := before.([]string)
	if f.at[len(f.at)-1] == "command" {
		return append(all, strings.Fields(text)...), nil
	}
	return append(all, text), nil
}

// addFileFlag adds the file that --files describes to the earlier ones.
func addFileFlag(before any, text string) (any, error) {
	name, source, _ := strings.Cut(text, "=")
	var file any = fields{"from": source}
	switch kind, rest, _ := strings.Cut(source, ":"); {
	case name == "" || source == "" || source[0] == '{' && !json.Valid([]byte(source)):
		return nil, errors.New(`NAME=PATH, NAME=secret:SECRET, NAME=content:TEXT or NAME={"from": PATH, "expand": true}`)
	case source[0] == '{':
		file = json.RawMessage(source)
	case kind == "secret" && rest != "", kind == "content" && kind != source:
		file = fields{kind: rest}
	}
	all, _ := before.(fields)
	if all == nil {
		all = fields{}
	}
	all[name] = file
	return all, nil
}
