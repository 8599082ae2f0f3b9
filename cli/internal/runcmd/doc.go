// Package runcmd implements the commands that start a program without a manifest or connect to its
// streams: run, exec, logs, schedules and children start.
//
// # One-off commands
//
// The command of "run --from" runs in a new supervisor named run-…, or as a temporary sibling if the
// child has named volumes or a private network. Either is removed when the command exits or you
// interrupt it. A named volume is shared with the child, so stop the child first if two programs must
// not use its data. An apply warns if it starts a child on that volume meanwhile.
//
// An apply, a rollback, a scaling or a rolling restart leaves such a sibling running with its original
// settings, and apply names it in a warning. The sibling has the field one_off, so exports omit it,
// and it does not change the etag. It ends early in these cases:
//
//   - You stop or remove the app, or its group restarts after a crash.
//   - An apply replaces or removes its sub-supervisor. "apply --dry-run" says so beforehand.
//   - A rolling restart has to restart its sub-supervisor as a whole.
//   - Any apply stops it if you gave it --port, --publish, --route, --names or --aliases.
//
// With -it, Ctrl-C and the size of the window reach the program, and it is killed if the connection is
// lost.
//
// For a Compose project, COMMAND takes the place of the service's command and is passed to the image's
// entrypoint, as with "docker compose run". Without -- and COMMAND, the service's own command runs
// once.
//
// There is one exception. If the service's usual command is not a program in the image, supnode takes
// the entrypoint to be the application itself. A COMMAND that is a path or a program in the image then
// replaces the entrypoint:
//
//   - /entrypoint.sh. Usual command: "gunicorn app". COMMAND: "python manage.py migrate". Runs:
//     "/entrypoint.sh python manage.py migrate".
//   - /app. Usual command: serve. COMMAND: migrate. Runs: "/app migrate".
//   - /app. Usual command: serve. COMMAND: sh. Runs: sh.
//
// If the Compose file sets entrypoint, only its first word is used, and only if the word after it, in
// entrypoint or command, exists and is not a path. To choose the program yourself, pass "--entrypoint
// PROGRAM"; "--entrypoint env" runs COMMAND directly.
//
// # Input and output of a job
//
// "run --from" and "run NAME --wait" pass stdin to the command and keep its stdout and stderr apart.
// With --wait, both outputs also go to its log. Those of "run --from" may be a dump, so they go there
// only if the connection is lost. The command then exits with status 1, since a part may be missing.
//
//   - Input from a file or a pipe is passed on.
//   - "run --from" keeps the job's stdin open until the pipe ends, however slow its producer is. ssh
//     and CI runners leave an idle pipe open, so add "< /dev/null" there if the job needs no input.
//   - "run NAME --wait" closes the job's stdin if a pipe has no data in the first five seconds. Use -i
//     for a slow producer. Input from a terminal needs -i with both commands.
//   - If the connection is lost before the end of the input, the job is killed rather than given a
//     truncated script. After that it continues, and the rest of its output comes from the log, as
//     all of it does behind a proxy that passes no upgrades. The log keeps the two outputs apart. If it
//     has not, as on a node of release 0.13, the status is 1 if they go to different files or pipes.
//   - With --tty but no -i, and with --stdin-open or "--restart transient", input is refused and all
//     output comes from the log. A terminal merges it into stdout.
package runcmd
