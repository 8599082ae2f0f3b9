// Package config is an implementation detail that loads and validates a node's config file (see
// docs/reference/config.md). Validation errors are of type yamlfile.Errors and include the line and
// column. Loading reads the certificate and token files to check them, but creates nothing.
package config
