// Package upgrade is an implementation detail that tests upgrades from the last release, which it builds
// from the repository's history, and opens the data of every release, which is in testdata.
package upgrade
