// Package account resolves the user and group that a command runs as.
//
// By default, each app gets one of the accounts that setup-accounts has created:
//
//   - A host runs the commands of at most 300 apps. Once all accounts have been used, a new app gets
//     one that has no process, an empty home, and no volume, cached bundle or file in /tmp.
//   - The commands of these accounts see no processes of other users, from Linux 5.8 on.
//   - The file system of exec.uploads must support POSIX access control lists.
//
// If exec.users begins with another entry than auto, that user is the default instead. On a node
// without such accounts, such as one that you start by hand, the default is the first of its other
// entries, or else the node's own user.
//
// To choose a user, set "user: app". That requires supnode to run as root. The user must be listed in
// exec.users and keeps its supplementary groups. group must be a group of one of the allowed users,
// unless root is allowed. Accounts from NSS, such as LDAP or SSSD, are resolved with the host's getent
// and id.
package account

// Auto, as the first of the allowed users, stands for the app's account. It is skipped on a node without a pool.
const Auto = "auto"
