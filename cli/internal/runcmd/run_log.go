package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/api/httpclient"
)

// byteCounts has an amount of each output of a job.
type byteCounts struct{ stdout, stderr int }

// printOutput follows the output of a job in its log until it ends, except for the bytes to skip. It reports
// whether it has printed any to stdout that may be from stderr.
func (c *command) printOutput(ctx context.Context, q httpclient.LogQuery, skip byteCounts) (merged bool, err error) {
	cl, err := c.HTTP()
	if err != nil {
		return false, err
	}
	out, errs := eventline.ForLog(c.jobOutput()), eventline.ForLog(c.Err)
	printer := logPrinter{stdout: out, stderr: errs, skip: skip}
	q.Follow, q.Lines = true, maxLines
	err = c.printLog(ctx, cl, q, func(rec httpclient.LogRecord) error {
		if rec.Note != "" && q.Run != 0 { // other notes only describe the end of the job
			fmt.Fprintf(c.Err, "supnode: %s\n", eventline.Printable(rec.Note))
		}
		return printer.print(rec)
	})
	return printer.merged, errors.Join(err, out.Finish(), errs.Finish())
}

// logPrinter passes each part of a job's log to the stream to which the job has written it.
type logPrinter struct {
	stdout, stderr io.Writer
	skip           byteCounts // printed before
	merged         bool
}

func (p *logPrinter) print(rec httpclient.LogRecord) error {
	if !rec.Split {
		rest := dropSeen(dropSeen(rec.Data, &p.skip.stdout), &p.skip.stderr)
		p.merged = p.merged || len(rest) > 0
		_, err := p.stdout.Write(rest)
		return err
	}
	done := 0
	for _, part := range append(rec.Stderr, [2]int{len(rec.Data), len(rec.Data)}) {
		start, end := part[0], part[1]
		if start < done || end < start || end > len(rec.Data) {
			return errors.New("the node has sent a log record with invalid offsets")
		}
		if _, err := p.stdout.Write(dropSeen(rec.Data[done:start], &p.skip.stdout)); err != nil {
			return err
		}
		if _, err := p.stderr.Write(dropSeen(rec.Data[start:end], &p.skip.stderr)); err != nil {
			return err
		}
		done = end
	}
	return nil
}

// dropSeen removes up to *seen bytes from the start of data, and deducts them.
func dropSeen(data []byte, seen *int) []byte {
	n := min(*seen, len(data))
	*seen -= n
	return data[n:]
}
