// Package yamlfile is an implementation detail that reads YAML and JSON files strictly.
//
// Deprecated: This package is an implementation detail and remains only for compatibility.
package yamlfile

import "github.com/supnode/supnode/internal/yamlfile"

const (
	MaxSize   = yamlfile.MaxSize
	MaxValues = yamlfile.MaxValues
	MaxDepth  = yamlfile.MaxDepth
)

type (
	Defaulted = yamlfile.Defaulted
	Error     = yamlfile.Error
	Errors    = yamlfile.Errors
	File      = yamlfile.File
)

func FromJSON(data []byte) ([]byte, error)              { return yamlfile.FromJSON(data) }
func Parse(name string, src []byte) (*File, error)      { return yamlfile.Parse(name, src) }
func ParseAll(name string, src []byte) ([]*File, error) { return yamlfile.ParseAll(name, src) }
func Read(name string) ([]byte, error)                  { return yamlfile.Read(name) }
