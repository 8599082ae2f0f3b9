// Package rounds is an implementation detail that runs faults against a cluster and collects the
// evidence. A round waits for a healthy cluster, injects a fault, waits for failover, repairs the
// fault, waits for convergence and watches for further changes. Its time limits derive from the
// configuration; package check decides what a missed limit means.
//
//	s, err := rounds.Open(ctx, rounds.Options{…})
//	s.Play(ctx, nemesis.Named("kill-leader"))
//	h, err := s.Close(ctx)
//	report := check.All(h)
package rounds
