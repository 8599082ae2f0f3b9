package proxy

import (
	"bytes"
	"maps"

	"github.com/supnode/supnode/node/internal/routepatch"
)

// keptConfig names the large parts of the previous Config that a message omits, because they have not changed.
type keptConfig struct {
	Routes       routepatch.Patch
	Certificates bool
}

// changesOf returns next without the parts that it shares with old. old is nil for a proxy's first Config.
func changesOf(old, next *Config) (*Config, *keptConfig) {
	if old == nil {
		return next, nil
	}
	changes, kept := *next, &keptConfig{}
	kept.Routes, changes.Services.Routes = routepatch.Diff(old.Services.Routes, next.Services.Routes)
	if maps.EqualFunc(old.Routes.Certificates, next.Routes.Certificates, bytes.Equal) {
		kept.Certificates, changes.Routes.Certificates = true, nil
	}
	return &changes, kept
}

// restore is the inverse of changesOf. It completes changes in place.
func (k *keptConfig) restore(old, changes *Config) (err error) {
	if k.Certificates {
		changes.Routes.Certificates = old.Routes.Certificates
	}
	changes.Services.Routes, err = k.Routes.Apply(old.Services.Routes, changes.Services.Routes)
	return err
}
