// Package upgrade is an implementation detail that tests clusters that mix this version with releases
// built from the repository's history.
package upgrade
