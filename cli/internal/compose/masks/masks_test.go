package masks

import (
	"errors"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/test/expect"
)

func TestDeployMasksTheCredentialsOfAProject(t *testing.T) {
	const output, want = "db refuses s3cret", "db refuses [redacted]"
	for _, fields := range []string{`command: a $URL`, `environment: {DB: $URL}`, `secrets: [url]`, `environment: {LOGIN: a/$PASS}`} {
		text := "name: shop\nsecrets: {url: {environment: URL}}\nservices: {a: {image: x, " + fields + "}}"
		project, err := compose.Load(t.Context(), compose.Options{
			Files:   []compose.File{{Name: "compose.yaml", Content: []byte(text)}},
			Environ: []string{"URL=pg://u:s3cret@db", "PASS=s3cret", "UNUSED_KEY=refuses"},
		})
		expect.NoError(t, err)
		r, err := project.Convert(compose.Known{})
		expect.NoError(t, err)
		if got := ForProject(r).Apply(output); got != want {
			t.Errorf("%s: a health check prints %q", fields, got)
		}
		var stderr strings.Builder
		s := session.Session{IO: session.IO{Err: &stderr}}
		s.Hide(Renamed(r))
		s.Finish(errors.New(output), nil, "supnode")
		if isRenamed := strings.Contains(fields, "LOGIN"); strings.Contains(stderr.String(), want) != isRenamed {
			t.Errorf("%s: the deploy prints %q", fields, &stderr)
		}
	}
}
