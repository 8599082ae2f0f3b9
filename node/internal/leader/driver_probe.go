package leader

import "context"

// probePause is the least time between two dials of a probe, in ns.
const probePause = 10e6

// probe dials until the connection is refused or the probe is canceled. An accepted connection is
// held until the node or its guardian exits, and then redialed (P0, P2).
func (d *Driver) probe(p Probe) {
	if stop := d.probes[p.Node]; stop != nil {
		stop()
	}
	ctx, stop := context.WithCancel(d.termCtx)
	d.probes[p.Node] = stop
	d.goTask(func() {
		defer stop()
		for ctx.Err() == nil {
			again := d.opts.Clock.Now() + probePause
			if refused, x := d.opts.Probe(ctx, p.Addr); refused {
				d.enqueue(input{ev: Probed{Node: p.Node, Session: p.Session, Refused: true, Crash: x}})
				return
			}
			d.sleepUntil(again)
		}
	})
}
