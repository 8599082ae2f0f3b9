// Package override proposes a Compose file that removes the refusals of a project.
//
// Every change has a comment that says what it costs. The package writes nothing: the user accepts the changes by saving
// the file and naming it. A proposal is tried by converting the project with it, because one change can lead to another
// refusal, and whatever remains is listed at its top.
//
// The file changes only what was refused. A host path is replaced only if every node that could run
// the service refuses it, and no mount that stays has the same files.
//
//   - A directory of the host: It becomes a named volume, with the command that imports its data.
//   - A file or system path of the host, or a missing file without a sample: The mount is removed.
//   - A missing directory, or one inside a directory that becomes a volume: It becomes a named volume.
//   - Replicas with a volume or a writable host path: The service runs as one copy.
//   - Labels for a proxy: They are accepted only if none of them may restrict access.
//   - network_mode, drivers and placement constraints: Unsupported values are replaced by the
//     defaults.
//   - An unset variable: It is accepted as empty. The exceptions are a required variable, a project
//     that has only a sample of its .env, and a credential in a project without .env.
//
// The nodes are asked about host paths only when nothing else is refused, so apply may print a second
// override. The user saves that under another name, and names all three files.
package override
