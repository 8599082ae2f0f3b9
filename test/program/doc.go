// Package program is an implementation detail that tests programs that call supnode.Main, by running
// greeter and the examples as real processes.
package program
