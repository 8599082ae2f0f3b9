package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// byteCounter measures a backup, which may be a pipe.
type byteCounter int64

func (n *byteCounter) Write(p []byte) (int, error) {
	*n += byteCounter(len(p))
	return len(p), nil
}

// inspectBackup verifies and summarizes a backup, including its bundles.
func inspectBackup(r io.Reader) (b backup, err error) {
	var size byteCounter
	parts, err := bundle.NewBackupReader(io.TeeReader(r, &size))
	if err != nil {
		return b, err
	}
	if b, err = readBackup(parts.Snapshot); err != nil {
		return b, err
	}
	err = parts.Bundles(func(d supervisor.Digest, archive io.Reader) error {
		b.Bundles++
		_, err := bundle.Verify(archive, d)
		return err
	})
	b.Size = supervisor.Size(size)
	return b, err
}

// writeWithBundles writes a backup of a snapshot and the bundles that it lists, and counts them in
// the summary.
func (c *command) writeWithBundles(ctx context.Context, cl *httpclient.Client, to io.Writer, snapshot []byte, b *backup) error {
	spool, err := os.CreateTemp("", "supnode-bundle-") // a download may have to be repeated
	if err != nil {
		return err
	}
	defer spool.Close()
	if err := os.Remove(spool.Name()); err != nil {
		return err
	}
	w, err := bundle.NewBackupWriter(to, snapshot)
	if err != nil {
		return err
	}
	for _, d := range b.listed {
		var copied *io.OffsetWriter
		err := cl.DownloadBundle(ctx, string(d), func(archive io.Reader) error {
			copied = io.NewOffsetWriter(spool, 0)
			_, err := bundle.Verify(io.TeeReader(archive, copied), d)
			return err
		})
		if session.FailedWith(err, supervisor.CodeNotRetained) { // one lost bundle must not prevent every backup
			fmt.Fprintf(c.Err, "warning: the snapshot lacks a bundle: %s\n", eventline.Printable(err.Error()))
			continue
		} else if err != nil {
			return fmt.Errorf("download bundle %s: %w", d.Short(), err)
		}
		size, err := copied.Seek(0, io.SeekCurrent)
		if err = errors.Join(err, w.Add(d, size, io.NewSectionReader(spool, 0, size))); err != nil {
			return err
		}
		b.Bundles++
	}
	return w.Close()
}
