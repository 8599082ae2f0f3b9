// Package cli is an implementation detail: the supnode command. It starts nodes from config files and
// manages a cluster through its HTTP API. To build the same command with your own behaviors, call
// supnode.Main.
//
// The exit status is 0 on success, 1 if the request failed or the cluster was unreachable, and 2
// for a usage error or an invalid file.
package cli

// # Add a CLI command
//
//  1. In the package of its group, cli/internal/*cmd, write a method that returns a *cobra.Command
//     with Use, Short, Example and "Args: session.Takes(…)". If it contacts a cluster, pass it to
//     AddClientFlags, which adds --addr, --token and -o. cli/internal/datacmd/certificates.go is a
//     short example. Split the group if TestCLIPackagesStaySmall fails.
//  2. Add it to its parent command. At the top level, add it to the group's Commands and to helpGroups
//     (cli/help.go) instead. cli/complete.go completes arguments by their names in Use, such as NODE.
//  3. Call the HTTP API with session.Display, DisplayList or Session.Show, which handle "-o json". The
//     first two take a method of package client, and Show takes a plain request. Decode with
//     Answer.Into, which tolerates newer servers. Print with session.Table or Pairs, and return
//     session.Usagef for status 2.
//  4. Add the server's answers, as "= METHOD PATH STATUS BODY", and then a line "$ supnode …" to a
//     transcript in cli/testdata. Regeneration fills in the output. Once a release has the command,
//     also add it to Commands in test/mockapi.
//  5. Mention it in a guide and in the changelog, and regenerate the derived files. Each code block in
//     a guide needs a test (test/docs/guide_coverage_test.go).
