// Package ondemand is an implementation detail that benchmarks actors on demand:
//
//	go test -tags integration ./bench/ondemand -bench . [-keys 100000] [-active 1000]
package ondemand
