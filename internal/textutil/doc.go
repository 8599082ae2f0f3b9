// Package textutil has helpers for human-readable text: it suggests corrections for misspelled names,
// recognizes loopback addresses and formats lists and counts.
package textutil
