// Package masks finds the credentials of a Compose project that the CLI itself must hide.
package masks

import (
	"bytes"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/secret"
)

// ForProject hides the credentials of a project in output that no node has masked.
func ForProject(r *compose.Result) (m secret.Mask) {
	for _, value := range r.Secrets {
		envfile.MaskSecret(&m, value)
	}
	m.AddCredentials(Renamed(r))
	return m
}

// Renamed returns the credentials that a node cannot recognize, because a service gets them under an
// ordinary name, as with LOGIN: ${DB_PASSWORD}. It omits words of the manifest, which messages need and viewers can read.
func Renamed(r *compose.Result) (renamed []string) {
	var candidates []string
	for name, value := range r.Variables {
		candidates = append(candidates, secret.Find(name, value)...)
	}
	for _, text := range r.Secrets {
		var onNode secret.Mask
		envfile.MaskSecret(&onNode, text)
		env, _ := envfile.ParseSecret(text) // other secrets are masked as a whole
		visible := onNode.Apply(strings.Join(env, "\n"))
		for _, value := range candidates {
			if strings.Contains(visible, value) && !bytes.Contains(r.Manifest, []byte(value)) {
				renamed = append(renamed, value)
			}
		}
	}
	return renamed
}
