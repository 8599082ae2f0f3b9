// Package alerts is an implementation detail that tests the shipped Prometheus alerts with samples
// from real nodes. Each test puts a cluster into a condition, scrapes it, and has promtool evaluate
// half an hour of that condition.
package alerts
