// Package plain is an implementation detail: helpers for human-readable text.
//
// Deprecated: This package is an implementation detail and remains only for compatibility.
package plain

import "github.com/supnode/supnode/internal/textutil"

type NotUTF8 = textutil.NotUTF8

var ErrUTF16 = textutil.ErrUTF16

func Closest(name string, known []string) string         { return textutil.Closest(name, known) }
func Count[N int | uint64](n N, one, more string) string { return textutil.Count(n, one, more) }
func IsLoopback(addr string) bool                        { return textutil.IsLoopback(addr) }
func List(words []string) string                         { return textutil.List(words) }
func Text(file []byte) ([]byte, error)                   { return textutil.Text(file) }
