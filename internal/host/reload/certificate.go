package reload

import (
	"fmt"
	"time"
)

// Expiry warnings are logged once at Soon and again at Urgent before a certificate expires. A
// short-lived certificate becomes urgent when a quarter of its lifetime remains.
const (
	Soon   = 30 * 24 * time.Hour
	Urgent = 7 * 24 * time.Hour
)

// maxShortLifetime is 90 days, plus the hour by which issuers may backdate a certificate.
const maxShortLifetime = 90*24*time.Hour + time.Hour

// ShortLived reports whether a certificate lasts at most 90 days. A tool renews such a certificate, often
// only days or hours before it expires.
func ShortLived(from, until time.Time) bool { return until.Sub(from) <= maxShortLifetime }

// RunInit begins the advice for a certificate that expires.
const RunInit = "run `supnode init --ssh`"

// The certificate expiry metric.
const (
	Metric      = "supnode_certificate_expiry_timestamp_seconds"
	MetricLabel = "certificate" // the label's value is the certificate's config field
	MetricHelp  = "Expiry time of a certificate in use, in Unix seconds, labeled by config field."
)

// Certificate describes a certificate in use.
type Certificate struct {
	Field       string // the config field that names the certificate
	Path        string
	From, Until time.Time
	Renew       string // renewal instructions
}

// stage is how close a certificate is to expiry.
type stage int

const (
	fine stage = iota
	soon
	urgent
	over
)

func (c Certificate) stage(now time.Time) stage {
	switch left := c.Until.Sub(now); {
	case left <= 0:
		return over
	case left <= min(Urgent, c.Until.Sub(c.From)/4):
		return urgent
	case left <= Soon:
		return soon
	}
	return fine
}

// Ending returns a warning if the certificate has expired or expires soon, and "" otherwise.
func (c Certificate) Ending(now time.Time) string {
	what, at := fmt.Sprintf("the certificate %s (%s)", c.Path, c.Field), c.Until.UTC().Format(time.RFC3339)
	switch c.stage(now) {
	case fine:
		return ""
	case over:
		return fmt.Sprintf("%s expired on %s, and new connections fail: %s", what, at, c.Renew)
	}
	return fmt.Sprintf("%s expires in %s, on %s: %s", what, span(c.Until.Sub(now)), at, c.Renew)
}

// Critical reports whether the certificate has expired, or is in its last seven days and not short-lived.
func (c Certificate) Critical(now time.Time) bool {
	at := c.stage(now)
	return at == over || at == urgent && !ShortLived(c.From, c.Until)
}

// Endings returns the expiry warnings for all certificates.
func Endings(all []Certificate, now time.Time) (texts []string) {
	for _, c := range all {
		if text := c.Ending(now); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

// span formats a duration in days or hours where possible.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return d.Round(time.Second).String()
}

// notices records the last stage logged for each config field.
type notices map[string]stage

// next returns a warning for each certificate that has reached a new stage.
func (n *notices) next(all []Certificate, now time.Time) (texts []string) {
	if *n == nil {
		*n = notices{}
	}
	for _, c := range all {
		at := c.stage(now)
		if at > (*n)[c.Field] {
			texts = append(texts, c.Ending(now))
		}
		(*n)[c.Field] = at
	}
	return texts
}
