// Package secrets tests the delivery and encryption of secrets, files and bundles on whole clusters.
package secrets
