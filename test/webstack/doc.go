// Package webstack is an implementation detail that tests examples/web-stack end to end with
// PostgreSQL, Redis and nginx.
package webstack
