// Plain prints the process-wide state of a program that does not use supnode.
package main

import "github.com/supnode/supnode/test/program/globals"

func main() { globals.Print() }
