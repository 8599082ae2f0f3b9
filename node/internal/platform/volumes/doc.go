// Package volumes keeps the named volumes of commands (docs/guides/volumes.md).
//
// The state binds each name to one copy, a directory on one node. A copy is staged and synced, then
// bound, then renamed, so a crash at any point leaves either no binding or a complete copy. Before each
// start, the child's node asks the leader, which surveys the copies on all live nodes and commits
// fsm.OpenVolumes. Nothing about copies is cached, so a restored or rebuilt cluster needs no other path.
// The leader also surveys whenever a node registers, so that replaced copies are retired without a start.
//
// # Owners
//
//   - In a container, the first image that has the mounted path supplies the initial files and the
//     owner. If the path is missing, or is an empty directory of root, the volume belongs to the
//     container's user.
//   - A command can use ${VOLUME:name} in command, args, env, dir and probe commands. The directory
//     changes when the volume moves. A new volume belongs to the command's user and has mode 0700. If
//     the old or the new user is the account of an app, a start gives the files to the new one, unless
//     the volume is also that of a container or of another user, or is writable for everyone.
//     Otherwise supnode changes no owner, and refuses an apply whose command could not write.
//   - Nodes keep volumes in exec.volumes, which must exist and lie outside node.data_dir. The package,
//     "supnode init" and "supnode dev" set it up. On a separate disk, choose a directory below the
//     mount point, so that it is missing while the disk is not mounted.
//   - Other Unix accounts cannot reach a volume until a command with another user has used it. From
//     then on, the volume's own mode decides.
//
// # Refused changes
//
// Before anything stops, an apply, a rollback or a dry run compares the manifest with the children as
// they are now, including what a failed apply has changed. It refuses these changes:
//
//   - A new, empty volume takes the place of a volume or a host path, or hides a directory of one.
//     Refused: Always. To proceed: Import the data under the new name first, or pass --new-volumes to
//     start empty.
//   - A child gets other data in place of its volume, gets the volume at another path, or no longer
//     gets it. Refused: While the child runs. To proceed: Run "supnode stop SUP/CHILD" first.
//   - A second child would run the same program on a volume, as when you copy the block of a database.
//     Refused: Always. To proceed: Give it its own volume, or mount the volume with :ro.
//
// --allow-data-loss turns each refusal into a warning. No such change deletes a volume, so you can
// return to the data.
//
// Two children run the same program if they have the same image repository, command and arguments up
// to the first option. If their options, apart from a port, or their variables differ, they may have
// different roles. They then get only a warning, unless the image declares the path with VOLUME. Two
// temporary children, such as two consoles of "run --from", may always run the same program. Two
// children that already run the same program on a volume can be updated to any image.
//
// "supnode run --from" and "supnode restart" make the same check. To repair a database with its own
// server program, stop shop/db, run the program with "run --from shop/db", and restart shop/db when it
// has ended. The check cannot see a server that you start from a shell or a script. After a change of
// the leader, restart may also miss one that is the image's default command.
//
// # Copies
//
// Copies are directories named NODE/SUPERVISOR/NAME/COPY under exec.volumes. They survive an emptied
// data_dir, "servers replace" and "nodes rm". A node that returns retires the copies that were
// replaced meanwhile.
//
// The file COPY.used beside a copy records its last use: before each start, and every minute while a
// child has it. The cluster records the same time, and so recognizes older files unless they are from
// the last minute of use. A restored cluster never retires a copy that was bound again after its
// backup. When you copy volumes to another disk, stop their children first and copy all of
// exec.volumes.
//
// A large copy is measured in the background, so its size in "volumes list" can be missing at first,
// or lag behind.
//
// An absent node can hide data. A rebuilt cluster that has never met it creates an empty volume, and a
// restored one can use a copy that was never retired. Start all nodes first. If one comes late, both
// copies remain, and the next start waits for "volumes bind".
//
// # Archives
//
// The archive keeps numeric owners, modes, links, extended attributes and the holes of sparse files,
// but not sockets or named pipes. A device fails the export. An import reads plain or gzipped tar,
// such as that of "tar -czC DIR .", in which . gives the volume its owner and mode. Without ., as from
// "podman volume export", the volume gets mode 0755 and the owner that its entries share. An import
// creates a new copy and retires the others, so it also recovers from a lost host. It refuses
// truncated or empty archives, devices and paths that leave the volume. The last file may lack its
// padding, as it does in the archives of pg_basebackup 13 and 14. A node without root owns all that it
// imports.
//
// An exported archive is an ordinary tar file. Its last entry repeats ./ with a CRC-32C of the rest in
// a PAX comment. An import or a move refuses an archive that does not match it. To change an archive,
// extract it and create a new one.
//
// An export, an import and a move fail if a child starts on the volume meanwhile. While a new volume
// is being imported, its children fail to start instead of creating it empty. An interrupted import or
// move changes nothing, and a node deletes the incomplete files, after a crash when it starts again. A
// copy that was complete but never bound is listed as staged until the volume is next used or you
// remove it.
package volumes
