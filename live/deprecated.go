// Package live is an implementation detail that reloads certificate and token files.
//
// Deprecated: This package is an implementation detail and remains only for compatibility.
package live

import (
	"time"

	"github.com/supnode/supnode/internal/reload"
)

const (
	Soon        = reload.Soon
	Urgent      = reload.Urgent
	Metric      = reload.Metric
	MetricLabel = reload.MetricLabel
	MetricHelp  = reload.MetricHelp
)

type (
	Certificate = reload.Certificate
	Files       = reload.Files
)

func Endings(all []Certificate, now time.Time) []string { return reload.Endings(all, now) }
