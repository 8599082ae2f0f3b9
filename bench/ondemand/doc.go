// Package ondemand benchmarks actors on demand:
//
//	go test -tags integration ./bench/ondemand -bench . [-keys 100000] [-active 1000]
package ondemand
