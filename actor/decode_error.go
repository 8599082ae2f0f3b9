package actor

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// typeMismatch describes a JSON value of the wrong type.
type typeMismatch struct{ *json.UnmarshalTypeError }

func (e typeMismatch) Error() string {
	return fmt.Sprintf("%s is a JSON %s, expected Go type %s", cmp.Or(e.Field, "the value"), e.Value, e.Type)
}

// fieldOf returns the field at which decodeStrict has failed, or "" if it is unknown.
func fieldOf(err error) string {
	if mismatch, ok := errors.AsType[typeMismatch](err); ok {
		return mismatch.Field
	}
	if quoted, ok := strings.CutPrefix(text(err), "json: unknown field "); ok { // this error has no type
		return strings.Trim(quoted, `"`)
	}
	return ""
}

// argsError is an error of Args.Decode.
type argsError struct {
	error
	field string // may be empty
}

func (e *argsError) Unwrap() error { return e.error }

// initFailure returns the exit of an incarnation whose init has returned err.
func initFailure(err error) *Exit {
	exit := &Exit{Reason: Error, Detail: text(err)}
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() { // its Unwrap could panic
		return exit
	}
	undecodable, ok := errors.AsType[*argsError](err)
	if !ok {
		return exit
	}
	// Only the cluster knows whether the child will wait, so the remedy must also suit a failed request.
	const remedy = "; apply arguments that this program accepts, or run the program for which they were written"
	subject := "its arguments"
	if undecodable.field != "" { // viewers can read the cause, so it names no value
		subject = fmt.Sprintf("the field %.100q of its arguments", undecodable.field)
	}
	exit.Detail += remedy
	exit.Cause, exit.Undecodable = "cannot decode "+subject+remedy, true
	return exit
}
