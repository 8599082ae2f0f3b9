// Package backup saves volumes and the cluster's state with restic, and restores volumes
// (docs/guides/backups.md).
//
// Only the leader runs restic, one backup at a time, so agents never see the credentials. The node of a volume
// makes its archive (volumes.Source). restic saves whatever it has read when its input ends, so a run counts only
// once a further snapshot marks it as complete (catalog.go). The state records the last result of each volume,
// from which the leader derives the schedule and the problems.
//
// # The repository
//
// The leader runs restic, with its cache in DATA_DIR/restic. Every server therefore needs restic and
// access to the storage. Agents do not need it, and never get the storage's keys.
//
// The repository can be at s3:, b2:, azure:, gs:, swift:, rest: or sftp:, or in a directory that every
// server mounts. The file of "backups setup" may set RESTIC_PASSWORD, RESTIC_COMPRESSION,
// RESTIC_PACK_SIZE, HTTP_PROXY, HTTPS_PROXY, NO_PROXY, and variables that begin with AWS_, B2_,
// AZURE_, GOOGLE_, OS_ or ST_.
//
// With restic 0.16.1 or later, it may also set RESTIC_CACERT, RESTIC_TLS_CLIENT_CERT,
// RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD. Debian 12 has restic 0.14, which ignores these.
// There, add a private CA to the servers' trust store, and write the location as
// rest:https://USER:PASSWORD@HOST/.
//
// If "backups setup" is interrupted or times out, it can be run again. It checks every server that is
// up, and warns of the others.
//
// Each backup is a restic snapshot of one tar archive, named after the volume, so restic alone can
// read it. Only a backup that is followed by a small snapshot with the tag complete and the same run
// tag is whole; supnode lists no others.
//
// # Methods
//
// A volume that no running child has is simply read. If several children have the volume, child names
// the one in which pg_basebackup or the command runs.
//
// # The method pause
//
// Clients of the children wait during the pause, and probes and watchdogs do not count. Volumes that
// share a child, such as a database and its write-ahead log, are copied in one pause and restored
// together.
//
//   - The pause ends after max_pause (10 s), even if the node hangs. The backup then fails. So does a
//     start, stop, exit or exec of one of the children during the pause, or a restart of the node in
//     place.
//   - A pause that was too long is tried once more after three minutes. After that, the backup waits
//     for every or for a change of its policy.
//
// # The method postgres
//
// supnode asks the server for its data directory and saves all its databases. Other files in the
// volume are not saved. The child needs PostgreSQL 10 or later with /bin/sh, psql and pg_basebackup,
// as in the official image.
//
//   - The backup connects as a superuser, to the database postgres and for replication. It takes the
//     user and the password from POSTGRES_USER and POSTGRES_PASSWORD, or from their _FILE forms. The
//     default user is postgres. To connect in another way, set PGUSER, PGPASSWORD, PGHOST, PGPORT or
//     PGDATABASE in the child.
//
//   - A temporary replication slot keeps the write-ahead log until the backup ends, so the disk needs
//     room for the writes of that time.
//
//   - The backup fails if the server has tablespaces, if its data directory is outside the volume, or
//     if pg_wal is a link or a mount. Put such directories in named volumes, and use the method pause.
//
// # The method command
//
// The command runs like "supnode exec", and must print one tar archive.
//
//   - If the data is in a subdirectory of the volume, name that with path. An archive whose files are
//     not where the volume has them, such as an SQL dump, is saved with a warning, and needs your help
//     at a restore.
//
//   - PWD is the child's working directory, in which the command starts.
//
//   - TMPDIR is an empty directory inside the child's own TMPDIR, or inside /tmp. supnode deletes it
//     when the command has ended for any reason. If the child or its node stops first, the next
//     attempt deletes it. A child without /bin/sh or a writable temporary directory keeps its own
//     TMPDIR.
//
//   - If the backup fails while the command is printing, its output is closed, and it has five seconds
//     to exit. A command that has printed nothing yet is killed at once.
//
// # Disk space
//
// The methods pause and postgres fail if the volume's disk is at its reserve or reaches it. The
// temporary copy is then deleted, or the write-ahead log is released.
//
// The method command watches the disks of the volume, of node.data_dir and, outside a container, of
// TMPDIR. A command may need no space, so it also starts on a full disk. With a reserve of 1 GiB, it
// is ended at a threshold that depends on the free space at its start:
//
//   - With more than 1 GiB, when the free space falls to the reserve.
//   - With 128 MiB to 1 GiB, when it falls below an eighth of the reserve.
//   - With less, when it falls by half, and by more than 1 MiB.
//
// # Schedule
//
// The leader runs one backup, prune or restore at a time. A restore goes first, and interrupts a
// backup or a prune.
//
//   - The cluster's state is saved daily, and also after the backup of a volume if manifests, secrets,
//     tokens or the copies of volumes have changed.
//
//   - After a move or a restore, the volume's row in "backups list" starts empty. "backups history"
//     still lists the earlier backups.
//
//   - A volume that no manifest names any more gets one final backup, even if its backups were off,
//     and then raises no problem.
//
// # Cancellation
//
// "supnode backups cancel" ends all running and waiting tasks, or the one whose ID it is given.
//
//   - An interrupt of "volumes restore", by Ctrl-C or SIGTERM, cancels that restore. A lost connection
//     cancels nothing.
//
//   - A restore can be cancelled until it binds its volumes. It then discards its downloads, lets a
//     stop that has begun finish, and starts the children that it has stopped.
//
//   - A backup that was due stays due. If it had begun, it counts as failed, which delays its next
//     attempt.
//
// # Retention and failures
//
// Ages count from the second newest backup, or from the time on which the servers agree if that is
// earlier, so a clock that jumps ahead deletes nothing. While the servers do not agree on the time,
// supnode checks the repository but deletes no backups.
//
// A backup keeps the keep with which it was made, also after a rollback or "supnode rm". A higher
// value applies to earlier backups too. The state is kept as long as the backups of the volumes that
// it describes.
//
//   - A failed backup is repeated after a minute, and then at doubling intervals of up to six hours.
//   - A backup is overdue if none has succeeded for one and a half times every, and it is at least 15
//     minutes late.
//
// supnode runs "restic check" before it deletes anything. If the storage has lost files, supnode
// repairs restic's index and backs everything up again, so that new backups do not refer to the lost
// data. The problem names the broken snapshots, and "supnode backups history" marks them. No backup is
// deleted until a check passes.
//
// If restic cannot read a snapshot at all, its file must be moved out of the repository's directory
// snapshots. A check with --no-lock can report a missing file because supnode has deleted an expired
// backup meanwhile, so repeat such a check.
//
// # Restores
//
//   - No volume is replaced until all have been downloaded.
//   - The plan covers which copies of the volumes are usable. The restore checks that when it leaves
//     the queue, before it stops the children, and before it binds. It gives up if a lost host has
//     returned with its copy, if the host of a copy is lost, or if a volume has been moved.
//   - It also gives up if the storage is silent for 90 seconds.
//   - If the restore fails or the leader changes, the children run on their former copies, or on the
//     new ones if these were already bound. They never get a mix of both.
//
// A backup has no writes from after its time. With methods other than pause, that is when the backup
// ended. The tables of "backups history" and "backups list" round the time up to a second, so that
// passing it to --at includes the backup. The value of --at selects a backup as follows:
//
//   - None: The newest backup.
//   - The ID of a backup: That backup.
//   - The exact last, began or time of a backup, from "-o json": That backup.
//   - The whole second in which a backup began: That backup, if it ended within two seconds. The
//     restore is refused, and names the IDs, if it took longer, or if another backup of the volume
//     began in that second or has it as its rounded time.
//   - Any other time, or an age such as 2h: The newest backup without later writes.
//
// If another volume of the children is lost too, it gets its last backup up to the time of the backup
// that --at names, or else up to the time that you gave. Without --at, it gets its newest backup.
//
// The backups of this cluster, and of those from which it was rebuilt, come before those of another
// cluster.
package backup
