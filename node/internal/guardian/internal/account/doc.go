// Package account resolves the user and group that a command runs as.
//
// By default, each app gets an account of its own, on a host that setup-accounts has prepared:
//
//   - The account is called supnode-ID, and its ID follows from the app's name (see package appid).
//   - An app keeps a numbered account, supnode-appN, that its host has recorded. New apps get those
//     too in an unprivileged LXC container, and where programs could not find the entry of a derived
//     ID. Once all 300 are taken, a new app gets one that has neither commands nor volumes, whose home
//     moves to the directory "retired". A host that only lacks a current guardian reuses none.
//   - About 500 apps on one host can run the same bundle at the same time.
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
// As the user of a command, it refuses such a node.
const Auto = "auto"
