// Package httpclient is the untyped HTTP transport for the admin API. It fails over between addresses
// and repeats writes with the same idempotency key, so that they take effect once.
//
// Applications should use the typed client in github.com/supnode/supnode/client.
package httpclient
