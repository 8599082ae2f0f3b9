// Package client is an implementation detail: the untyped HTTP transport for the admin API.
//
// Deprecated: Use github.com/supnode/supnode/client.
package client

import (
	"crypto/tls"

	"github.com/supnode/supnode/internal/httpclient"
)

const DefaultAddr = httpclient.DefaultAddr

type (
	Answer    = httpclient.Answer
	Client    = httpclient.Client
	Event     = httpclient.Event
	LogQuery  = httpclient.LogQuery
	LogRecord = httpclient.LogRecord
	Problem   = httpclient.Problem
	Request   = httpclient.Request
	Wrong     = httpclient.Wrong
)

func MayCommit(err error) bool { return httpclient.MayCommit(err) }
func Passing(err error) bool   { return httpclient.Passing(err) }
func Untrusted(err error) bool { return httpclient.Untrusted(err) }

func New(addrs []string, token string) (*Client, error) { return httpclient.New(addrs, token) }

func NewTLS(addrs []string, token string, config *tls.Config) (*Client, error) {
	return httpclient.NewTLS(addrs, token, config)
}
