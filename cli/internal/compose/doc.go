// Package compose converts Compose projects to manifests (docs/guides/compose.md).
//
// Load reads a project with compose-go, and Project.Convert returns its manifest and secrets. The package
// reads local files, but never contacts a cluster: a caller that has learned about images and stored
// secrets passes that to Convert again.
//
// No key is ignored silently. The table in package keys says for each whether it is converted, refused or
// cosmetic. Refusals are collected and returned together as yamlfile.Errors. They have no excerpts,
// because a line of a Compose file can hold a password.
//
// Several files are merged as by "docker compose -f … -f …". Relative paths start at the first file's
// directory, and only the merged result is checked. A service of an inactive profile is left out if
// it needs a build of its own. To build it without starting it, give it "scale: 0" and activate its
// profile.
package compose
