// Package localdir examines the directories that a Compose project mounts from the client.
//
//   - A relative file: It is uploaded with its mode, and is read-only. A key, or a file that others
//     cannot read, travels as a secret, with a warning.
//   - A relative directory with :ro: It is uploaded. If it has private files, each file is treated as
//     above. That works for up to 64 files and 512 KiB, without links to directories or a
//     .supnodeignore. Otherwise files keep only their executable bit, and keys are refused.
//
// Placeholders such as .gitkeep, .gitignore and README.md do not count as tracked files, so a
// directory that has only those becomes a volume.
//
// The upload includes your uncommitted changes. It leaves out the Compose files, directories that are
// volumes, and whatever Git ignores, which apply lists. Keys and files with variables travel as
// secrets.
//
// --new-volumes makes every directory without :ro a volume, even if Git tracks it. The exception is a
// directory that the deployed project, running or stopped, already uploads for the same service and
// path.
package localdir
