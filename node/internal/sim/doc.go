// Package sim is an implementation detail that runs whole clusters in virtual time: the real
// fsm.State, agent.Machine and leader.Machine over a simulated log, network, clocks, processes and
// guardians. It is deterministic, so a seed always produces the same history.
//
// The simulation knows which commands are really running, and checks the invariants of
// test/README.md at every step. Mutants validate the checks: disabling a protocol rule must cause
// a violation within a bounded number of seeds.
//
// To reproduce a seed:
//
//	go test ./node/internal/sim -run TestSeed -seed=N -history
package sim
