// Package ondemand benchmarks actors on demand:
//
//	go test ./bench/ondemand -bench . [-keys 100000] [-active 1000]
package ondemand
