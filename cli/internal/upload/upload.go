// Package upload replaces the local paths in a spec by digests, and uploads the bundles, files and
// image archives behind them. It also shows the progress of uploads and of image pulls.
package upload

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

// Spec uploads the bundles of a spec, whose paths are relative to dir, and returns the spec
// with their digests.
func Spec(ctx context.Context, sess *session.Session, spec []byte, dir string, omit ...fs.FileInfo) ([]byte, error) {
	spec, sources, err := Resolve(spec, dir, omit...)
	if err != nil {
		return nil, session.Usagef("%w", err)
	}
	return spec, Bundles(ctx, sess, sources)
}

// Bundles uploads the bundles that the cluster lacks.
func Bundles(ctx context.Context, sess *session.Session, sources []*bundle.Source) error {
	for _, source := range sources {
		if _, err := Bundle(ctx, sess, source); err != nil {
			return err
		}
	}
	return nil
}

// Bundle uploads a bundle unless the cluster has it, and shows the progress on a terminal.
func Bundle(ctx context.Context, sess *session.Session, source *bundle.Source) (httpclient.Answer, error) {
	cl, err := sess.HTTP()
	if err != nil {
		return httpclient.Answer{}, err
	}
	var shown time.Time
	ans, err := cl.PutBundle(ctx, source, func(done int64) {
		name := eventline.Printable(filepath.Base(source.Path))
		if done == source.Size {
			statusLine(sess, name+": copying to the servers")
		} else if time.Since(shown) < 100*time.Millisecond {
			return
		} else {
			statusLine(sess, fmt.Sprintf("%s: uploaded %s of %s", name, describe.Size(done), describe.Size(source.Size)))
		}
		shown = time.Now()
	})
	if statusLine(sess, ""); err != nil {
		return ans, fmt.Errorf("upload %s: %w", source.Path, err)
	}
	if !shown.IsZero() && !sess.JSON() {
		fmt.Fprintln(sess.Err, "uploaded", Describe(source))
	}
	if !shown.IsZero() && source.Warning != "" {
		fmt.Fprintf(sess.Err, "warning: %s: %s\n", eventline.Printable(source.Path), source.Warning)
	}
	return ans, nil
}

// Describe formats the path, the size and the digest of a bundle.
func Describe(s *bundle.Source) string {
	return fmt.Sprintf("%s (%s, %s) as %s",
		eventline.Printable(s.Path), textutil.Count(s.Entries, "entry", "entries"),
		describe.Size(s.Size), s.Digest.Short())
}

// statusLine replaces the last line of a terminal.
func statusLine(sess *session.Session, text string) {
	if eventline.IsTerminal(sess.Err) {
		fmt.Fprint(sess.Err, "\r\x1b[K"+text)
	}
}

// ShowDistribution reports on a terminal how many nodes have unpacked the bundles, until stop is
// called.
func ShowDistribution(ctx context.Context, sess *session.Session, sources []*bundle.Source) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown := map[supervisor.Digest]int{}
		for poll.Sleep(ctx, time.Second) && ctx.Err() == nil && len(sources) > 0 && eventline.IsTerminal(sess.Err) {
			listed, _ := session.Fetch(ctx, sess, (*api.Client).Bundles) // the apply reports errors
			for _, b := range listed {
				last, known := shown[b.Digest]
				if (!known || last != b.Unpacked) && slices.ContainsFunc(sources, func(s *bundle.Source) bool {
					return s.Digest == b.Digest
				}) {
					shown[b.Digest] = b.Unpacked
					fmt.Fprintf(sess.Err, "bundle %s is unpacked on %s\n", b.Digest.Short(), textutil.Count(b.Unpacked, "node", "nodes"))
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

var imageField = regexp.MustCompile(`"image":\s*"([^"]*)"`)

// origin identifies an image before and after it is pinned: by its repository, or by its digest if it was uploaded.
func origin(image supervisor.Image) string {
	repository, _, _ := image.Split()
	return cmp.Or(repository, string(image))
}

// origins returns the origins of the images in a request's body.
func origins(body []byte) map[string]bool {
	found := map[string]bool{}
	for _, match := range imageField.FindAllSubmatch(body, -1) {
		found[origin(supervisor.Image(match[1]))] = true
	}
	return found
}

// ShowPulls reports the pulls of the images that a request's body names, until stop is called.
func ShowPulls(ctx context.Context, sess *session.Session, body []byte) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		shown, own := map[supervisor.Image]string{}, origins(body)
		for poll.Sleep(ctx, time.Second) && ctx.Err() == nil && !sess.JSON() && len(own) > 0 {
			all, _ := session.Fetch(ctx, sess, (*api.Client).Images) // the request reports errors
			for _, i := range all {
				line := fmt.Sprintf("image %s: %s%s",
					i.Image.Short(), describe.PullStatus(i),
					describe.When(len(i.Nodes) > 0, fmt.Sprintf(", done on %d", len(i.Nodes))))
				if own[origin(i.Image)] && len(i.Pulling) > 0 && line != shown[i.Image] {
					shown[i.Image] = line
					fmt.Fprintln(sess.Err, eventline.Printable(line))
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
