package fsm

// Every request that is queued must be told so, and no state may make the readers of waits panic.
var _ = addFeature(combinedFeature{invariant: func(g *scenario, _ Entry) func(Applied) {
	for rec := range g.s.Supervisors() {
		g.s.RequestWait(rec.Name, "")
		for _, q := range rec.Queue {
			if q.Key != "" && !g.s.RequestWait(rec.Name, q.Key).Queued {
				g.Fatalf("request %s is not reported as queued", q.Key)
			}
		}
	}
	for _, n := range scenarioNodes {
		g.s.DrainWait(n, nil)
	}
	return nil
}})
