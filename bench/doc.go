// Command bench measures supnode with real processes, a real disk and loopback networking. The same
// run measures Nomad, the last release and the cost of Raft, TCP and fork alone, so that targets are ratios.
//
//	go run ./bench
//	go run ./bench -goals 'start|failover' -o json
//
// README.md describes the method. metrics.go lists the measurements and their targets.
package main
